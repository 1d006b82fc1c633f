// Finds the real snarkjs, if the user has installed it under a second name.
"use strict";

const { readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const { join, resolve } = require("node:path");
const { failure } = require("./errors.js");

/** @type {(folder: string) => { name: string, version: string, main: string, bin: { snarkjs: string } }} */
const manifestOf = (folder) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));

/** @type {(a: string, b: string) => number} */
const compareVersions = (a, b) => a.localeCompare(b, "en", { numeric: true });

/** @type {(folder: string, version: string) => boolean} */
const isOlder = (folder, version) => compareVersions(manifestOf(folder).version, version) < 0;

/** @returns {string | undefined} Its folder. */
function findOriginal() {
  // A linked checkout lies outside the project, but the program does not.
  for (const from of [__filename, ...process.argv.slice(1, 2)]) {
    // It can keep its own name if we keep ours.
    for (const name of ["snarkjs-original", "snarkjs"]) {
      try {
        // It does not export its package.json.
        const folder = join(createRequire(resolve(from)).resolve(name), "../..");
        if (manifestOf(folder).name === "snarkjs") return folder;
      } catch {
        // It is not there.
      }
    }
  }
}

/**
 * @param {string} reason Why it is needed.
 * @param {boolean} verifies Before 0.7.6, its verifiers reduce a public signal at or above the modulus.
 * @returns {string} Its folder.
 */
function needOriginal(reason, verifies) {
  const folder = findOriginal();
  if (folder !== undefined && !(verifies && isOlder(folder, "0.7.6"))) return folder;
  const lines = [
    // These remedies are for users without snarkjs.
    `${reason.replace(/(; leave out the|: make a key with) .*/, "")}.`,
    `Install snarkjs${verifies ? " 0.7.6 or newer" : ""} under a second name, and zkpnet passes this on to it.`,
    "This package's INSTALL.md has the steps for Yarn and pnpm. With npm, run:",
    "  npm install snarkjs-original@npm:snarkjs && npm ci",
  ];
  throw failure("ZKPNET_UNSUPPORTED", lines.join("\n"));
}

/**
 * snarkjs' verdict on a ceremony would pass for ours, so only those who allow test keys get it.
 *
 * @param {string} reason Why snarkjs would have to run the check.
 * @returns {Error}
 */
function weakCheck(reason) {
  const lines = [
    "nothing was checked: only the real snarkjs could run this check, and it accepts forgeable keys and powers of tau.",
    "Where the addon loads, use `snarkjs zkey verify` (zKey.verifyFromR1cs) or `snarkjs powersoftau verify`.",
    "To accept the verdict of snarkjs, set ZKPNET_ALLOW_TEST_KEY=1.",
    `Cause: ${reason}`,
  ];
  return failure("ZKPNET_UNSUPPORTED", lines.join("\n"));
}

module.exports = { compareVersions, findOriginal, isOlder, manifestOf, needOriginal, weakCheck };
