// Waits for a file that is still being written.
//
// Semaphore's downloader returns before its writes end. snarkjs hides that, because it opens the key late.
"use strict";

const fs = require("node:fs/promises");
const { checkAbort } = require("./calls.js");
const { pathOf } = require("./forms.js");
const { pause } = require("./waits.js");

/** @typedef {import("./api.js").Backend} Backend */

/** A file that is this young may be incomplete. */
const RECENT_MILLISECONDS = 2000;
/** A file counts as complete after one such pause without a change. */
const PAUSE_MILLISECONDS = 250;
const PAUSES_MAX = 20;

/**
 * Repeats a call once if it has refused a file that has just changed.
 *
 * @template T
 * @param {unknown[]} files
 * @param {import("./calls.js").Call} call
 * @param {() => Promise<T>} work
 * @returns {Promise<T>}
 */
async function retrying(files, call, work) {
  try {
    return await work();
  } catch (/** @type {any} */ error) {
    if (error?.code !== "ZKPNET_INVALID_FILE") throw error;
    const paths = files.flatMap((file) => pathOf(file) ?? []);
    const look = () => Promise.all(paths.map((path) => fs.stat(path))).catch(() => Promise.reject(error));
    /** @type {(found: { size: number, mtimeMs: number }[]) => string} */
    const stampOf = (found) => found.map(({ size, mtimeMs }) => `${size} ${mtimeMs}`).join();
    let found = await look();
    if (!found.some(({ mtimeMs }) => Math.abs(Date.now() - mtimeMs) < RECENT_MILLISECONDS)) throw error;
    for (let pauses = 0, before = ""; pauses < PAUSES_MAX && stampOf(found) !== before; pauses++) {
      before = stampOf(found);
      await pause(PAUSE_MILLISECONDS);
      checkAbort(call.signal);
      found = await look();
    }
    return await work();
  }
}

/**
 * @param {Backend} backend
 * @returns {Backend}
 */
function retryChangingFiles(backend) {
  return {
    ...backend,
    load: (files, call) => retrying(Object.values(files), call, () => backend.load(files, call)),
    prove: (files, job, call) => retrying(Object.values(files), call, () => backend.prove(files, job, call)),
    calculate: (wasm, inputs, call) => retrying([wasm], call, () => backend.calculate(wasm, inputs, call)),
    verificationKey: (zkey, call) => retrying([zkey], call, () => backend.verificationKey(zkey, call)),
  };
}

module.exports = { retryChangingFiles };
