// The functions of snarkjs, over a backend: the addon or WebAssembly.
"use strict";

const { checkAbort, queue } = require("./calls.js");
const { json, writerOf } = require("./forms.js");
const lacking = require("./lacking.js");
const { change } = require("./settings.js");

/**
 * @typedef {typeof import("./index")} Api
 * @typedef {import("./index").ProofResult} ProofResult
 * @typedef {import("./calls.js").Call} Call
 * @typedef {ReturnType<typeof queue>} Queue
 * @typedef {{ wasm?: unknown, zkey: unknown }} Files
 * @typedef {{ inputs: string } | { wtns: unknown }} Job
 * @typedef {{ prove(job: Job, call: Call): Promise<string[]>, close(): Promise<void> }} Loaded
 */

/**
 * Keys, proofs, signals and inputs are JSON texts.
 *
 * @typedef {{
 *   proofsAtOnce(): number,
 *   describe(): Promise<import("./index").Engine>,
 *   load(files: Files, call: Call): Promise<Loaded>,
 *   prove(files: Files, job: Job, call: Call): Promise<string[]>,
 *   calculate(wasm: unknown, inputs: string, call: Call): Promise<Uint8Array>,
 *   verify(key: string, signals: string, proof: string): Promise<string | null>,
 *   verificationKey(zkey: unknown, call: Call): Promise<string>,
 *   calldata(proof: string, signals: string): Promise<string>,
 *   write?: (path: string, witness: Uint8Array) => Promise<void>,
 *   release?: () => void,
 * }} Backend
 */

/**
 * @param {string[]} texts
 * @returns {ProofResult}
 */
function resultOf([proof, signals]) {
  return { proof: JSON.parse(proof), publicSignals: JSON.parse(signals) };
}

/**
 * @param {Loaded} circuit
 * @param {Queue} long
 * @returns {import("./index").Circuit}
 */
function circuitOf(circuit, long) {
  /** @type {Promise<unknown>} */
  let idle = Promise.resolve();
  /** @type {(job: Job, options: unknown[]) => Promise<ProofResult>} */
  const accept = (job, options) => {
    const result = long(options, (call) => circuit.prove(job, call)).then(resultOf);
    // Without `then`, each link would keep all earlier results.
    idle = Promise.allSettled([idle, result]).then(() => {});
    return result;
  };
  return {
    fullProve: async (input, ...options) => await accept({ inputs: json(input) }, options),
    prove: async (wtns, ...options) => await accept({ wtns }, options),
    close: () => idle.then(circuit.close),
  };
}

/**
 * @param {Backend} backend
 * @param {Queue} long
 * @param {Queue} short
 * @returns {Api["groth16"]}
 */
function groth16Of(backend, long, short) {
  return {
    async fullProve(input, wasm, zkey, ...options) {
      // The caller may change the object while this call waits.
      const inputs = json(input);
      return resultOf(await long(options, (call) => backend.prove({ wasm, zkey }, { inputs }, call)));
    },
    prove: async (zkey, wtns, ...options) => resultOf(await long(options, (call) => backend.prove({ zkey }, { wtns }, call))),
    async verify(key, publicSignals, proof, logger) {
      const [ofKey, signals, points] = [key, publicSignals, proof].map(json);
      const refusal = await short([], () => backend.verify(ofKey, signals, points));
      if (logger && refusal === null) logger.info("OK!");
      else if (logger) logger.error(`Invalid proof: ${refusal}`);
      return refusal === null;
    },
    async exportSolidityCallData(proof, publicSignals) {
      const [points, signals] = [proof, publicSignals].map(json);
      return await short([], () => backend.calldata(points, signals));
    },
  };
}

/**
 * @param {Backend} backend
 * @param {() => void} afterEach Follows each call.
 * @returns {Api}
 */
function createApi(backend, afterEach = () => {}) {
  // A verification takes milliseconds on one thread, and must not wait for proofs.
  const [long, short] = [1, 4].map((factor) => queue(() => factor * backend.proofsAtOnce(), afterEach));

  /** @type {Api["wtns"]["calculate"]} */
  const calculate = async (input, wasm, wtns, ...options) => {
    const [inputs, write] = [json(input), writerOf(wtns, backend.write)];
    await long(options, async (call) => {
      call.report("witness", 0, 1);
      const witness = await backend.calculate(wasm, inputs, call);
      try {
        call.report("witness", 1, 1);
        checkAbort(call.signal);
        await write(witness);
      } finally {
        witness.fill(0);
      }
    });
  };

  /** @type {Api["zKey"]["exportVerificationKey"]} */
  const exportVerificationKey = async (zkey, ...options) =>
    JSON.parse(await short(options, (call) => backend.verificationKey(zkey, call)));

  return {
    ...lacking,
    groth16: groth16Of(backend, long, short),
    wtns: { calculate, ...lacking.wtns },
    zKey: { exportVerificationKey, ...lacking.zKey },
    loadCircuit: (wasm, zkey, ...options) => long(options, async (call) => {
      const circuit = await backend.load({ wasm, zkey }, call);
      if (call.signal.aborted) await circuit.close();
      return circuitOf(circuit, long);
    }),
    engine: () => short([], () => backend.describe()),
    configure(settings) {
      change(settings);
      backend.release?.();
    },
  };
}

module.exports = { createApi };
