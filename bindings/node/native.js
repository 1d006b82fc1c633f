// The backend that proves with the addon.
"use strict";

const fs = require("node:fs/promises");
const { setImmediate } = require("node:timers/promises");
const { checkAbort } = require("./calls.js");
const { pagesOf, partsOf, pathOf } = require("./forms.js");
const { allowsTestKeys } = require("./settings.js");

/**
 * @template T
 * @typedef {Promise<[value: T, error: string | null, log: string[]]>} Outcome
 */

/**
 * @typedef {import("./api.js").Backend} Backend
 * @typedef {{ append(piece: Uint8Array): void }} Bytes
 * @typedef {string | Bytes} NativeFile
 * @typedef {Outcome<[proof: string, signals: string]>} Proved
 * @typedef {{ fullProve(json: string): Proved, prove(wtns: NativeFile): Proved, close(): Outcome<void> }} Circuit
 */

/**
 * @typedef {{
 *   Bytes: new (size: number) => Bytes,
 *   proofsAtOnce(): number,
 *   createPrivate(path: string): Outcome<void>,
 *   load(wasm: NativeFile | null, zkey: NativeFile, allowsTestKeys: boolean): Outcome<Circuit>,
 *   calculate(wasm: NativeFile, json: string): Outcome<Uint8Array>,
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
  const [value, error, log] = await outcome;
  for (const line of log) console.log(line);
  if (error !== null) throw new Error(error);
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
    await fs.access(path);
    return path;
  }
  const pages = partsOf(kind, file).flatMap(pagesOf);
  const copy = new addon.Bytes(pages.reduce((size, page) => size + page.length, 0));
  for (const [number, page] of pages.entries()) {
    if (number > 0) await setImmediate();
    copy.append(page);
  }
  return copy;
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
      const proved = "inputs" in job ? circuit.fullProve(job.inputs) : circuit.prove(await read(addon, "wtns", job.wtns));
      const texts = await valueOf(proved);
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
    const wasm = "wasm" in files ? await read(addon, "wasm", files.wasm) : null;
    const circuit = await valueOf(addon.load(wasm, await read(addon, "zkey", files.zkey), allowsTestKeys()));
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
    calculate: async (wasm, inputs) => valueOf(addon.calculate(await read(addon, "wasm", wasm), inputs)),
    verify: (key, signals, proof) => valueOf(addon.verify(key, signals, proof, allowsTestKeys())),
    verificationKey: async (zkey) => valueOf(addon.verificationKey(await read(addon, "zkey", zkey), allowsTestKeys())),
    calldata: (proof, signals) => valueOf(addon.calldata(proof, signals)),
    async write(path, witness) {
      // Node.js ignores the mode there.
      if (process.platform === "win32") await valueOf(addon.createPrivate(path));
      await fs.writeFile(path, witness, { mode: 0o600 });
    },
  };
}

module.exports = { nativeBackend };
