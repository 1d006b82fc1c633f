// How calls wait for their turn, report progress, and are aborted.
"use strict";

const { withCode } = require("./errors.js");

/**
 * @typedef {object} Call
 * @property {AbortSignal} signal
 * @property {(stage: import("./index").Progress["stage"], done: number, total: number) => void} report
 */

/**
 * Runs `work`, and calls `listener` if the signal is aborted meanwhile.
 *
 * @template T
 * @param {AbortSignal | undefined} signal
 * @param {(reason: unknown) => void} listener
 * @param {() => Promise<T>} work
 * @returns {Promise<T>}
 */
async function listening(signal, listener, work) {
  const notify = () => listener(signal?.reason);
  if (signal?.aborted) notify();
  signal?.addEventListener("abort", notify);
  try {
    return await work();
  } finally {
    signal?.removeEventListener("abort", notify);
  }
}

/**
 * An abort rejects the result at once, even if `work` goes on.
 *
 * @template T
 * @param {any[]} options
 * @param {(call: Call) => Promise<T>} work
 * @returns {Promise<T>}
 */
function watched(options, work) {
  const given = options.find((it) => typeof it?.signal?.addEventListener === "function")?.signal;
  let observer = options.find((it) => typeof it?.onProgress === "function");
  const own = new AbortController();
  return new Promise((resolve, reject) => {
    /** @type {(reason: unknown) => void} */
    const abort = (reason) => {
      observer = undefined;
      own.abort(reason);
      reject(own.signal.reason);
    };
    /** @type {Call["report"]} */
    const report = (stage, done, total) => {
      try {
        observer?.onProgress({ stage, done, total });
      } catch (error) {
        abort(error);
      }
    };
    const result = listening(given, abort, () => work({ signal: own.signal, report }));
    result.finally(() => (observer = undefined)).then(resolve, reject);
  });
}

/**
 * The signals of older test runners lack `throwIfAborted`.
 *
 * @param {AbortSignal} signal
 * @returns {void}
 */
function checkAbort(signal) {
  if (signal.aborted) throw signal.reason;
}

/**
 * A call that waits here has neither a thread nor a copy of its files.
 *
 * @param {() => number} width How many calls run at once.
 * @param {() => unknown} afterEach The result waits for it, and the next call does not.
 * @returns {<T>(options: unknown[], work: (call: Call) => Promise<T>) => Promise<T>}
 */
function queue(width, afterEach) {
  /** @type {((value?: unknown) => void)[]} */
  const waiting = [];
  let running = 0;
  return (options, work) => watched(options, async (call) => {
    if (running < width()) running += 1;
    else await new Promise((resolve) => waiting.push(resolve));
    try {
      checkAbort(call.signal);
      return await work(call);
    } catch (error) {
      throw call.signal.aborted ? error : withCode(error);
    } finally {
      const next = waiting.shift();
      if (next) next();
      else running -= 1;
      await afterEach();
    }
  });
}

module.exports = { checkAbort, listening, queue };
