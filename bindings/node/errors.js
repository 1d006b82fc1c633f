// Errors with the codes that index.d.ts lists.
"use strict";

/** @type {Record<string, string | undefined>} The commands that the prover's messages name. */
const FUNCTIONS = {
  "groth16 setup": "zKey.newZKey",
  "powersoftau contribute": "powersOfTau.contribute",
  "powersoftau prepare phase2": "powersOfTau.preparePhase2",
  "powersoftau verify": "powersOfTau.verify",
  "wtns calculate": "wtns.calculate",
  "zkey contribute": "zKey.contribute",
  "zkey verify": "zKey.verifyFromR1cs",
};

/**
 * Whoever calls a function may have no command, so the advice names functions.
 *
 * @param {string} text
 * @returns {string}
 */
function forCaller(text) {
  return text.replace(/(run )?`zkpnet ([a-z\d]+(?: [a-z\d]+)+)[^`]*`( with --r1cs and --ptau)?/g, (_, run, command) =>
    FUNCTIONS[command] ? `${run ? "call " : ""}\`${FUNCTIONS[command]}\`` : `${run ?? ""}the command \`${command}\` of zkpnet-offline`);
}

/**
 * @param {import("./index").ErrorCode} code
 * @param {string} message
 * @returns {Error}
 */
function failure(code, message) {
  const owner = code === "ZKPNET_TEST_KEY" ? ". If a dependency ships this file, ask its maintainers for a sound one" : "";
  return Object.assign(new Error(forCaller(message) + owner), { code });
}

/**
 * @param {string} message
 * @returns {TypeError}
 */
function wrongArgument(message) {
  return Object.assign(new TypeError(message), { code: "ZKPNET_INVALID_ARGUMENT" });
}

/**
 * The codes of the system, such as ENOENT, stay. That of Node-API says nothing.
 *
 * @param {any} error
 * @returns {unknown}
 */
function withCode(error) {
  if ([undefined, "GenericFailure"].includes(error?.code)) Reflect.set(Object(error), "code", "ZKPNET_FAILED");
  return error;
}

module.exports = { failure, forCaller, withCode, wrongArgument };
