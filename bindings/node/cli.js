#!/usr/bin/env node
// The command `snarkjs`: the offline commands in the addon, and the real snarkjs for what they lack.
"use strict";

const { writeSync } = require("node:fs");
const { join } = require("node:path");
const { findOriginal, isOlder, manifestOf, needOriginal, weakCheck } = require("./original.js");
const { OTHERS, restrict } = require("./private.js");
const { findCommand, isPassedOn, isWeakCheck, originalFor } = require("./rules.js");
const { isSet, loadAddon, logProof } = require("./system.js");

/** The version of snarkjs whose commands we follow. */
const FOLLOWED = "0.8.1";
const [FAILED, WRONG_USAGE] = [1, 99];
/** Before 0.7, snarkjs gave their files and contracts other names. */
const RENAMED = ["zKey.exportVerificationKey", "zKey.exportSolidityVerifier"];
/** @type {Record<string, [place: number, usual: string] | undefined>} The argument to which a command writes a witness. */
const SECRETS = { "wtns.calculate": [2, "witness.wtns"], "wtns.debug": [2, "witness.wtns"], "wtns.exportJson": [1, "witness.json"] };

const words = process.argv.slice(2);
const hasCommand = words.some((word) => !word.startsWith("-"));
const command = findCommand(words);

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

/**
 * @returns {number | { reason: string, hasAddon: boolean } | { folder: string }} The exit code, why the addon
 * cannot do this, or an old snarkjs that must repeat a Groth16 export under its own names.
 */
function runOwn() {
  const folder = findOriginal();
  let addon;
  try {
    addon = loadAddon();
  } catch (/** @type {any} */ error) {
    return { reason: error.message, hasAddon: false };
  }
  if (!hasCommand) printVersion(folder ? manifestOf(folder).version : FOLLOWED);
  const began = Date.now();
  const outcome = addon.runAsSnarkjs(["snarkjs", ...hasCommand ? words : []]);
  if (outcome === 0 && ["groth16.fullProve", "groth16.prove"].includes(String(command?.name))) logProof("addon", began);
  // Our own export comes first, because it refuses a test key.
  if (outcome === 0 && RENAMED.includes(String(command?.name)) && folder && isOlder(folder, "0.7.0")) return { folder };
  return typeof outcome === "number" ? outcome : { reason: outcome, hasAddon: true };
}

/**
 * @param {string} folder
 * @returns {Promise<void>}
 */
async function runOriginal(folder) {
  const secret = command && SECRETS[command.name];
  if (secret) {
    await restrict(command.rest.filter((word) => !word.startsWith("-"))[secret[0]] || secret[1]);
    process.umask(OTHERS);
  }
  const { version, bin } = manifestOf(folder);
  console.error(`zkpnet: snarkjs ${version} runs this command, with its own checks`);
  // It reads the same arguments, and ends the process.
  require(join(folder, bin.snarkjs));
}

/** @returns {Promise<number | void>} The exit code, unless snarkjs sets it. */
async function run() {
  const outcome = runOwn();
  if (typeof outcome === "number") return outcome;
  if ("folder" in outcome) return await runOriginal(outcome.folder);
  const { reason, hasAddon } = outcome;
  if (!hasCommand) return await runOriginal(needOriginal(reason, false));
  if (command && isPassedOn(command.name, !hasAddon)) {
    const folder = originalFor(command.name, reason);
    const mayCheck = isSet("ZKPNET_ALLOW_TEST_KEY") || words.some((word) => /^-+(allow-test-key|h|help)$/.test(word));
    if (isWeakCheck(command.name) && !mayCheck) throw weakCheck(reason);
    return await runOriginal(folder);
  }
  const { isProving, runProving } = require("./proving.js");
  // The functions can do more than the addon's command: they take a witness from snarkjs.
  if (command && isProving(command.name) && (!hasAddon || command.name === "groth16.fullProve")) return await runProving(command);
  console.error(`error: ${hasAddon ? "" : "this command is unknown, or needs the addon. "}${reason}`);
  return command ? FAILED : WRONG_USAGE;
}

run().then((code) => {
  if (code !== undefined) process.exitCode = code;
}, (error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = error.code === "ZKPNET_UNSUPPORTED" ? WRONG_USAGE : FAILED;
});
