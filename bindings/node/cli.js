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
const EXPORTS = /^(zkey export (verificationkey|solidityverifier)|zkev|zkesv|generateverifier)\b/i;
const VERIFIERS = /^((groth16 |plonk |fflonk )?verify|g16v|pkv|ffv)\b/i;
const KEY_CHECKS = /^(zkey verify( init| r1cs)?|zkv[ir]?)(?= |$)/i;

const words = process.argv.slice(2);
const positional = words.filter((word) => !word.startsWith("-"));
const command = positional.join(" ");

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
 * @returns {Promise<void>}
 */
async function runOriginal(reason) {
  const folder = needOriginal(reason, VERIFIERS.test(command));
  const check = command.match(KEY_CHECKS)?.[0].split(" ");
  if (check && !words.some((word) => /^-+(allow-test-key|h|help)$/.test(word))) {
    // snarkjs would accept a key without a secret contribution.
    await require("./index.js").zKey.exportVerificationKey(positional[check.length + 2] ?? "circuit_final.zkey");
  }
  const { version, bin } = manifestOf(folder);
  console.error(`zkpnet: snarkjs ${version} runs this command, with its own checks`);
  // It reads the same arguments, and ends the process.
  require(join(folder, bin.snarkjs));
}

const outcome = runOwn();
if (typeof outcome === "number") {
  process.exitCode = outcome;
} else {
  runOriginal(outcome).catch((error) => {
    console.error(`error: ${error.message}`);
    process.exitCode = error.code === "ZKPNET_UNSUPPORTED" ? WRONG_USAGE : 1;
  });
}
