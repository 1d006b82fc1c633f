// Compiles the embedded module. Its workers then share the machine code.
"use strict";

/**
 * What bindings/wasm/bundle.mjs writes.
 *
 * @typedef {object} Packed
 * @property {string} module Gzipped, in base64.
 * @property {number[][]} relaxed The start and the end of each function body with relaxed SIMD.
 * @property {string} worker The workers' script.
 *
 * @typedef {{ module: WebAssembly.Module, hasRelaxedSimd: boolean }} Compiled
 */

/**
 * Makes functions trap: a body of zeros has no locals, and only the instruction `unreachable`.
 *
 * @param {Uint8Array} bytes
 * @param {Packed["relaxed"]} bodies
 * @returns {Uint8Array}
 */
function blank(bytes, bodies) {
  for (const [start, end] of bodies) bytes.fill(0, start, end - 1);
  return bytes;
}

/**
 * @param {import("./team.js").Host} host
 * @returns {Promise<Compiled>}
 */
async function compile({ packed, unpack }) {
  try {
    const bytes = await unpack(packed.module);
    // An engine without relaxed SIMD refuses the whole module.
    const whole = await WebAssembly.compile(bytes).catch(() => null);
    return { module: whole ?? await WebAssembly.compile(blank(bytes, packed.relaxed)), hasRelaxedSimd: whole !== null };
  } catch (cause) {
    throw new Error(
      "cannot compile the prover. It needs WebAssembly with SIMD, and a page's Content-Security-Policy " +
        `must allow 'wasm-unsafe-eval'. ${cause}`,
      { cause },
    );
  }
}

/** @type {Promise<Compiled> | undefined} */
let compiling;

/** @type {typeof compile} */
const compileOnce = (host) =>
  compiling ??= compile(host).catch((error) => {
    compiling = undefined;
    throw error;
  });

module.exports = { blank, compileOnce };
