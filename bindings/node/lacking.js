// The functions of snarkjs that no engine has. Each throws an error that says so.
// In Node.js, commands.js replaces most of those for Groth16, and forward.js passes on the rest.
"use strict";

const { failure } = require("./errors.js");

/**
 * @param {string} group
 * @param {string} names
 * @returns {any}
 */
function lacking(group, names) {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, () => {
    throw failure("ZKPNET_UNSUPPORTED", `zkpnet-prover does not implement snarkjs' ${group}.${name} here`);
  }]));
}

module.exports = {
  wtns: lacking("wtns", "check"),
  zKey: lacking("zKey", `beacon bellmanContribute contribute exportBellman exportJson exportSolidityVerifier
    importBellman newZKey verifyFromInit verifyFromR1cs`),
  powersOfTau: lacking("powersOfTau", `beacon challengeContribute contribute convert exportChallenge exportJson
    importResponse newAccumulator preparePhase2 truncate verify`),
  r1cs: lacking("r1cs", "exportJson info print"),
  plonk: lacking("plonk", "exportSolidityCallData fullProve prove setup verify"),
  fflonk: lacking("fflonk", "exportSolidityCallData exportSolidityVerifier fullProve prove setup verify"),
};
