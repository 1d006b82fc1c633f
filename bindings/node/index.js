// zkpnet's prover behind the functions of snarkjs. index.d.ts describes them.
"use strict";

const { json, read, writerOf } = require("./forms.js");
const { addon, allowsTestKeys, long, short, valueOf } = require("./native.js");

/**
 * @typedef {typeof import("./index")} Api
 * @typedef {import("./index").ZKArtifact} ZKArtifact
 * @typedef {import("./index").ProofResult} ProofResult
 * @typedef {import("./native.js").Circuit} Circuit
 * @typedef {import("./native.js").NativeFile} NativeFile
 * @typedef {import("./native.js").Proved} Proved
 */

/**
 * @param {NativeFile | null} wasm
 * @param {ZKArtifact} zkey
 * @returns {Promise<Circuit>}
 */
async function load(wasm, zkey) {
  return valueOf(addon.load(wasm, await read("zkey", zkey), allowsTestKeys()));
}

/**
 * @param {Proved} proved
 * @returns {Promise<ProofResult>}
 */
async function resultOf(proved) {
  const [proof, publicSignals] = (await valueOf(proved)).map((text) => JSON.parse(text));
  return { proof, publicSignals };
}

/**
 * @param {Circuit} circuit
 * @returns {Promise<void>}
 */
async function close(circuit) {
  try {
    await circuit.close();
  } catch {
    // Without another thread, this one has freed the circuit.
  }
}

/**
 * @param {Circuit} circuit
 * @param {(circuit: Circuit) => Proved} prove
 * @returns {Promise<ProofResult>}
 */
async function proveOnce(circuit, prove) {
  try {
    return await resultOf(prove(circuit));
  } finally {
    await close(circuit);
  }
}

/** @type {Api["groth16"]["fullProve"]} */
const fullProve = async (input, wasm, zkey) => {
  // The caller may change the object while this call waits.
  const inputs = json(input);
  return await long(async () => proveOnce(await load(await read("wasm", wasm), zkey), (it) => it.fullProve(inputs)));
};

/** @type {Api["groth16"]["prove"]} */
const prove = (zkey, wtns) =>
  long(async () => proveOnce(await load(null, zkey), async (it) => it.prove(await read("wtns", wtns))));

/** @type {Api["groth16"]["verify"]} */
const verify = async (key, publicSignals, proof, logger) => {
  const [ofKey, signals, points] = [key, publicSignals, proof].map(json);
  const refusal = await short(() => valueOf(addon.verify(ofKey, signals, points, allowsTestKeys())));
  if (logger && refusal === null) logger.info("OK!");
  else if (logger) logger.error(`Invalid proof: ${refusal}`);
  return refusal === null;
};

/** @type {Api["groth16"]["exportSolidityCallData"]} */
const exportSolidityCallData = async (proof, publicSignals) => {
  const [points, signals] = [proof, publicSignals].map(json);
  return await short(() => valueOf(addon.calldata(points, signals)));
};

/** @type {Api["wtns"]["calculate"]} */
const calculate = async (input, wasm, wtns) => {
  const [inputs, write] = [json(input), writerOf(wtns)];
  const witness = await long(async () => valueOf(addon.calculate(await read("wasm", wasm), inputs)));
  try {
    await write(witness);
  } finally {
    witness.fill(0);
  }
};

/** @type {Api["zKey"]["exportVerificationKey"]} */
const exportVerificationKey = (zkey) =>
  short(async () => JSON.parse(await valueOf(addon.verificationKey(await read("zkey", zkey), allowsTestKeys()))));

/** @type {Api["loadCircuit"]} */
const loadCircuit = async (wasm, zkey) => {
  const circuit = await long(async () => load(await read("wasm", wasm), zkey));
  /** @type {Promise<unknown>} */
  let idle = Promise.resolve();
  /** @type {(prove: () => Proved) => Promise<ProofResult>} */
  const accept = (prove) => {
    const result = long(() => resultOf(prove()));
    // Without `then`, each link would keep all earlier results.
    idle = Promise.allSettled([idle, result]).then(() => {});
    return result;
  };
  return {
    async fullProve(input) {
      const inputs = json(input);
      return await accept(() => circuit.fullProve(inputs));
    },
    prove: async (wtns) => await accept(async () => circuit.prove(await read("wtns", wtns))),
    close: () => idle.then(() => close(circuit)),
  };
};

/**
 * @param {string} group
 * @param {string} names
 * @returns {Record<string, () => never>}
 */
function lacking(group, names) {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, () => {
    throw new Error(`zkpnet-prover does not implement snarkjs' ${group}.${name}: use snarkjs itself for it`);
  }]));
}

const groth16 = { fullProve, prove, verify, exportSolidityCallData };
const wtns = { calculate, ...lacking("wtns", "check debug exportJson") };
const zKey = {
  exportVerificationKey,
  ...lacking("zKey", `beacon bellmanContribute contribute exportBellman exportJson exportSolidityVerifier
    importBellman newZKey verifyFromInit verifyFromR1cs`),
};
const powersOfTau = lacking("powersOfTau", `beacon challengeContribute contribute convert exportChallenge exportJson
  importResponse newAccumulator preparePhase2 truncate verify`);
const r1cs = lacking("r1cs", "exportJson info print");
const plonk = lacking("plonk", "exportSolidityCallData fullProve prove setup verify");
const fflonk = lacking("fflonk", "exportSolidityCallData exportSolidityVerifier fullProve prove setup verify");
const curves = lacking("curves", "getCurveFromName getCurveFromQ getCurveFromR");

// `import` finds the names only in this form.
module.exports = { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit };
