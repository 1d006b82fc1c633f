// What this system gives the package: its addon, and its environment variables.
"use strict";

const { existsSync, readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { failure } = require("./errors.js");
const { findInstalled } = require("./installed.js");
const { name: PACKAGE, version: VERSION } = require("./package.json");

/** @type {Record<string, string | undefined>} The systems of a release, and their names in its files. */
const RELEASED = {
  "linux-x64": "linux",
  "linux-arm64": "linux-arm64",
  "musl-x64": "musl-x64",
  "darwin-x64": "macos-x64",
  "darwin-arm64": "macos-arm64",
  "win32-x64": "windows-x64",
};

/** @type {Record<string, string | undefined>} File tracers such as @vercel/nft follow only paths that are spelled out. */
const ADDONS = {
  "linux": `${__dirname}/zkpnet-linux.node`,
  "linux-arm64": `${__dirname}/zkpnet-linux-arm64.node`,
  "musl-x64": `${__dirname}/zkpnet-musl-x64.node`,
  "macos-x64": `${__dirname}/zkpnet-macos-x64.node`,
  "macos-arm64": `${__dirname}/zkpnet-macos-arm64.node`,
  "windows-x64": `${__dirname}/zkpnet-windows-x64.node`,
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

/**
 * Next.js deploys the files that these paths match. Its webpack builds see the pattern only while `name` is a parameter.
 *
 * @param {string | undefined} name Only the package for all systems has several addons.
 * @returns {boolean}
 */
function hasAddon(name) {
  return existsSync(join(__dirname, `zkpnet-${name}.node`)) || existsSync(join(__dirname, "zkpnet.node"));
}

/** @type {(file: string | undefined) => boolean} An addon of another version has other functions. */
function isOurManifest(file) {
  try {
    const { name, version } = JSON.parse(readFileSync(String(file), "utf8"));
    return name === PACKAGE && version === VERSION;
  } catch {
    return false;
  }
}

/** @returns {string | undefined} The package's folder. In a bundle, this is not `__dirname`, but the program may have it installed. */
function findFolder() {
  if (isOurManifest(join(__dirname, "package.json"))) return __dirname;
  const manifest = ["snarkjs", PACKAGE].map((name) => findInstalled(process.argv[1], `${name}/package.json`)).find(isOurManifest);
  return manifest && dirname(manifest);
}

/**
 * @param {any} cause
 * @param {string} system
 * @returns {string}
 */
function remedyFor(cause, system) {
  if (cause?.code === "ERR_DLOPEN_DISABLED") return "Node.js forbids addons. Allow them with --allow-addons, or leave out --no-addons.";
  if (["NotCapable", "PermissionDenied"].includes(cause?.name)) return "Deno forbids addons. Allow them with --allow-ffi.";
  const name = RELEASED[system];
  const remedy = name
    ? `Install a release's zkpnet-prover-VERSION-${name}.tgz, or zkpnet-prover-VERSION.tgz for all systems. ` +
      "If you have one, deploy its .node file too"
    : "No release has one";
  return `this package has no addon that loads on ${name ?? system}. ${remedy}. In a checkout, \`node bindings/node/build.mjs\` builds one.`;
}

/** @type {(reason: string, details?: object) => Error} */
const noAddon = (reason, details) => Object.assign(failure("ZKPNET_UNSUPPORTED", `zkpnet-prover: ${reason}`), details);

/** @type {any} */
let loaded;

/** @returns {any} An error has `isChosen` if the user has asked for WebAssembly. */
function loadAddon() {
  if (loaded) return loaded;
  if (process.env.ZKPNET_ENGINE === "wasm") throw noAddon("ZKPNET_ENGINE=wasm turns the addon off.", { isChosen: true });
  const system = `${process.platform === "linux" && usesMusl() ? "musl" : process.platform}-${process.arch}`;
  const name = RELEASED[system];
  const folder = hasAddon(name) ? __dirname : findFolder();
  if (folder === undefined) {
    throw noAddon("a bundler has moved this package away from its addon. " +
      "Mark the package as external: in Next.js, add it to serverExternalPackages.");
  }
  try {
    const addon = { exports: {} };
    const own = [ADDONS[String(name)], `${folder}/zkpnet-${name}.node`].find((file) => file && existsSync(file));
    // Bundlers would follow `require`, and fail.
    process.dlopen(addon, own ?? `${folder}/zkpnet.node`);
    return loaded = addon.exports;
  } catch (/** @type {any} */ cause) {
    // Under --permission, addons are off although nobody has asked for that.
    const isChosen = cause?.code === "ERR_DLOPEN_DISABLED" && !("permission" in process);
    throw noAddon(`${remedyFor(cause, system)}\n${cause}`, { cause, isChosen });
  }
}

/** @type {(variable: string) => boolean} Workers and test runners have a copy of the environment, which the addon cannot see. */
const isSet = (variable) => /^(1|true)$/i.test(process.env[variable] ?? "");

/** @type {(engine: string, began: number) => void} */
function logProof(engine, began) {
  if (isSet("ZKPNET_LOG_PROOFS")) console.warn(`zkpnet-prover: proved with the engine ${engine} in ${Date.now() - began} ms`);
}

module.exports = { findFolder, isSet, loadAddon, logProof };
