// The package in Node.js. index.d.ts describes it.
"use strict";

const { createApi } = require("./api.js");
const { commandsOf } = require("./commands.js");
const { exportContract } = require("./contract.js");
const { offerTerminate } = require("./curves.js");
const { curves, refill } = require("./ffjavascript.js");
const { forwardFunctions, forwardWitnesses } = require("./forward.js");
const { nativeBackend } = require("./native.js");
const { defaults } = require("./settings.js");
const { isSet, loadAddon } = require("./system.js");

/** @returns {{ backend: import("./api.js").Backend, commands?: ReturnType<typeof commandsOf> }} */
function chooseEngine() {
  try {
    const addon = loadAddon();
    return { backend: nativeBackend(addon), commands: commandsOf(addon) };
  } catch (reason) {
    return { backend: require("./wasm/node.js").fallback(/** @type {Error} */ (reason)) };
  }
}

defaults.allowTestKeys = () => isSet("ZKPNET_ALLOW_TEST_KEY");
defaults.strictInputs = () => isSet("ZKPNET_STRICT_INPUTS");

const { backend, commands } = chooseEngine();
const api = createApi(forwardWitnesses(backend), refill);
const { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, loadCircuit, engine, configure } = api;

for (const group of /** @type {const} */ (["wtns", "zKey", "powersOfTau", "r1cs"])) Object.assign(api[group], commands?.[group]);
const exporters = { ownContract: commands?.ownContract, verificationKey: zKey.exportVerificationKey };
/** @type {import("./api.js").Api["zKey"]["exportSolidityVerifier"]} */
zKey.exportSolidityVerifier = (zkey, templates, ...options) => exportContract(exporters, zkey, templates, ...options);
forwardFunctions(api);
offerTerminate();

// `import` finds the names only in this form.
module.exports = { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit, engine, configure };
