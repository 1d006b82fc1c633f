// Curves without arithmetic, and their globals. Most programs want a curve only to name it, or to end its threads.
"use strict";

const { failure } = require("./errors.js");

/**
 * @typedef {{ name: string, q: bigint, r: bigint, terminate(): Promise<void> }} Curve
 * @typedef {(value: unknown, options?: { singleThread?: boolean }) => Promise<Curve>} Lookup
 * @typedef {Record<"getCurveFromName" | "getCurveFromQ" | "getCurveFromR", Lookup>} Curves
 */

const CURVES = [{
  name: "bn128",
  spellings: /^(bn128|bn254|altbn128)$/i,
  n8: 32,
  q: 0x30644e72e131a029b85045b68181585d97816a916871ca8d3c208c16d87cfd47n,
  r: 0x30644e72e131a029b85045b68181585d2833e84879b9709143e1f593f0000001n,
}, {
  name: "bls12381",
  spellings: /^bls12381$/i,
  n8: 48,
  q: 0x1a0111ea397fe69a4b1ba7b6434bacd764774b84f38512bf6730d2a0f6b0f6241eabfffeb153ffffb9feffffffffaaabn,
  r: 0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001n,
}];

// The globals in which ffjavascript, snarkjs' arithmetic, caches its curves.
const VARIABLES = CURVES.map(({ name }) => `curve_${name}`);

/** @type {() => Promise<void>} Our threads keep no process alive. */
const terminate = () => Promise.resolve();

/**
 * Lets programs call `globalThis.curve_bn128.terminate()`. ffjavascript never sees these stubs,
 * because it sets the variables to null when it is loaded.
 *
 * @returns {void}
 */
function offerTerminate() {
  for (const variable of VARIABLES) {
    if (!(variable in globalThis)) Reflect.set(globalThis, variable, { terminate });
  }
}

/**
 * Keeps real curves in the variables while a further copy of ffjavascript is loaded.
 * Otherwise, nobody could end their threads.
 *
 * @template T
 * @param {() => T} load
 * @returns {T}
 */
function keepCurves(load) {
  const real = VARIABLES.map((variable) => [variable, Reflect.get(globalThis, variable)]).filter(([, curve]) => curve?.tm);
  try {
    return load();
  } finally {
    Object.assign(globalThis, Object.fromEntries(real));
  }
}

/**
 * @template {object} T
 * @param {T} members
 * @returns {T} Any other member throws, except those that `await` and JSON look for.
 */
function only(members) {
  return new Proxy(members, {
    get(_, key) {
      if (typeof key === "symbol" || key in members || key === "then" || key === "toJSON") return Reflect.get(members, key);
      const remedy = "run `npm install ffjavascript`; in a browser or a worker, take the curve from that package";
      throw failure("ZKPNET_UNSUPPORTED", `the curve's ${key} needs ffjavascript: ${remedy}`);
    },
  });
}

/**
 * @param {(curve: typeof CURVES[0], text: string) => boolean} matches
 * @returns {Lookup}
 */
const lookup = (matches) => (value) => {
  const curve = CURVES.find((it) => matches(it, String(value)));
  if (!curve) return Promise.reject(failure("ZKPNET_INVALID_ARGUMENT", `Curve not supported: ${String(value)}`));
  const { name, q, r, n8 } = curve;
  return Promise.resolve(only({ name, q, r, F1: only({ p: q, n8 }), Fr: only({ p: r, n8: 32 }), terminate }));
};

/** @type {Curves} */
const plainCurves = {
  getCurveFromName: lookup(({ spellings }, text) => spellings.test(text.replace(/[\W_]/g, ""))),
  getCurveFromQ: lookup(({ q }, text) => text === String(q) || text === `0x${q.toString(16)}`),
  getCurveFromR: lookup(({ r }, text) => text === String(r) || text === `0x${r.toString(16)}`),
};

module.exports = { keepCurves, offerTerminate, plainCurves };
