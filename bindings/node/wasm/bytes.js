// Lists of bytes.
"use strict";

/**
 * @param {Uint8Array[]} parts
 * @returns {Uint8Array} Always a copy.
 */
function concat(parts) {
  const all = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  let end = 0;
  for (const part of parts) {
    all.set(part, end);
    end += part.length;
  }
  return all;
}

/**
 * @param {Uint8Array} a
 * @param {Uint8Array} b
 * @returns {boolean}
 */
function areEqual(a, b) {
  return a.length === b.length && a.every((byte, place) => byte === b[place]);
}

/**
 * Wipes the bytes. Newer engines also free their buffer, which the collector would keep for long.
 *
 * @param {Uint8Array} bytes
 * @returns {void}
 */
function discard(bytes) {
  /** @type {{ transfer?(length: number): unknown }} */ (bytes.fill(0).buffer).transfer?.(0);
}

/**
 * @param {(Uint8Array | string)[]} values
 * @returns {ArrayBuffer[]} What a message with these values moves to the other thread.
 */
function buffersOf(values) {
  return values.flatMap((value) => (typeof value === "string" ? [] : [value.buffer]));
}

module.exports = { areEqual, buffersOf, concat, discard };
