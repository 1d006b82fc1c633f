// Reads a file from front to back, wherever it is.
"use strict";

const { concat } = require("./bytes.js");

/**
 * @typedef {object} Reader
 * @property {number} size 0 if it is unknown.
 * @property {number} position
 * @property {(length: number) => Promise<Uint8Array>} take A copy, which is shorter only at the end of the file.
 * @property {(length: number) => Promise<unknown>} skip
 * @property {() => unknown} close
 *
 * @typedef {(done: number, total: number) => void} Report
 *
 * @typedef {object} Source
 * @property {string} kind What messages call the file.
 * @property {string} [url] Only a download has one.
 * @property {(signal: AbortSignal, report?: Report) => Promise<Reader>} open
 */

/** A generator or a witness is copied within WebAssembly's 4 GiB. */
const WHOLE_MAX = 2 ** 30;

/**
 * @param {number} size
 * @param {(start: number, end: number) => Uint8Array | Promise<Uint8Array>} copy
 * @param {Report} [report]
 * @returns {Reader}
 */
function seekable(size, copy, report) {
  return {
    size,
    position: 0,
    async take(length) {
      const start = this.position;
      await this.skip(length);
      return copy(start, this.position);
    },
    skip(length) {
      this.position = Math.min(size, this.position + length);
      return Promise.resolve(report?.(this.position, size));
    },
    close() {},
  };
}

/**
 * @param {string} kind
 * @param {Uint8Array[]} parts
 * @returns {Source}
 */
function inMemory(kind, parts) {
  let size = 0;
  const offsets = parts.map((part) => (size += part.length) - part.length);
  /** @type {(start: number, end: number) => Uint8Array} */
  const copy = (start, end) =>
    concat(parts.map((part, n) => part.subarray(Math.max(0, start - offsets[n]), Math.max(0, end - offsets[n]))));
  return { kind, open: (_, report) => Promise.resolve(seekable(size, copy, report)) };
}

/**
 * @param {Source} source
 * @param {AbortSignal} signal
 * @returns {Promise<Uint8Array>}
 */
async function readWhole(source, signal) {
  const reader = await source.open(signal);
  try {
    const bytes = reader.size > WHOLE_MAX ? null : await reader.take(WHOLE_MAX + 1);
    if (!bytes || bytes.length > WHOLE_MAX) throw new Error(`${source.kind}: is larger than 1 GiB`);
    return bytes;
  } finally {
    await reader.close();
  }
}

module.exports = { inMemory, readWhole, seekable };
