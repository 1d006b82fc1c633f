// Runs an offline command in the addon, with snarkjs' forms of files and its logger.
"use strict";

const { statSync } = require("node:fs");
const fs = require("node:fs/promises");
const { dirname } = require("node:path");
const { checkAbort, listening, queue } = require("./calls.js");
const { failure, withCode } = require("./errors.js");
const { refill } = require("./ffjavascript.js");
const { partsOf, pathOf, writerOf } = require("./forms.js");
const { withFiles } = require("./native.js");
const { allowsTestKeys } = require("./settings.js");

/**
 * @typedef {import("./native.js").Addon} Addon
 * @typedef {[isDone: boolean, lines: [level: string, text: string][], hashes: Uint8Array, output: Uint8Array]} Report
 *
 * @typedef {{
 *   addFile(name: string, content: import("./native.js").Bytes): void,
 *   run(words: string[]): import("./native.js").Outcome<Report>,
 *   runNow(words: string[]): Report,
 *   stop(): void,
 * }} Command
 *
 * @typedef {object} Line The parts of a command line, in their order.
 * @property {string[]} [flags]
 * @property {unknown[]} [first]
 * @property {Record<string, unknown>} [inputs] By their kinds.
 * @property {unknown} [output]
 * @property {unknown[]} [last]
 *
 * @typedef {{ isDone: boolean, lines: string[], hashes: Uint8Array[] }} Result
 * @typedef {(name: string, line: Line, options: unknown[]) => Promise<Result>} Run
 */

/** crates/offline/src/host.rs knows this name. */
const OUTPUT = "the output in memory";

/** @type {(path: string) => string} No real file may be taken for standard input, or for one in memory. */
const literal = (path) => (/^(-|the \w+ in memory)$/.test(path) ? `./${path}` : path);

/** @type {(options: any[]) => Record<string, ((text: string) => unknown) | undefined> | undefined} */
const loggerIn = (options) => options.find((it) => ["info", "warn", "error"].some((level) => typeof it?.[level] === "function"));

/**
 * @param {Command} command
 * @param {string} kind
 * @param {import("./native.js").NativeFile} file
 * @returns {string} What stands for the file in the command line.
 */
function wordFor(command, kind, file) {
  if (typeof file === "string") return literal(file);
  const name = `the ${kind} in memory`;
  command.addFile(name, file);
  return name;
}

/**
 * @param {Addon} addon
 * @returns {Run}
 */
function runnerOf(addon) {
  // A ceremony can take hours, so it takes no place in the queue of proofs.
  const enqueue = queue(() => addon.proofsAtOnce(), refill);
  return (name, line, options) => enqueue(options, async ({ signal }) => {
    const { flags = [], first = [], inputs = {}, last = [] } = line;
    const path = pathOf(line.output);
    // The command itself writes to a path.
    const store = "output" in line && writerOf("output", line.output, () => Promise.resolve());
    // Callers look for the `code` of this error.
    if (path !== undefined) await fs.access(dirname(path));
    const command = new addon.Command(allowsTestKeys());
    const run = () => withFiles(addon, inputs, (files) => {
      const words = Object.entries(files).map(([kind, file]) => wordFor(command, kind, file));
      if (store) words.push(path === undefined ? OUTPUT : literal(path));
      return command.run(["snarkjs", ...name.split(" "), ...flags, "--", ...first, ...words, ...last].map(String));
    });
    const [isDone, lines, hashes, output] = await listening(signal, () => command.stop(), run);
    checkAbort(signal);
    if (store && isDone) store(output);
    for (const [level, text] of lines) loggerIn(options)?.[level.toLowerCase()]?.(text);
    return {
      isDone,
      lines: lines.map(([, text]) => text),
      hashes: Array.from({ length: hashes.length / 64 }, (_, n) => new Uint8Array(hashes.subarray(64 * n, 64 * n + 64))),
    };
  });
}

/**
 * @param {Addon} addon
 * @param {unknown} r1cs
 * @returns {() => Uint8Array} Runs `r1cs export json` for a getter, which cannot wait.
 */
function deferredExport(addon, r1cs) {
  const path = pathOf(r1cs);
  const parts = path === undefined ? partsOf("r1cs", r1cs) : [];
  const stamp = () => path && `${statSync(path).size} ${statSync(path).mtimeMs}`;
  const first = stamp();
  return () => {
    if (stamp() !== first) throw failure("ZKPNET_INVALID_FILE", `${path} has changed since the call of r1cs.info`);
    const [command, copy] = [new addon.Command(false), new addon.Bytes(0)];
    parts.forEach((part) => copy.append(part));
    try {
      return command.runNow(["snarkjs", "r1cs", "export", "json", "--", wordFor(command, "r1cs", path ?? copy), OUTPUT])[3];
    } catch (error) {
      throw withCode(error);
    }
  };
}

module.exports = { deferredExport, loggerIn, runnerOf };
