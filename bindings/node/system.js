// What this system gives the package: its addon, and its environment variables.
"use strict";

const { existsSync, readFileSync } = require("node:fs");
const { failure } = require("./errors.js");

/** @type {Record<string, string | undefined>} The systems of a release, and their names in its files. */
const RELEASED = {
  "linux-x64": "linux",
  "linux-arm64": "linux-arm64",
  "musl-x64": "musl-x64",
  "darwin-x64": "macos-x64",
  "darwin-arm64": "macos-arm64",
  "win32-x64": "windows-x64",
};

/**
 * `process.report` knows this too, but can wait for name lookups.
 *
 * @returns {boolean}
 */
function usesMusl() {
  try {
    return readFileSync("/proc/self/maps", "utf8").includes("/ld-musl-");
  } catch {
    return false;
  }
}

/** @returns {any} */
function loadAddon() {
  const system = `${process.platform === "linux" && usesMusl() ? "musl" : process.platform}-${process.arch}`;
  const name = RELEASED[system];
  try {
    // Only the package for all systems has several addons.
    return existsSync(`${__dirname}/zkpnet-${name}.node`) ? require(`./zkpnet-${name}.node`) : require("./zkpnet.node");
  } catch (cause) {
    const remedy = name
      ? `Install a release's zkpnet-prover-VERSION-${name}.tgz, or zkpnet-prover-VERSION.tgz for all systems`
      : "No release has one";
    const error = failure(
      "ZKPNET_UNSUPPORTED",
      `zkpnet-prover: this package has no addon that loads on ${name ?? system}. ${remedy}. ` +
        `In a checkout, \`node bindings/node/build.mjs\` builds one.\n${String(cause).split("\nRequire stack")[0]}`,
    );
    throw Object.assign(error, { cause });
  }
}

/** @type {(variable: string) => boolean} Workers and test runners have a copy of the environment, which the addon cannot see. */
const isSet = (variable) => /^(1|true)$/i.test(process.env[variable] ?? "");

module.exports = { isSet, loadAddon };
