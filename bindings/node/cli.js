#!/usr/bin/env node
// The command `snarkjs`: the offline commands in the addon, and the real snarkjs for what they lack.
"use strict";

const { writeSync } = require("node:fs");
const { join } = require("node:path");
const { findOriginal, isOlder, manifestOf, needOriginal } = require("./original.js");
const { loadAddon } = require("./system.js");

/** The version of snarkjs whose commands we follow. */
const FOLLOWED = "0.7.6";
const WRONG_USAGE = 99;
const EXPORTS = /^(zkey export (verificationkey|solidityverifier)|zkev|zkesv|generateverifier)\b/;
const VERIFIERS = /^((groth16 |plonk |fflonk )?verify|g16v|pkv|ffv)\b/;

const words = process.argv.slice(2);
const command = words.filter((word) => !word.startsWith("-")).join(" ").toLowerCase();

/** @returns {number | string} The exit code, or the reason why we cannot do this. */
function runOwn() {
  const folder = findOriginal();
  let addon;
  try {
    addon = loadAddon();
  } catch (/** @type {any} */ error) {
    return error.message;
  }
  // Without a command, snarkjs begins with its version, which scripts read. It then reports wrong usage.
  if (command === "") {
    writeSync(1, `snarkjs@${folder ? manifestOf(folder).version : FOLLOWED}\n`);
    writeSync(1, `This is zkpnet ${manifestOf(__dirname).version}, in place of that version of snarkjs.\n`);
  }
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
  let folder;
  try {
    folder = needOriginal(reason, VERIFIERS.test(command));
  } catch (/** @type {any} */ error) {
    console.error(`error: ${error.message}`);
    process.exitCode = WRONG_USAGE;
    return;
  }
  // It reads the same arguments, and ends the process.
  require(join(folder, manifestOf(folder).bin.snarkjs));
}

const outcome = runOwn();
if (typeof outcome === "number") process.exitCode = outcome;
else runOriginal(outcome);
