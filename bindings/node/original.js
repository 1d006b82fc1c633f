// Finds the real snarkjs, if the user has installed it under a second name.
"use strict";

const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { failure } = require("./errors.js");
const { findInstalled } = require("./installed.js");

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
      // It does not export its package.json.
      const main = findInstalled(from, name);
      try {
        if (main && manifestOf(join(main, "../..")).name === "snarkjs") return join(main, "../..");
      } catch {
        // This is our own package, whose main file lies elsewhere.
      }
    }
  }
}

/**
 * @param {string} reason Why it is needed.
 * @param {boolean} needsRecent Before 0.8, its verifiers and contracts accept several forms of one public signal.
 * @returns {string} Its folder.
 */
function needOriginal(reason, needsRecent) {
  const folder = findOriginal();
  if (folder !== undefined && !(needsRecent && isOlder(folder, "0.8"))) return folder;
  const lines = [
    // These remedies are for users without snarkjs.
    `${reason.replace(/(; leave out the|: make a key with) .*|\.$/, "")}.`,
    `Install snarkjs${needsRecent ? " 0.8 or newer" : ""} under a second name, and zkpnet passes this on to it.`,
    "zkpnet's manual has the steps for Yarn, pnpm and Bun, in docs/node-install.md. With npm, run:",
    "  npm install snarkjs-original@npm:snarkjs && npm ci",
    "For a global command, run:",
    "  npm install --global --force --no-bin-links snarkjs-original@npm:snarkjs",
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
    "zkpnet makes this check itself wherever its addon loads.",
    "To accept the verdict of snarkjs, set ZKPNET_ALLOW_TEST_KEY=1.",
    `Cause: ${reason}`,
  ];
  return failure("ZKPNET_UNSUPPORTED", lines.join("\n"));
}

module.exports = { compareVersions, findOriginal, isOlder, manifestOf, needOriginal, weakCheck };
