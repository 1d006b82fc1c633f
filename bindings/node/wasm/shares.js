// Deals out points and scalars to the workers, both in the same way.
"use strict";

/**
 * The items that a worker gets in each round. Short blocks spread a circuit's costly regions over
 * all workers. Long ones keep equal points together, which the MSM merges.
 */
const BLOCK = 128;

/**
 * @param {number} count
 * @param {number} shares
 * @returns {number} The items of each share. Zeros fill the last round.
 */
function shareLength(count, shares) {
  return BLOCK * Math.ceil(count / (BLOCK * shares));
}

/**
 * @param {Uint8Array} bytes
 * @param {number} itemBytes
 * @param {number} shares
 * @returns {Uint8Array[]}
 */
function deal(bytes, itemBytes, shares) {
  const block = BLOCK * itemBytes;
  return Array.from({ length: shares }, (_, number) => {
    const share = new Uint8Array(itemBytes * shareLength(bytes.length / itemBytes, shares));
    for (let to = 0, from = number * block; from < bytes.length; to += block, from += shares * block) {
      share.set(bytes.subarray(from, from + block), to);
    }
    return share;
  });
}

module.exports = { deal, shareLength };
