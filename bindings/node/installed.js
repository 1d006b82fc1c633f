// Finds optional packages, without a request to any registry.
"use strict";

const { existsSync, realpathSync } = require("node:fs");
const { createRequire } = require("node:module");
const { dirname, join, resolve } = require("node:path");

/** @type {(name: string, folder: string) => boolean} */
const isAbove = (name, folder) =>
  existsSync(join(folder, "node_modules", name)) || (dirname(folder) !== folder && isAbove(name, dirname(folder)));

/**
 * @param {string | undefined} from The file that would import it.
 * @param {string} request A package, or a file in one.
 * @returns {string | undefined} The file that an import would load.
 */
function findInstalled(from, request) {
  try {
    if (from === undefined) return undefined;
    // Bun installs what it cannot find, and `snarkjs-original` is not our name in the registry.
    if (process.versions.bun && !isAbove(request.split("/")[0], dirname(realpathSync(from)))) return undefined;
    return createRequire(resolve(from)).resolve(request);
  } catch {
    return undefined;
  }
}

module.exports = { findInstalled };
