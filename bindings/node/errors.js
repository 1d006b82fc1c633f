// Errors with the codes that index.d.ts lists.
"use strict";

/**
 * @param {import("./index").ErrorCode} code
 * @param {string} message
 * @returns {Error}
 */
function failure(code, message) {
  return Object.assign(new Error(message), { code });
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

module.exports = { failure, withCode, wrongArgument };
