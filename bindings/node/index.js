// The package in Node.js. index.d.ts describes it.
"use strict";

const { createApi } = require("./api.js");
const { offerTerminate } = require("./curves.js");
const { nativeBackend } = require("./native.js");
const { defaults } = require("./settings.js");
const { loadAddon } = require("./system.js");

/** @returns {import("./api.js").Backend} */
function chooseBackend() {
  try {
    return nativeBackend(loadAddon());
  } catch (reason) {
    return require("./wasm/node.js").fallback(/** @type {Error} */ (reason));
  }
}

// Workers and test runners have a copy of the environment, which the addon cannot see.
defaults.allowTestKeys = () => /^(1|true)$/i.test(process.env.ZKPNET_ALLOW_TEST_KEY ?? "");

const api = createApi(chooseBackend(), offerTerminate);
offerTerminate();

const { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit, engine, configure } = api;
// `import` finds the names only in this form.
module.exports = { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit, engine, configure };
