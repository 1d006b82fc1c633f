// One instance of our module, in a worker or on the calling thread. bindings/wasm/src has its exports.
"use strict";

const { discard } = require("./bytes.js");
const { generatorImports } = require("./generator.js");
const { deal } = require("./shares.js");

/**
 * @typedef {object} Request
 * @property {string} name An export.
 * @property {(number | boolean)[]} [numbers] Its parameters.
 * @property {(Uint8Array | string)[]} [values] Its further arguments. The call uses up their buffers.
 * @property {boolean} [wantsText]
 * @property {number} [shares] The result is a list of scalars, to be dealt out into so many.
 *
 * @typedef {object} Response
 * @property {any[]} results
 * @property {string[]} log
 * @property {string[]} reduced The names of inputs.
 * @property {string} [error]
 * @property {any} [code]
 * @property {boolean} [isFatal] The call has ended midway, so the instance must not be used again.
 */

const [RESULT, LOG, CODE, PANIC, REDUCED] = [0, 1, 3, 4, 5];
const OUT_OF_MEMORY = "out of memory: this device has too little of it left for the circuit, or too many circuits are loaded";

/**
 * @param {any} error
 * @returns {string}
 */
function explain(error) {
  // Firefox throws a string.
  const isMemory = /out of memory|allocat/i.test(error?.message ?? error);
  return isMemory ? OUT_OF_MEMORY : `the prover has crashed: ${error}`;
}

/**
 * @param {WebAssembly.Module} module
 * @param {Crypto} crypto
 * @returns {Promise<(request: Request) => Response>} A failure to start is the response to each request.
 */
async function instantiate(module, crypto) {
  /** @type {any} */
  let exports;
  /** @type {{ request: Request, values: Uint8Array[], response: Response }} */
  let call;
  /** @type {string | undefined} */
  let failure;
  /** @type {(address: number, length: number) => Uint8Array} */
  const view = (address, length) => new Uint8Array(exports.memory.buffer, address >>> 0, length >>> 0);
  /** @type {Record<string, (...numbers: number[]) => unknown>} */
  const host = {
    argument_len: () => call.values[0].length,
    take_argument(address, length) {
      view(address, length).set(call.values[0]);
      call.values.splice(0, 1).forEach(discard);
    },
    output(channel, address, length) {
      const [{ request: { shares, wantsText }, response }, bytes] = [call, view(address, length)];
      const text = () => new TextDecoder().decode(bytes);
      if (channel === RESULT && shares) response.results.push(...deal(bytes, 32, shares));
      else if (channel === RESULT) response.results.push(wantsText ? text() : bytes.slice());
      else if (channel === LOG) response.log.push(text());
      else if (channel === PANIC) throw new Error(`a panic at ${text()}`);
      else if (channel === REDUCED) response.reduced.push(text());
      else response[channel === CODE ? "code" : "error"] = text();
    },
    fill_random: (address, length) => crypto.getRandomValues(view(address, length)),
    out_of_memory() {
      throw new Error(OUT_OF_MEMORY);
    },
  };
  try {
    ({ exports } = await WebAssembly.instantiate(module, { host, generator: generatorImports(() => exports) }));
    exports.start();
  } catch (error) {
    failure = explain(error);
  }
  return (request) => {
    try {
      const values = (request.values ?? []).map((it) => (typeof it === "string" ? new TextEncoder().encode(it) : it));
      // The texts can be secret, and must not stay here.
      call = { request: { ...request, values }, values, response: { results: [], log: [], reduced: [] } };
      if (!failure) {
        exports[request.name](...request.numbers ?? []);
        exports.wipe_stack();
        return call.response;
      }
    } catch (error) {
      failure = explain(error);
    }
    return { results: [], log: [], reduced: [], error: failure, isFatal: true };
  };
}

module.exports = { instantiate };
