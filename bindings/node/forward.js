// Passes on to the real snarkjs what we lack. It never gets a Groth16 proof to make or to verify.
"use strict";

const { join } = require("node:path");
const { forOriginal } = require("./contract.js");
const { keepCurves } = require("./curves.js");
const { failure } = require("./errors.js");
const { manifestOf, needOriginal, weakCheck } = require("./original.js");
const { allowsTestKeys } = require("./settings.js");

/** @typedef {import("./api.js").Backend} Backend */

/**
 * @param {any} error Ours. It is thrown again, unless we only lack something.
 * @param {string} group
 * @param {string} name
 * @param {any[]} given
 * @returns {Promise<any>}
 */
function callOriginal(error, group, name, given) {
  if (error?.code !== "ZKPNET_UNSUPPORTED") throw error;
  const checksCeremony = name.startsWith("verify") && ["zKey", "powersOfTau"].includes(group);
  const folder = needOriginal(error.message, name === "verify" && !checksCeremony);
  if (checksCeremony && !allowsTestKeys()) return Promise.reject(weakCheck(error.message));
  const { main, version } = manifestOf(folder);
  const original = keepCurves(() => require(join(folder, main)))[group]?.[name];
  if (!original) throw failure("ZKPNET_UNSUPPORTED", `${error.message}, and snarkjs ${version} has no ${group}.${name}`);
  if (name === "exportSolidityVerifier") given[1] = forOriginal(given[1], folder);
  return original(...given);
}

/**
 * snarkjs runs the generators that we cannot run, such as those of circom 0.5. We still prove.
 *
 * @param {Backend} backend
 * @returns {Backend}
 */
function forwardWitnesses(backend) {
  /** @type {Backend["calculate"]} */
  const calculate = (wasm, inputs, call, isDebug) => backend.calculate(wasm, inputs, call).catch(async (error) => {
    // A trace needs all arguments of the call.
    if (isDebug) throw error;
    const output = /** @type {{ type: string, data: Uint8Array }} */ ({ type: "mem" });
    await callOriginal(error, "wtns", "calculate", [JSON.parse(inputs), wasm, output]);
    return output.data;
  });
  /** @type {Backend["prove"]} */
  const prove = (files, job, call) => backend.prove(files, job, call).catch(async (error) => {
    if (error?.code !== "ZKPNET_UNSUPPORTED" || !("inputs" in job)) throw error;
    const wtns = await calculate(files.wasm, job.inputs, call);
    return backend.prove({ zkey: files.zkey }, { wtns }, call).finally(() => wtns.fill(0));
  });
  return { ...backend, calculate, prove };
}

/**
 * @param {Record<string, any>} api Its functions are replaced.
 * @returns {void}
 */
function forwardFunctions(api) {
  for (const group of ["wtns", "zKey", "powersOfTau", "r1cs", "plonk", "fflonk"]) {
    for (const [name, own] of Object.entries(api[group]).filter(([name]) => name !== "calculate")) {
      api[group][name] = (/** @type {unknown[]} */ ...given) => {
        try {
          return own(...given).catch((/** @type {unknown} */ error) => callOriginal(error, group, name, given));
        } catch (error) {
          return callOriginal(error, group, name, given);
        }
      };
    }
  }
}

module.exports = { forwardFunctions, forwardWitnesses };
