// Prints what the computation of a witness has to tell.
"use strict";

/** The names can come from a server's clients, so their number is bounded. */
const WARNINGS_MAX = 100;

/** @type {Set<string>} */
const warned = new Set();

/**
 * @param {string[]} log The lines of circom's `log()`.
 * @param {string[]} reduced The names of the inputs that were reduced.
 * @returns {void}
 */
function printNotes(log, reduced) {
  for (const name of reduced) {
    if (warned.has(name) || warned.size === WARNINGS_MAX) continue;
    warned.add(name);
    console.warn(
      `zkpnet-prover: the input \`${name}\` is not below the field's modulus, and was reduced as in snarkjs; ` +
        "configure({ strictInputs: true }) refuses such inputs",
    );
  }
  for (const line of log) console.log(line);
}

module.exports = { printNotes };
