// What `configure` sets.
"use strict";

/** More workers would gain little, and each has its own memory. */
const WORKERS_MAX = 16;

/** @type {import("./index").Settings} */
const settings = {};
const defaults = { allowTestKeys: () => false };

/**
 * @param {import("./index").Settings} given
 * @returns {void}
 */
function change(given) {
  for (const [name, value] of Object.entries(given)) {
    if (!["allowTestKeys", "relaxedSimd", "workers"].includes(name)) {
      throw new TypeError(`configure: expected allowTestKeys, relaxedSimd or workers, found ${name}`);
    }
    const [fits, expected] = name === "workers"
      ? [Number.isInteger(value) && value >= 0 && value <= WORKERS_MAX, `a whole number from 0 to ${WORKERS_MAX}`]
      : [typeof value === "boolean", "true or false"];
    if (!fits && value !== undefined) throw new TypeError(`configure: ${name} must be ${expected}`);
  }
  Object.assign(settings, given);
}

/** @returns {boolean} */
function allowsTestKeys() {
  return settings.allowTestKeys ?? defaults.allowTestKeys();
}

module.exports = { WORKERS_MAX, allowsTestKeys, change, defaults, settings };
