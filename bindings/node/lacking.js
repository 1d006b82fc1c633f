// The functions of snarkjs that this package lacks. Each throws an error that says so.
"use strict";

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

module.exports = {
  wtns: lacking("wtns", "check debug exportJson"),
  zKey: lacking("zKey", `beacon bellmanContribute contribute exportBellman exportJson exportSolidityVerifier
    importBellman newZKey verifyFromInit verifyFromR1cs`),
  powersOfTau: lacking("powersOfTau", `beacon challengeContribute contribute convert exportChallenge exportJson
    importResponse newAccumulator preparePhase2 truncate verify`),
  r1cs: lacking("r1cs", "exportJson info print"),
  plonk: lacking("plonk", "exportSolidityCallData fullProve prove setup verify"),
  fflonk: lacking("fflonk", "exportSolidityCallData exportSolidityVerifier fullProve prove setup verify"),
  curves: lacking("curves", "getCurveFromName getCurveFromQ getCurveFromR"),
};
