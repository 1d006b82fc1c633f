// Real curves, from the program's own ffjavascript, if it has one.
//
// After a call of snarkjs, programs expect `globalThis.curve_bn128.terminate` to exist. Once
// ffjavascript is loaded, it and other libraries compute with whatever that variable holds.
// Only a real curve suits both.
"use strict";

const { createRequire } = require("node:module");
const { cpus } = require("node:os");
const { resolve } = require("node:path");
const { isMainThread } = require("node:worker_threads");
const { keepCurves, plainCurves } = require("./curves.js");
const { findInstalled } = require("./installed.js");
const { compareVersions, findOriginal } = require("./original.js");
const { isSet } = require("./system.js");

/**
 * @typedef {{ concurrency: number, queueAction(...task: unknown[]): Promise<unknown> }} Threads
 * @typedef {import("./curves.js").Curve & { tm: Threads }} Curve
 * @typedef {(singleThread: boolean) => Promise<Curve>} Build With threads, it reads and sets the variable.
 */

const globals = /** @type {Record<string, Curve | null | undefined>} */ (/** @type {unknown} */ (globalThis));

/** @type {(variable: string) => Curve | null | undefined} A stub does not count. */
const cached = (variable) => globals[variable]?.tm && globals[variable];

/**
 * @param {string} from A file that may have ffjavascript among its dependencies.
 * @returns {{ file: string, version: string }[]} That copy, if it is safe to load.
 */
function copyOf(from) {
  try {
    const file = findInstalled(from, "ffjavascript");
    if (file === undefined) return [];
    const inside = createRequire(file);
    // This dependency takes over the worker that loads it, and changes the prototype of its global object.
    if (!isMainThread && !inside.cache[String(findInstalled(file, "web-worker"))]) return [];
    const { version } = /** @type {{ version: string }} */ (inside("../package.json"));
    // Earlier versions have one private curve, which we must neither start nor change.
    return compareVersions(version, "0.2.27") < 0 ? [] : [{ file, version }];
  } catch {
    return [];
  }
}

/**
 * All copies share the variable, and an old curve lacks methods that new libraries call.
 * So this takes the newest copy, and among equals that of the original snarkjs.
 *
 * @param {string} name
 * @returns {Build | undefined}
 */
function findBuild(name) {
  try {
    const [load, original] = [createRequire(__filename), findOriginal()];
    const loaded = Object.keys(load.cache).filter((file) => /[\\/]ffjavascript[\\/]build[\\/]/.test(file));
    const [newest] = [...original ? [resolve(original, "package.json")] : [], ...loaded, __filename, process.argv[1]]
      .flatMap(copyOf).sort((a, b) => compareVersions(b.version, a.version));
    if (!newest) return undefined;
    const library = /** @type {Record<string, Build>} */ (keepCurves(() => load(newest.file)));
    return name === "bn128" ? library.buildBn128 : library.buildBls12381;
  } catch {
    // A bundle or a test runner's sandbox may be unable to load it.
    return undefined;
  }
}

/**
 * Makes a curve start its threads with its first task. Idle threads would keep the process alive,
 * and a curve without any would slow a real snarkjs down.
 *
 * @param {Curve} curve Built for a single thread.
 * @param {Build} build
 * @returns {Curve}
 */
function withLazyThreads(curve, build) {
  const variable = `curve_${curve.name}`;
  /** @type {Promise<Curve> | undefined} */
  let started;
  /** @type {() => Curve | null | undefined} */
  const successor = () => globals[variable] === curve ? undefined : cached(variable);

  /** @type {() => Promise<Curve>} */
  const start = () => {
    globals[variable] = null;
    const building = build(false);
    globals[variable] = curve;
    return building.then((threaded) => {
      // It has taken over the variable, where others may end it.
      const terminate = threaded.terminate.bind(threaded);
      threaded.terminate = () => {
        started = undefined;
        return terminate();
      };
      return threaded;
    }, (error) => {
      started = undefined;
      throw error;
    });
  };

  // Callers split their work by this number before they queue it. ffjavascript starts as many threads.
  curve.tm.concurrency = Math.min(cpus().length || 2, 64);
  curve.tm.queueAction = async (...task) => (await (started ?? successor() ?? (started = start()))).tm.queueAction(...task);
  curve.terminate = async () => {
    await Promise.all([successor()?.terminate(), started?.then((threaded) => threaded.terminate())]);
  };
  return curve;
}

/** @type {Record<string, Promise<Curve | undefined> | undefined>} By name, so that each is sought and built once. */
const spares = {};

/**
 * @param {string} name
 * @returns {Promise<Curve | undefined>} The curve in the variable, which is filled if need be.
 */
async function shared(name) {
  const variable = `curve_${name}`;
  if (!cached(variable) && !(name in spares)) {
    const build = findBuild(name);
    spares[name] = build?.(true).then((curve) => withLazyThreads(curve, build)).catch(() => undefined);
  }
  const spare = await spares[name];
  // Another library may have finished its own curve meanwhile.
  return cached(variable) ?? (spare && (globals[variable] = spare));
}

/**
 * Fills the variable without building a curve. ffjavascript returns the variable from an
 * asynchronous function, which calls `then`. So its users still get a real curve.
 *
 * @param {string} name
 * @returns {void}
 */
function postpone(name) {
  if (!findBuild(name)) return;
  /** @type {Promise<Curve | undefined>["then"]} */
  const then = (resolve, reject) => shared(name).then(resolve, reject);
  Reflect.set(globals, `curve_${name}`, { then, terminate: () => Promise.resolve() });
}

/**
 * Follows each call. Without ffjavascript, an empty variable stays empty.
 *
 * @param {unknown} [used] The name of the call's curve, if it is known.
 * @returns {Promise<void>}
 */
async function refill(used) {
  const fill = isSet("ZKPNET_LAZY_CURVE") ? postpone : shared;
  if (used === "bls12381" && !globals.curve_bls12381) await fill(used);
  if (!globals.curve_bn128) await fill("bn128");
}

/**
 * @param {import("./curves.js").Lookup} lookup
 * @returns {import("./curves.js").Lookup}
 */
const preferReal = (lookup) => async (value, options) => {
  const plain = await lookup(value);
  const curve = await (options?.singleThread ? findBuild(plain.name)?.(true) : shared(plain.name));
  // Loading ffjavascript has removed the stub.
  await refill();
  return curve ?? plain;
};

/** @type {import("./curves.js").Curves} */
const curves = {
  getCurveFromName: preferReal(plainCurves.getCurveFromName),
  getCurveFromQ: preferReal(plainCurves.getCurveFromQ),
  getCurveFromR: preferReal(plainCurves.getCurveFromR),
};

module.exports = { curves, refill };
