// Workers that start when they are needed, and end together. Only that returns their memory.
"use strict";

const { failure } = require("../errors.js");
const { printNotes } = require("../notes.js");
const { checkAbort, listening } = require("../calls.js");
const { WORKERS_MAX, settings } = require("../settings.js");
const { compileOnce } = require("./compile.js");
const { inWorker, onCallingThread } = require("./threads.js");

/**
 * All that differs between a browser and Node.js.
 *
 * @typedef {{
 *   packed: import("./compile.js").Packed,
 *   unpack(base64: string): Promise<Uint8Array>,
 *   cores: number,
 *   crypto: Crypto,
 *   testKeyRemedy: string,
 *   startWorker(died: (cause: string) => void, receive: (message: any) => void):
 *     Pick<Worker, "postMessage" | "terminate"> & { ref?(): void, unref?(): void },
 *   sourceOf(kind: string, file: unknown): import("./sources.js").Source,
 * }} Host
 */

/** The number of the worker that starts first. It is the calling thread if no worker starts. */
const LEAD = 0;

class Team {
  /** @param {Host} host */
  constructor(host) {
    this.host = host;
    this.life = new AbortController();
    /** @type {Promise<import("./threads.js").Thread>[]} */
    this.threads = [];
    /** @type {((reason: unknown) => void)[]} Node.js would warn of so many listeners of one signal. */
    this.stops = [];
    /** @type {Promise<string[]>[]} */
    this.kernels = [];
    /** How many workers may share a key. The lead's start can lower this and the next. */
    this.width = settings.workers ?? Math.min(host.cores || 1, WORKERS_MAX);
    this.hasRelaxedSimd = settings.relaxedSimd ?? true;
    /** @type {string | undefined} The URL of the lead's witness generator. */
    this.generator = undefined;
  }

  /** @returns {boolean} */
  get hasEnded() {
    return this.life.signal.aborted;
  }

  /**
   * @param {unknown} [reason] What all unfinished requests and downloads fail with.
   * @returns {void}
   */
  end(reason) {
    this.life.abort(reason);
    for (const stop of this.stops.splice(0)) stop(this.life.signal.reason);
    this.threads = [];
  }

  /**
   * Nothing can interrupt WebAssembly, so an abort of the call ends the workers.
   *
   * @template T
   * @param {import("../calls.js").Call} call
   * @param {() => Promise<T>} work
   * @returns {Promise<T>}
   */
  during(call, work) {
    return listening(call.signal, (reason) => this.end(reason), work);
  }

  /**
   * @param {number} worker
   * @returns {Promise<import("./threads.js").Thread>}
   */
  async start(worker) {
    const module = compileOnce(this.host).then((compiled) => {
      this.hasRelaxedSimd &&= compiled.hasRelaxedSimd;
      return compiled.module;
    });
    try {
      if (this.width > 0) return await inWorker(this, module);
    } catch (error) {
      if (worker !== LEAD || this.hasEnded) throw error;
      this.width = 0;
    }
    return onCallingThread(this, module);
  }

  /**
   * @param {number} worker
   * @returns {Promise<import("./threads.js").Thread>}
   */
  thread(worker) {
    checkAbort(this.life.signal);
    return this.threads[worker] ??= this.start(worker).catch((error) => {
      this.end(error);
      throw error;
    });
  }

  /**
   * @param {number} worker
   * @param {string} name
   * @param {Omit<import("./instance.js").Request, "name">} [details]
   * @returns {Promise<any[]>}
   */
  async run(worker, name, details) {
    const thread = await this.thread(worker);
    const { results, log, reduced, error, code = "ZKPNET_FAILED", isFatal } = await thread({ name, ...details });
    printNotes(log, reduced);
    if (error === undefined) return results;
    const remedy = code === "ZKPNET_TEST_KEY" ? `this key is only for tests, which need ${this.host.testKeyRemedy}: ` : "";
    const reason = failure(code, remedy + error);
    if (isFatal) this.end(reason);
    throw reason;
  }

  /**
   * Each worker tests the kernels for itself, once, on the curve of the header that it has read.
   * The lead must have started.
   *
   * @param {number} worker
   * @returns {Promise<"relaxed SIMD" | "integers">}
   */
  async chooseKernel(worker) {
    const [name] = await (this.kernels[worker] ??= this.run(worker, "choose_kernel", { numbers: [this.hasRelaxedSimd], wantsText: true }));
    return name === "relaxed SIMD" ? name : "integers";
  }
}

module.exports = { LEAD, Team };
