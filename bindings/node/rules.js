// What may be passed on to the real snarkjs. Functions and commands follow this one table.
"use strict";

const { needOriginal } = require("./original.js");

/**
 * - `never`: snarkjs checks no proof that it makes, and accepts test keys.
 * - `setup`: only if we lack the function, as without the addon. A refused file gets no second
 *   opinion: snarkjs would, for example, make a key that ignores custom gates.
 * - `check`: as `setup`, and only if test keys are allowed.
 * - `any`: whenever we lack the function, or cannot use this kind of file.
 * - `recent`: as `any`, but only to 0.8 or newer. It covers PLONK, FFLONK, contracts and their calls.
 *
 * @typedef {"never" | "setup" | "check" | "any" | "recent"} Rule
 */

/** @type {Record<string, [rule: Rule, ...spellings: string[]]>} Each function, its rule, and the spellings of its command. */
const RULES = {
  "groth16.fullProve": ["never", "groth16 fullprove", "g16f", "g16i"],
  "groth16.prove": ["never", "groth16 prove", "g16p", "zpw", "zksnark proof", "proof"],
  "groth16.verify": ["never", "groth16 verify", "g16v", "verify"],
  "groth16.exportSolidityCallData": ["recent", "zkey export soliditycalldata", "zkesc", "generatecall"],
  "zKey.verifyFromInit": ["check", "zkey verify init", "zkvi"],
  "zKey.verifyFromR1cs": ["check", "zkey verify", "zkv", "zkvr"],
  "powersOfTau.verify": ["check", "powersoftau verify", "ptv"],
  "zKey.newZKey": ["setup", "groth16 setup", "g16s", "zkn", "zkey new"],
  "zKey.contribute": ["setup", "zkey contribute", "zkc"],
  "zKey.beacon": ["setup", "zkey beacon", "zkb"],
  "powersOfTau.newAccumulator": ["setup", "powersoftau new", "ptn"],
  "powersOfTau.contribute": ["setup", "powersoftau contribute", "ptc"],
  "powersOfTau.beacon": ["setup", "powersoftau beacon", "ptb"],
  "powersOfTau.preparePhase2": ["setup", "powersoftau prepare phase2", "pt2"],
  "powersOfTau.exportJson": ["setup", "powersoftau export json", "ptej"],
  "powersOfTau.exportChallenge": ["setup", "powersoftau export challenge", "ptec"],
  "powersOfTau.challengeContribute": ["setup", "powersoftau challenge contribute", "ptcc"],
  "powersOfTau.importResponse": ["setup", "powersoftau import response", "ptir"],
  "powersOfTau.convert": ["setup", "powersoftau convert", "ptcv"],
  "powersOfTau.truncate": ["setup", "powersoftau truncate", "ptt"],
  "zKey.exportBellman": ["setup", "zkey export bellman", "zkeb"],
  "zKey.bellmanContribute": ["setup", "zkey bellman contribute", "zkbc"],
  "zKey.importBellman": ["setup", "zkey import bellman", "zkib"],
  "zKey.exportVerificationKey": ["any", "zkey export verificationkey", "zkev"],
  "zKey.exportSolidityVerifier": ["recent", "zkey export solidityverifier", "zkesv", "generateverifier"],
  "zKey.exportJson": ["any", "zkey export json", "zkej"],
  "r1cs.info": ["any", "r1cs info", "ri", "info"],
  "r1cs.print": ["any", "r1cs print", "rp", "print"],
  "r1cs.exportJson": ["any", "r1cs export json", "rej"],
  "wtns.calculate": ["any", "wtns calculate", "wc", "calculatewitness"],
  "wtns.debug": ["any", "wtns debug", "wd"],
  "wtns.exportJson": ["any", "wtns export json", "wej"],
  "wtns.check": ["any", "wtns check", "wchk"],
  "plonk.setup": ["recent", "plonk setup", "pks"],
  "plonk.prove": ["recent", "plonk prove", "pkp"],
  "plonk.fullProve": ["recent", "plonk fullprove", "pkf"],
  "plonk.verify": ["recent", "plonk verify", "pkv"],
  "plonk.exportSolidityCallData": ["recent"],
  "fflonk.setup": ["recent", "fflonk setup", "ffs"],
  "fflonk.prove": ["recent", "fflonk prove", "ffp"],
  "fflonk.fullProve": ["recent", "fflonk fullprove", "fff"],
  "fflonk.verify": ["recent", "fflonk verify", "ffv"],
  "fflonk.exportSolidityCallData": ["recent"],
  "fflonk.exportSolidityVerifier": ["recent"],
  "file.info": ["any", "file info", "fi"],
};

/**
 * Reads a command line as snarkjs does. It ignores case, and takes options anywhere.
 *
 * @param {string[]} words
 * @returns {{ name: string, rest: string[] } | undefined} The command's function, and all other words.
 */
function findCommand(words) {
  const places = [...words.keys()].filter((place) => !words[place].startsWith("-"));
  for (const [name, [, ...spellings]] of Object.entries(RULES)) {
    const found = spellings.map((spelling) => spelling.toUpperCase().split(" "))
      .find((parts) => parts.every((part, n) => words[places[n]]?.toUpperCase() === part));
    if (found) return { name, rest: words.filter((_, place) => !places.slice(0, found.length).includes(place)) };
  }
}

/**
 * @param {string} name A function that has failed with ZKPNET_UNSUPPORTED.
 * @param {boolean} isLacking Whether we lack the function itself, and not only the kind of its file.
 * @returns {boolean}
 */
function isPassedOn(name, isLacking) {
  const [rule] = RULES[name];
  return rule !== "never" && (isLacking || rule === "any" || rule === "recent");
}

/** @type {(name: string) => boolean} Whether snarkjs may run this only if test keys are allowed. */
const isWeakCheck = (name) => RULES[name][0] === "check";

/** @type {(name: string, reason: string) => string} The folder of a snarkjs that may run this. Throws if there is none. */
const originalFor = (name, reason) => needOriginal(reason, RULES[name][0] === "recent");

module.exports = { findCommand, isPassedOn, isWeakCheck, originalFor };
