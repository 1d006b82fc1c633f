// Runs an offline command in the addon, with snarkjs' forms of files and its logger.
"use strict";

const { readFileSync, statSync } = require("node:fs");
const fs = require("node:fs/promises");
const { dirname } = require("node:path");
const { checkAbort, listening, queue } = require("./calls.js");
const { failure, forCaller, withCode } = require("./errors.js");
const { refill } = require("./ffjavascript.js");
const { partsOf, pathOf, writerOf } = require("./forms.js");
const { withFiles } = require("./native.js");
const { allowsTestKeys } = require("./settings.js");

/**
 * @typedef {import("./native.js").Addon} Addon
 * @typedef {import("./native.js").NativeFile} File
 * @typedef {[level: string, text: string]} Line
 * @typedef {import("./native.js").Outcome<[isDone: boolean, lines: Line[], hash: Uint8Array, output: Uint8Array]>} Report
 * @typedef {string | undefined} To Without a path, the output is in the report.
 */

/**
 * src/commands.rs implements this.
 *
 * @typedef {{
 *   newPowers(curve: string, power: string, to: To): Report,
 *   preparePowers(ptau: File, to: To): Report,
 *   verifyPowers(ptau: File): Report,
 *   newKey(r1cs: File, ptau: File, to: To): Report,
 *   contribute(isKey: boolean, old: File, to: To, name: string | undefined, entropy: string): Report,
 *   beacon(isKey: boolean, old: File, to: To, name: string | undefined, beacon: [value: string, exponent: string]): Report,
 *   truncatePowers(ptau: File, prefix: string): Report,
 *   exportExchange(isKey: boolean, old: File, to: To): Report,
 *   respond(isKey: boolean, curve: string, challenge: File, to: To, entropy: string): Report,
 *   importResponse(ptau: File, response: File, to: To, name: string | undefined, hasPoints: boolean): Report,
 *   importBellman(zkey: File, response: File, to: To, name: string | undefined): Report,
 *   verifyKey(isFirstKey: boolean, basis: File, ptau: File, zkey: File): Report,
 *   checkWitness(r1cs: File, wtns: File): Report,
 *   exportJson(kind: "r1cs" | "ptau" | "zkey", file: File): Report,
 *   exportConstraintsNow(r1cs: File): Uint8Array,
 *   contract(zkey: File): Report,
 *   info(r1cs: File): Report,
 *   stop(): void,
 * }} Command
 */

/**
 * @typedef {(command: Command, inputs: Record<string, File>, to: To) => Report} Start
 * @typedef {{ isDone: boolean, lines: Line[], hash: Uint8Array, output: Uint8Array }} Result
 * @typedef {(files: { inputs: Record<string, unknown>, output?: unknown }, options: unknown[], start: Start) => Promise<Result>} Run
 */

/** @type {(options: any[]) => Record<string, ((text: string) => unknown) | undefined> | undefined} */
const loggerIn = (options) => options.find((it) => ["info", "warn", "error"].some((level) => typeof it?.[level] === "function"));

/**
 * @param {Addon} addon
 * @returns {Run}
 */
function runnerOf(addon) {
  // A ceremony can take hours, so it takes no place in the queue of proofs.
  const enqueue = queue(() => addon.proofsAtOnce(), refill);
  return (files, options, start) => enqueue(options, async ({ signal }) => {
    const path = pathOf(files.output);
    // The command itself writes to a path.
    const store = "output" in files && writerOf("output", files.output, () => Promise.resolve());
    // Callers look for the `code` of this error.
    if (path !== undefined) await fs.stat(dirname(path));
    const command = new addon.Command(allowsTestKeys());
    const run = () => withFiles(addon, files.inputs, (inputs) => start(command, inputs, path));
    const [isDone, said, hash, output] = await listening(signal, () => command.stop(), run);
    checkAbort(signal);
    if (store && isDone) store(output);
    /** @type {Line[]} */
    const lines = said.map(([level, text]) => [level.toLowerCase(), forCaller(text)]);
    for (const [level, text] of lines) loggerIn(options)?.[level]?.(text);
    return { isDone, lines, hash: new Uint8Array(hash), output };
  });
}

/**
 * @param {Addon} addon
 * @param {unknown} r1cs
 * @returns {() => Uint8Array} Exports the constraints for a getter, which cannot wait.
 */
function deferredExport(addon, r1cs) {
  const path = pathOf(r1cs);
  const parts = path === undefined ? partsOf("r1cs", r1cs) : [];
  const stamp = () => path && `${statSync(path).size} ${statSync(path).mtimeMs}`;
  const first = stamp();
  return () => {
    if (stamp() !== first) throw failure("ZKPNET_INVALID_FILE", `${path} has changed since the call of r1cs.info`);
    const copy = new addon.Bytes(0);
    const isOnDisk = path !== undefined && addon.isOnDisk(path);
    for (const part of path === undefined || isOnDisk ? parts : [readFileSync(path)]) copy.append(part);
    try {
      return new addon.Command(false).exportConstraintsNow(isOnDisk ? path : copy);
    } catch (error) {
      throw withCode(error);
    }
  };
}

module.exports = { deferredExport, loggerIn, runnerOf };
