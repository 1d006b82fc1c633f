#!/usr/bin/env node
// The command `snarkjs`: the offline commands in the addon, and the real snarkjs for what they lack.
"use strict";

const { writeSync } = require("node:fs");
const { join } = require("node:path");
const { findOriginal, isOlder, manifestOf, needOriginal, weakCheck } = require("./original.js");
const { isSet, loadAddon } = require("./system.js");

/** The version of snarkjs whose commands we follow. */
const FOLLOWED = "0.7.6";
const WRONG_USAGE = 99;
const EXPORTS = /^(zkey export (verificationkey|solidityverifier)|zkev|zkesv|generateverifier)\b/i;
const VERIFIERS = /^((groth16 |plonk |fflonk )?verify|g16v|pkv|ffv)\b/i;
const CEREMONY_CHECKS = /^((zkey|powersoftau) verify|zkv[ir]?|ptv)\b/i;

const words = process.argv.slice(2);
const command = words.filter((word) => !word.startsWith("-")).join(" ");

/**
 * Without a command, snarkjs begins with its version, which scripts read. It then reports wrong usage.
 *
 * @param {string} version
 * @returns {void}
 */
function printVersion(version) {
  try {
    writeSync(1, `snarkjs@${version}\nThis is zkpnet ${manifestOf(__dirname).version}, in place of that version of snarkjs.\n`);
  } catch {
    // The reader has closed the pipe.
  }
}

/** @returns {number | string} The exit code, or the reason why we cannot do this. */
function runOwn() {
  const folder = findOriginal();
  let addon;
  try {
    addon = loadAddon();
  } catch (/** @type {any} */ error) {
    return error.message;
  }
  if (!command) printVersion(folder ? manifestOf(folder).version : FOLLOWED);
  const outcome = addon.runAsSnarkjs(["snarkjs", ...command ? words : []]);
  // Our own export comes first, because it refuses a test key.
  const isForOlder = outcome === 0 && EXPORTS.test(command) && folder && isOlder(folder, "0.7.0");
  return isForOlder ? "scripts for that version expect other names of files and contracts" : outcome;
}

/**
 * @param {string} reason
 * @returns {void}
 */
function runOriginal(reason) {
  const folder = needOriginal(reason, VERIFIERS.test(command));
  const mayCheck = isSet("ZKPNET_ALLOW_TEST_KEY") || words.some((word) => /^-+(allow-test-key|h|help)$/.test(word));
  if (CEREMONY_CHECKS.test(command) && !mayCheck) throw weakCheck(reason);
  const { version, bin } = manifestOf(folder);
  console.error(`zkpnet: snarkjs ${version} runs this command, with its own checks`);
  // It reads the same arguments, and ends the process.
  require(join(folder, bin.snarkjs));
}

const outcome = runOwn();
if (typeof outcome === "number") {
  process.exitCode = outcome;
} else {
  try {
    runOriginal(outcome);
  } catch (/** @type {any} */ error) {
    console.error(`error: ${error.message}`);
    process.exitCode = error.code === "ZKPNET_UNSUPPORTED" ? WRONG_USAGE : 1;
  }
}
