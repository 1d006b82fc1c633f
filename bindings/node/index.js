// The package in Node.js. index.d.ts describes it.
"use strict";

const { createApi } = require("./api.js");
const { exportContract } = require("./contract.js");
const { offerTerminate } = require("./curves.js");
const { chooseEngine } = require("./engine.js");
const { curves, refill } = require("./ffjavascript.js");
const { forwardFunctions } = require("./forward.js");

const { backend, commands } = chooseEngine();
const api = createApi(backend, refill);
const { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, loadCircuit, engine, configure } = api;

for (const group of /** @type {const} */ (["wtns", "zKey", "powersOfTau", "r1cs"])) Object.assign(api[group], commands?.[group]);
const exporters = { ownContract: commands?.ownContract, verificationKey: zKey.exportVerificationKey };
/** @type {import("./api.js").Api["zKey"]["exportSolidityVerifier"]} */
zKey.exportSolidityVerifier = (zkey, templates, ...options) => exportContract(exporters, zkey, templates, ...options);
forwardFunctions(api, backend);
offerTerminate();

// `import` finds the names only in this form.
module.exports = { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit, engine, configure };
