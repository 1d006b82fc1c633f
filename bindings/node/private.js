// Witness files, which only their owner may read.
"use strict";

const fs = require("node:fs/promises");

const OWNER_ONLY = 0o600;
const OTHERS = 0o077;

/**
 * Makes a file private before it gets a secret. If that is impossible, this removes the file.
 *
 * @param {string} path
 * @returns {Promise<void>}
 */
async function restrict(path) {
  const found = await fs.stat(path).catch(() => undefined);
  const remove = async () => fs.rm(await fs.realpath(path));
  if (!found?.isFile()) return;
  // Node.js can neither read nor change an access list.
  if (process.platform === "win32") await remove();
  else if (found.mode & OTHERS) await fs.chmod(path, OWNER_ONLY).catch(remove);
}

/**
 * @param {string} path
 * @param {Uint8Array} witness
 * @param {(path: string) => Promise<void>} [create] Makes a private file on Windows, where Node.js ignores the mode.
 * @returns {Promise<void>}
 */
async function writePrivate(path, witness, create) {
  if (process.platform !== "win32" || create) await restrict(path);
  if (process.platform === "win32") await create?.(path);
  await fs.writeFile(path, witness, { mode: OWNER_ONLY });
}

module.exports = { OTHERS, restrict, writePrivate };
