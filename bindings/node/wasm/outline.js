// Walks through the sections of a .zkey, and keeps its outline: everything but the long lists.
// The module checks that outline, so a damaged key gets the same errors as everywhere else.
"use strict";

const { concat } = require("./bytes.js");

/**
 * @typedef {object} Section
 * @property {number} number
 * @property {number} left Its unread bytes.
 * @property {import("./sources.js").Reader} reader
 * @property {() => Uint8Array} outline That of a key which ends with this section.
 */

/** "zkey", little-endian. */
const MAGIC = 0x79656b7a;
const SECTIONS_MAX = 64;
/** The head of the file has the same size as that of a section. */
const HEAD = 12;
/** Enough to name a file of another kind. */
const FOREIGN = 1024;
/** @type {Record<number, number | undefined>} The protocol, header, IC, count of coefficients, and contributions. */
const KEPT = { 1: 2 ** 10, 2: 2 ** 12, 3: 2 ** 30, 4: 4, 10: 2 ** 30 };

/**
 * @param {number} offset
 * @param {Uint8Array} bytes
 * @returns {Uint8Array[]} The range as bindings/wasm/src/sparse.rs reads it.
 */
function encode(offset, bytes) {
  const head = new DataView(new ArrayBuffer(16));
  [offset, bytes.length].forEach((number, place) => head.setBigUint64(8 * place, BigInt(number), true));
  return [new Uint8Array(head.buffer), bytes];
}

/**
 * @param {import("./sources.js").Reader} reader This closes it.
 * @param {(section: Section) => Promise<void>} [visit] May read what the outline lacks.
 * @returns {Promise<Uint8Array>}
 */
async function readOutline(reader, visit) {
  /** @type {Uint8Array[]} */
  const ranges = [];
  /** @type {(length: number) => Promise<DataView>} */
  const keep = async (length) => {
    const [offset, bytes] = [reader.position, await reader.take(length)];
    ranges.push(...encode(offset, bytes));
    return new DataView(bytes.buffer);
  };
  /** @type {(size: number) => Uint8Array} */
  const endingAt = (size) => concat([...ranges, ...encode(size, new Uint8Array())]);
  try {
    const file = await keep(HEAD);
    const count = file.byteLength === HEAD && file.getUint32(0, true) === MAGIC ? file.getUint32(8, true) : 0;
    for (let seen = 1; seen <= Math.min(count, SECTIONS_MAX); seen++) {
      const head = await keep(HEAD);
      if (head.byteLength < HEAD) break;
      const [number, length] = [head.getUint32(0, true), Number(head.getBigUint64(4, true))];
      const end = reader.position + length;
      await keep(Math.min(length, KEPT[number] ?? 0));
      const outline = () => {
        file.setUint32(8, seen, true);
        return endingAt(end);
      };
      await visit?.({ number, left: end - reader.position, reader, outline });
      file.setUint32(8, count, true);
      await reader.skip(end - reader.position);
    }
    // This also reaches the end of a download, without which a browser may not cache it.
    await keep(FOREIGN);
    return endingAt(reader.position);
  } finally {
    await reader.close();
  }
}

module.exports = { readOutline };
