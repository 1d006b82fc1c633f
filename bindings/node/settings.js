// What `configure` sets.
"use strict";

const { wrongArgument } = require("./errors.js");

/** More workers would gain little, and each has its own memory. */
const WORKERS_MAX = 16;

/** @type {import("./index").Settings} */
const settings = {};
const defaults = { allowTestKeys: () => false, strictInputs: () => false };

/**
 * @param {import("./index").Settings} given
 * @returns {void}
 */
function change(given) {
  if (given === undefined || given === null) throw wrongArgument("configure: expected an object");
  for (const [name, value] of Object.entries(given)) {
    if (!["allowTestKeys", "relaxedSimd", "strictInputs", "workers"].includes(name)) {
      throw wrongArgument(`configure: expected allowTestKeys, relaxedSimd, strictInputs or workers, found ${name}`);
    }
    const [fits, expected] = name === "workers"
      ? [Number.isInteger(value) && value >= 0 && value <= WORKERS_MAX, `a whole number from 0 to ${WORKERS_MAX}`]
      : [typeof value === "boolean", "true or false"];
    if (!fits && value !== undefined) throw wrongArgument(`configure: ${name} must be ${expected}`);
  }
  Object.assign(settings, given);
}

/** @returns {boolean} */
function allowsTestKeys() {
  return settings.allowTestKeys ?? defaults.allowTestKeys();
}

/** @returns {boolean} */
function reducesInputs() {
  return !(settings.strictInputs ?? defaults.strictInputs());
}

module.exports = { WORKERS_MAX, allowsTestKeys, change, defaults, reducesInputs, settings };
