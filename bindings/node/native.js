// The addon, and the queues before it.
"use strict";

const { offerTerminate } = require("./curves.js");
const { loadAddon } = require("./system.js");

/**
 * @template T
 * @typedef {Promise<[value: T, error: string | null, log: string[]]>} Outcome
 */

/**
 * @typedef {{ append(piece: Uint8Array): void }} Bytes
 * @typedef {string | Bytes} NativeFile
 * @typedef {Outcome<[proof: string, signals: string]>} Proved
 * @typedef {{ fullProve(json: string): Proved, prove(wtns: NativeFile): Proved, close(): Outcome<void> }} Circuit
 */

/**
 * @type {{
 *   Bytes: new (size: number) => Bytes,
 *   proofsAtOnce(): number,
 *   createPrivate(path: string): Outcome<void>,
 *   load(wasm: NativeFile | null, zkey: NativeFile, allowsTestKeys: boolean): Outcome<Circuit>,
 *   calculate(wasm: NativeFile, json: string): Outcome<Uint8Array>,
 *   verify(key: string, signals: string, proof: string, allowsTestKeys: boolean): Outcome<string | null>,
 *   verificationKey(zkey: NativeFile, allowsTestKeys: boolean): Outcome<string>,
 *   calldata(proof: string, signals: string): Outcome<string>,
 * }}
 */
const addon = loadAddon();

/**
 * Workers and test runners have a copy of the environment, which the addon cannot see.
 *
 * @returns {boolean}
 */
function allowsTestKeys() {
  return /^(1|true)$/i.test(process.env.ZKPNET_ALLOW_TEST_KEY ?? "");
}

/**
 * @template T
 * @param {Outcome<T>} outcome
 * @returns {Promise<T>}
 */
async function valueOf(outcome) {
  const [value, error, log] = await outcome;
  for (const line of log) console.log(line);
  if (error !== null) throw new Error(error);
  return value;
}

/**
 * A call that waits here has neither a thread nor a copy of its files.
 *
 * @param {number} factor How many calls run at once, for each proof that can.
 * @returns {<T>(call: () => Promise<T>) => Promise<T>}
 */
function queue(factor) {
  /** @type {((value?: unknown) => void)[]} */
  const waiting = [];
  let running = 0;
  return async (call) => {
    if (running < factor * addon.proofsAtOnce()) running += 1;
    else await new Promise((resolve) => waiting.push(resolve));
    try {
      return await call();
    } finally {
      offerTerminate();
      const next = waiting.shift();
      if (next) next();
      else running -= 1;
    }
  };
}

// A verification takes milliseconds on one thread, and must not wait for proofs.
const [long, short] = [queue(1), queue(4)];

offerTerminate();

module.exports = { addon, allowsTestKeys, long, short, valueOf };
