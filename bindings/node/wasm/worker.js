// The script of each worker. Its first message brings the module, and all others are requests.
"use strict";

const { buffersOf } = require("./bytes.js");
const { instantiate } = require("./instance.js");

/**
 * A browser sends no event if it kills a worker, but it does release the worker's locks.
 *
 * @returns {Promise<string | null>} The name of a lock that this worker holds for its life.
 */
function holdLock() {
  return new Promise((resolve, reject) => {
    const name = `zkpnet-${crypto.randomUUID()}`;
    navigator.locks.request(name, () => new Promise(() => resolve(name))).catch(reject);
  }).catch(() => null);
}

self.onmessage = async ({ data: module }) => {
  const [respond, lock] = await Promise.all([instantiate(module, crypto), holdLock()]);
  self.onmessage = ({ data: request }) => {
    const response = respond(request);
    self.postMessage(response, { transfer: buffersOf(response.results) });
  };
  self.postMessage(lock);
};

self.onmessageerror = () => {
  throw new Error("it could not receive a message");
};
