// Adds a circuit: uploads its files in pieces, and waits while the service checks them.

import { ApiError, ZkpnetError } from "./errors.js";
import { openFile, sha256 } from "./files.js";

const KINDS = ["wasm", "zkey", "r1cs", "sym", "ptau"];
/** The service is asked about the size of a larger file, before that is read in vain. */
const ASKED_BYTES_MIN = 64 << 20;
/** How many pieces of one file may be sent without progress. */
const SETBACKS_MAX = 3;
/** How long the service may take to check a circuit. */
const CHECK_MS_MAX = 3_600_000;

/**
 * The connections of a client.
 *
 * @typedef {object} Service
 * @property {(method: string, path: string, body?: object, headers?: object) => Promise<any>} call
 *   Sends a request, and repeats it for some seconds if there is no response.
 * @property {(milliseconds: number) => Promise<void>} pause
 */

/**
 * @param {Service} service
 * @param {string} name
 * @param {import("./index.js").CircuitFiles} files
 * @param {import("./index.js").AddOptions} options
 * @returns {Promise<import("./index.js").Circuit>}
 */
export async function addCircuit(service, name, files, options) {
  const { replace, allowTestKey, allowBn254Parts, devKey, checkInputs, keepInputs } = options;
  const unknown = Object.keys(files).find((kind) => !KINDS.includes(kind));
  if (unknown) throw new TypeError(`${unknown}: the kinds of files are ${KINDS.join(", ")}`);
  const isChoice = (checkInputs || keepInputs !== undefined) && Object.keys(files).length === 0;
  if (!files.zkey && !files.r1cs && !isChoice) {
    throw new TypeError("a circuit needs `zkey` or `r1cs`");
  }
  // A wrong path is reported before gigabytes are sent.
  const opened = new Map();
  for (const [kind, source] of Object.entries(files)) {
    if (source !== undefined) opened.set(kind, await openFile(kind, source));
  }
  for (const [kind, { size }] of opened) {
    const path = `uploads/${"0".repeat(64)}?bytes=${size}&kind=${kind}`;
    if (size > ASKED_BYTES_MIN) await service.call("GET", path);
  }
  // A server that is not upgraded yet refuses `dev_key`, even if it is false.
  /** @type {Record<string, unknown>} */
  const body = { name, replace: replace || undefined, allow_test_key: allowTestKey || undefined };
  body.allow_bn254_parts = allowBn254Parts || undefined;
  body.dev_key = devKey || undefined;
  body.check_inputs = checkInputs;
  body.keep_inputs = keepInputs;
  for (const [kind, file] of opened) body[kind] = await upload(service, kind, file);
  const added = await checked(service, body);
  delete added.success;
  delete added.request_id;
  return added;
}

/**
 * Sends the part of a file that the service lacks.
 *
 * @param {Service} service
 * @param {string} kind
 * @param {import("./files.js").Pieces} file
 * @returns {Promise<string>} The file's digest.
 */
async function upload({ call }, kind, file) {
  if (file.size === 0) throw new TypeError(`${kind}: the file is empty`);
  const digest = await sha256(file);
  const path = `uploads/${digest}`;
  /** @type {{ received: number, complete: boolean }} */
  let state = await call("GET", path);
  // If the service has all bytes but has not stored them safely, the last is sent again.
  const next = () => Math.min(state.received, file.size - 1);
  for (let setbacks = 0; !state.complete; ) {
    const first = next();
    const piece = await file.read(first);
    const headers = {
      "Content-Type": "application/octet-stream",
      "Content-Range": `bytes ${first}-${first + piece.length - 1}/${file.size}`,
    };
    let refusal;
    try {
      state = await call("PUT", path, piece, headers);
    } catch (error) {
      // After a lost response or a new leader, the service expects another piece.
      if (!(error instanceof ApiError) || error.field !== "digest") throw error;
      refusal = error;
      state = await call("GET", path);
    }
    if (!state.complete && next() <= first && ++setbacks > SETBACKS_MAX) {
      throw refusal ?? new ZkpnetError(`${kind}: the upload makes no progress`);
    }
  }
  return digest;
}

/**
 * Repeats the request while the service checks the files.
 *
 * @param {Service} service
 * @param {object} body
 * @returns {Promise<any>}
 */
async function checked({ call, pause }, body) {
  const deadline = Date.now() + CHECK_MS_MAX;
  for (;;) {
    try {
      return await call("POST", "circuits", body);
    } catch (error) {
      const isBusy = error instanceof ApiError && [408, 502, 503, 504].includes(error.status);
      if (!isBusy || error.code === "storage_low" || Date.now() > deadline) throw error;
    }
    await pause(1000);
  }
}
