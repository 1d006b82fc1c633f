// WebAssembly in Node.js, where no addon loads.
"use strict";

const { Buffer } = require("node:buffer");
const { webcrypto } = require("node:crypto");
const fs = require("node:fs/promises");
const os = require("node:os");
const { Worker } = require("node:worker_threads");
const { gunzipSync } = require("node:zlib");
const { partsOf, pathOf } = require("../forms.js");
const { writePrivate } = require("../private.js");
const { wasmBackend } = require("./backend.js");
const { inMemory, seekable } = require("./sources.js");

/** @type {import("./team.js").Host["sourceOf"]} */
const sourceOf = (kind, given) => {
  const path = pathOf(given);
  if (path === undefined) return inMemory(kind, partsOf(kind, given));
  return {
    kind,
    async open(_, report) {
      // Opening a pipe would wait.
      if (!(await fs.stat(path)).isFile()) throw new Error(`${kind}: not a regular file: ${path}`);
      const file = await fs.open(path);
      const reader = seekable((await file.stat()).size, async (start, end) => {
        const bytes = new Uint8Array(end - start);
        for (let done = 0; done < bytes.length;) {
          const { bytesRead } = await file.read(bytes, done, bytes.length - done, start + done);
          if (bytesRead === 0) throw new Error(`${kind}: has changed while it was read: ${path}`);
          done += bytesRead;
        }
        return bytes;
      }, report);
      return { ...reader, close: () => file.close() };
    },
  };
};

/**
 * @param {Error} reason Why no addon has loaded.
 * @returns {import("../api.js").Backend}
 */
function fallback(reason) {
  let packed;
  try {
    packed = require("../dist/module.js");
  } catch {
    // A checkout has it only after scripts/wasm.sh.
    throw reason;
  }
  // Node.js reports the end of a worker, which so needs no lock from `navigator`.
  const script = `((self, crypto, navigator) => {${packed.worker}})(
    require("node:worker_threads").parentPort, require("node:crypto").webcrypto)`;
  const backend = wasmBackend({
    packed,
    unpack: (base64) => Promise.resolve(gunzipSync(Buffer.from(base64, "base64"))),
    cores: os.availableParallelism?.() ?? os.cpus().length,
    crypto: webcrypto,
    testKeyRemedy: "ZKPNET_ALLOW_TEST_KEY=1",
    sourceOf,
    startWorker(died, receive) {
      // The program's own loaders and preloaded modules have no business in there.
      const worker = new Worker(script, { eval: true, execArgv: [], env: {} });
      worker.on("message", receive);
      for (const event of ["error", "messageerror"]) worker.on(event, (error) => died(String(error)));
      worker.on("exit", (code) => died(`its exit code is ${code}`));
      worker.unref();
      return worker;
    },
  });
  return {
    ...backend,
    describe: async () => ({ ...await backend.describe(), reason: reason.message }),
    write: writePrivate,
  };
}

module.exports = { fallback };
