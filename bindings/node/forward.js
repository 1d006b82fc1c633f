// Passes on to the real snarkjs what we lack. It never gets a Groth16 proof to make or to verify.
"use strict";

const { createRequire } = require("node:module");
const { join } = require("node:path");
const { forOriginal } = require("./contract.js");
const { keepCurves } = require("./curves.js");
const { failure } = require("./errors.js");
const { writerOf } = require("./forms.js");
const lacking = require("./lacking.js");
const { manifestOf, weakCheck } = require("./original.js");
const { isPassedOn, isWeakCheck, originalFor } = require("./rules.js");
const { allowsTestKeys } = require("./settings.js");

/** @typedef {import("./api.js").Backend} Backend */

/** The functions that only say that we lack them. index.js replaces some of them in `lacking` itself. */
const STUBS = new Set(Object.values(lacking).flatMap(Object.values));

/** A string or a number in JSON. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/**
 * @param {any} error Ours. It is thrown again, unless we only lack something.
 * @param {string} group
 * @param {string} name
 * @param {any[]} given
 * @param {boolean} isLacking Whether we lack the function itself.
 * @returns {Promise<any>}
 */
function callOriginal(error, group, name, given, isLacking = false) {
  if (error?.code !== "ZKPNET_UNSUPPORTED") throw error;
  // Installing snarkjs would not help, so the file is simply refused.
  if (!isPassedOn(`${group}.${name}`, isLacking)) throw Object.assign(error, { code: "ZKPNET_INVALID_FILE" });
  const folder = originalFor(`${group}.${name}`, error.message);
  if (isWeakCheck(`${group}.${name}`) && !allowsTestKeys()) return Promise.reject(weakCheck(error.message));
  const { main, version } = manifestOf(folder);
  // A bundler would replace a plain `require`.
  const snarkjs = keepCurves(() => createRequire(join(folder, "package.json"))(join(folder, main)));
  const original = Object(snarkjs)[group]?.[name];
  if (!original) throw failure("ZKPNET_UNSUPPORTED", `${error.message}, and snarkjs ${version} has no ${group}.${name}`);
  if (name === "exportSolidityVerifier") given[1] = forOriginal(given[1], folder);
  return original(...given);
}

/** @type {(json: string) => unknown} Large integers become strings, because `JSON.parse` would round them. */
const parseExactly = (json) => JSON.parse(json.replace(TOKEN, (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token)));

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
    if (isDebug || error?.code !== "ZKPNET_UNSUPPORTED") throw error;
    const output = /** @type {{ type: string, data: Uint8Array }} */ ({ type: "mem" });
    await callOriginal(error, "wtns", "calculate", [parseExactly(inputs), wasm, output]);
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
 * snarkjs would write a witness that everyone can read, so it writes to memory.
 *
 * @param {unknown} error
 * @param {any[]} given The arguments of `wtns.debug`.
 * @param {Backend} backend
 * @returns {Promise<unknown>}
 */
async function debugWithOriginal(error, [input, wasm, wtns, ...rest], backend) {
  const output = /** @type {{ type: string, data: Uint8Array }} */ ({ type: "mem" });
  const result = await callOriginal(error, "wtns", "debug", [input, wasm, output, ...rest]);
  await writerOf("wtns", wtns, backend.write)(output.data);
  output.data.fill(0);
  return result;
}

/**
 * @param {Record<string, any>} api Its functions are replaced.
 * @param {Backend} backend
 * @returns {void}
 */
function forwardFunctions(api, backend) {
  for (const group of Object.keys(lacking)) {
    for (const [name, own] of Object.entries(api[group]).filter(([name]) => name !== "calculate")) {
      /** @type {(error: unknown, given: unknown[]) => Promise<unknown>} */
      const passOn = (error, given) =>
        name === "debug" ? debugWithOriginal(error, given, backend) : callOriginal(error, group, name, given, STUBS.has(own));
      api[group][name] = (/** @type {unknown[]} */ ...given) => {
        try {
          return own(...given).catch((/** @type {unknown} */ error) => passOn(error, given));
        } catch (error) {
          return passOn(error, given);
        }
      };
    }
  }
}

module.exports = { forwardFunctions, forwardWitnesses };
