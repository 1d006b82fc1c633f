// The backend that proves with the addon.
"use strict";

const fs = require("node:fs/promises");
const { checkAbort } = require("./calls.js");
const { failure } = require("./errors.js");
const { pagesOf, partsOf, pathOf } = require("./forms.js");
const { printNotes } = require("./notes.js");
const { writePrivate } = require("./private.js");
const { allowsTestKeys, reducesInputs } = require("./settings.js");
const { nextTurn } = require("./waits.js");

/**
 * @template T
 * @typedef {Promise<[value: T, error: [import("./index").ErrorCode, string] | null, log: string[], reduced: string[]]>} Outcome
 */

/**
 * @typedef {import("./api.js").Backend} Backend
 * @typedef {{ append(piece: Uint8Array): void, free(): void }} Bytes
 * @typedef {string | Bytes} NativeFile
 * @typedef {Outcome<[proof: string, signals: string]>} Proved
 * @typedef {{ fullProve(json: string, reduces: boolean): Proved, prove(wtns: NativeFile): Proved, close(): Outcome<void> }} Circuit
 */

/**
 * @typedef {{
 *   Bytes: new (size: number) => Bytes,
 *   Command: new (allowsTestKeys: boolean) => import("./runner.js").Command,
 *   proofsAtOnce(): number,
 *   isOnDisk(path: string): boolean,
 *   createPrivate(path: string): Outcome<void>,
 *   load(wasm: NativeFile | null, zkey: NativeFile, allowsTestKeys: boolean): Outcome<Circuit>,
 *   calculate(wasm: NativeFile, json: string, reduces: boolean): Outcome<Uint8Array>,
 *   witnessValues(wtns: NativeFile): Outcome<Uint8Array>,
 *   verify(key: string, signals: string, proof: string, allowsTestKeys: boolean): Outcome<string | null>,
 *   verificationKey(zkey: NativeFile, allowsTestKeys: boolean): Outcome<string>,
 *   calldata(proof: string, signals: string): Outcome<string>,
 * }} Addon
 */

/**
 * @template T
 * @param {Outcome<T>} outcome
 * @returns {Promise<T>}
 */
async function valueOf(outcome) {
  const [value, error, log, reduced] = await outcome;
  printNotes(log, reduced);
  if (error !== null) throw failure(...error);
  return value;
}

/**
 * @param {Addon} addon
 * @param {string} kind What messages call the file.
 * @param {unknown} file
 * @returns {Promise<NativeFile>}
 */
async function read(addon, kind, file) {
  const path = pathOf(file);
  if (path !== undefined) {
    // Callers look for the `code` of this error.
    await fs.stat(path);
    if (addon.isOnDisk(path)) return path;
  }
  // Only `fs` can read a file in an archive of Yarn's Plug'n'Play, or in a compiled Bun program.
  const pages = partsOf(kind, path === undefined ? file : await fs.readFile(path)).flatMap(pagesOf);
  const copy = new addon.Bytes(pages.reduce((size, page) => size + page.length, 0));
  for (const [number, page] of pages.entries()) {
    if (number > 0) await nextTurn();
    copy.append(page);
  }
  return copy;
}

/**
 * Makes a call with these files, and frees the copies that it has not taken.
 *
 * @template T
 * @param {Addon} addon
 * @param {Record<string, unknown>} files By their kinds.
 * @param {(files: Record<string, NativeFile>) => Outcome<T>} call
 * @returns {Promise<T>}
 */
async function withFiles(addon, files, call) {
  /** @type {Record<string, NativeFile>} */
  const native = {};
  try {
    for (const [kind, file] of Object.entries(files)) native[kind] = await read(addon, kind, file);
    return await valueOf(call(native));
  } finally {
    for (const file of Object.values(native)) if (typeof file !== "string") file.free();
  }
}

/**
 * @param {Addon} addon
 * @param {Circuit} circuit
 * @returns {import("./api.js").Loaded}
 */
function loaded(addon, circuit) {
  return {
    async prove(job, call) {
      call.report("prove", 0, 1);
      checkAbort(call.signal);
      const texts = "inputs" in job
        ? await valueOf(circuit.fullProve(job.inputs, reducesInputs()))
        : await withFiles(addon, job, ({ wtns }) => circuit.prove(wtns));
      call.report("prove", 1, 1);
      return texts;
    },
    async close() {
      try {
        await circuit.close();
      } catch {
        // Without another thread, this one has freed the circuit.
      }
    },
  };
}

/**
 * @param {Addon} addon
 * @returns {Backend}
 */
function nativeBackend(addon) {
  /** @type {Backend["load"]} */
  const load = async (files, call) => {
    call.report("load", 0, 1);
    const circuit = await withFiles(addon, files, ({ wasm, zkey }) => addon.load(wasm ?? null, zkey, allowsTestKeys()));
    call.report("load", 1, 1);
    return loaded(addon, circuit);
  };
  return {
    proofsAtOnce: () => addon.proofsAtOnce(),
    describe: () => Promise.resolve({ name: "addon" }),
    load,
    async prove(files, job, call) {
      const circuit = await load(files, call);
      return await circuit.prove(job, call).finally(circuit.close);
    },
    calculate: (wasm, inputs) => withFiles(addon, { wasm }, (it) => addon.calculate(it.wasm, inputs, reducesInputs())),
    witnessValues: (wtns) => withFiles(addon, { wtns }, (it) => addon.witnessValues(it.wtns)),
    verify: (key, signals, proof) => valueOf(addon.verify(key, signals, proof, allowsTestKeys())),
    verificationKey: (zkey) => withFiles(addon, { zkey }, (it) => addon.verificationKey(it.zkey, allowsTestKeys())),
    calldata: (proof, signals) => valueOf(addon.calldata(proof, signals)),
    write: (path, witness) => writePrivate(path, witness, (path) => valueOf(addon.createPrivate(path))),
  };
}

module.exports = { nativeBackend, withFiles };
