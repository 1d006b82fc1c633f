// The forms in which snarkjs takes files and numbers.
"use strict";

const fs = require("node:fs/promises");
const { setImmediate } = require("node:timers/promises");
const { addon, short, valueOf } = require("./native.js");

/** The size of a page of a `bigMem` file. It is also the most that one turn of the event loop copies. */
const PAGE = 1 << 22;

/**
 * @param {Uint8Array} bytes
 * @returns {Uint8Array[]}
 */
function pagesOf(bytes) {
  return Array.from({ length: Math.ceil(bytes.length / PAGE) }, (_, n) => bytes.subarray(n * PAGE, (n + 1) * PAGE));
}

/**
 * @param {any} file
 * @returns {string | undefined}
 */
function pathOf(file) {
  const path = file?.type === "file" ? file.fileName : file;
  return typeof path === "string" ? path : undefined;
}

/**
 * @param {string} kind What messages call the file.
 * @param {any} file
 * @returns {Promise<import("./native.js").NativeFile>}
 */
async function read(kind, file) {
  const path = pathOf(file);
  if (path !== undefined) {
    // Callers look for the `code` of this error.
    await fs.access(path);
    return path;
  }
  const parts = [["mem", "bigMem"].includes(file?.type) ? file.data : file].flat();
  if (!parts.every(ArrayBuffer.isView)) {
    throw new TypeError(`${kind}: expected a path, a Uint8Array or { type: "mem", data }`);
  }
  const pages = parts.flatMap((it) => pagesOf(new Uint8Array(it.buffer, it.byteOffset, it.byteLength)));
  const copy = new addon.Bytes(pages.reduce((size, page) => size + page.length, 0));
  for (const [number, page] of pages.entries()) {
    if (number > 0) await setImmediate();
    copy.append(page);
  }
  return copy;
}

/**
 * @param {string} path
 * @param {Uint8Array} witness
 * @returns {Promise<void>}
 */
async function writePrivately(path, witness) {
  // Node.js ignores the mode there.
  if (process.platform === "win32") await short(() => valueOf(addon.createPrivate(path)));
  await fs.writeFile(path, witness, { mode: 0o600 });
}

/**
 * @param {any} file
 * @returns {(witness: Uint8Array) => unknown}
 */
function writerOf(file) {
  const path = pathOf(file);
  if (path !== undefined) return (witness) => writePrivately(path, witness);
  if (file?.type === "mem") return (witness) => (file.data = new Uint8Array(witness));
  if (file?.type === "bigMem") return (witness) => (file.data = pagesOf(witness).map((it) => new Uint8Array(it)));
  throw new TypeError('wtns: expected a path or { type: "mem" }');
}

/**
 * @param {unknown} value
 * @returns {string}
 */
function json(value) {
  return JSON.stringify(value, function (name) {
    // A `toJSON` has already changed the second argument. That of bn.js gives hex digits without 0x.
    const given = this[name] ?? null;
    // JSON would round the digits of a number such as 2 ** 60.
    if (typeof given === "bigint" || Number.isInteger(given)) return BigInt(given).toString();
    return ArrayBuffer.isView(given) ? Array.from(/** @type {Uint8Array} */ (given)) : given;
  });
}

module.exports = { json, read, writerOf };
