// Runs an instance in a worker, or on the calling thread. Both take their requests in order.
"use strict";

const { checkAbort } = require("../calls.js");
const { buffersOf } = require("./bytes.js");
const { instantiate } = require("./instance.js");

/**
 * @typedef {import("./instance.js").Response} Response
 * @typedef {(request: import("./instance.js").Request) => Promise<Response>} Thread
 */

const START_SECONDS = 60;
/** The same as the addon's limit for a witness generator. */
const STEP_SECONDS = 600;
/** How long the calling thread works before it lets the page draw and handle events. */
const TURN_MILLISECONDS = 50;

/**
 * @param {import("./team.js").Team} team It ends the worker. A worker that dies after its start ends the team.
 * @param {Promise<WebAssembly.Module>} module The worker starts while this compiles.
 * @returns {Promise<Thread>}
 */
async function inWorker(team, module) {
  checkAbort(team.life.signal);
  /** @type {{ resolve(value: any): void, reject(reason: unknown): void }[]} */
  const pending = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let hasStarted = false;

  /** @type {(reason: unknown) => void} */
  const end = (reason) => {
    clearTimeout(timer);
    worker.terminate();
    for (const { reject } of pending.splice(0)) reject(reason);
  };
  /** @type {(cause: string) => void} */
  const died = (cause) => {
    if (hasStarted) team.end(new Error(`a worker of the prover has died: ${cause}`));
    else end(new Error(`a worker of the prover did not start: ${cause}`));
  };
  const watch = () => {
    const seconds = hasStarted ? STEP_SECONDS : START_SECONDS;
    clearTimeout(timer);
    // In Node.js, only a busy worker keeps the process alive. A mocked timer would not.
    worker[pending.length > 0 ? "ref" : "unref"]?.();
    if (pending.length > 0) timer = setTimeout(() => died(`it gave no response for ${seconds} seconds`), 1000 * seconds);
  };
  /** @type {() => Promise<any>} */
  const nextMessage = () => new Promise((resolve, reject) => {
    checkAbort(team.life.signal);
    if (pending.push({ resolve, reject }) === 1) watch();
  });
  /** @type {(message: unknown, moved: ArrayBuffer[]) => void} */
  const send = (message, moved) => {
    try {
      worker.postMessage(message, moved);
    } catch (error) {
      died(String(error));
    }
  };

  const worker = team.host.startWorker(died, (message) => {
    pending.shift()?.resolve(message);
    watch();
  });
  team.stops.push(end);
  module.then((it) => send(it, []), end);
  const lock = await nextMessage();
  hasStarted = true;
  if (lock) navigator.locks?.request(lock, () => died("it was ended from outside")).catch(() => {});
  return (request) => {
    send(request, buffersOf(request.values ?? []));
    return nextMessage();
  };
}

/** @type {typeof inWorker} */
const onCallingThread = async (team, module) => {
  const respond = await instantiate(await module, team.host.crypto);
  /** @type {Promise<unknown>} */
  let last = Promise.resolve();
  let turn = 0;
  return (request) => {
    const response = last.then(async () => {
      if (Date.now() - turn > TURN_MILLISECONDS) {
        await new Promise((resolve) => setTimeout(resolve));
        turn = Date.now();
      }
      checkAbort(team.life.signal);
      return respond(request);
    });
    last = response.catch(() => {});
    return response;
  };
};

module.exports = { inWorker, onCallingThread };
