// Deals out a proving key to a team of workers, while it downloads.
"use strict";

const { allowsTestKeys } = require("../settings.js");
const { areEqual, concat, discard } = require("./bytes.js");
const { readOutline } = require("./outline.js");
const { deal, shareLength } = require("./shares.js");
const { LEAD, Team } = require("./team.js");

/**
 * @typedef {import("./outline.js").Section} Section
 * @typedef {import("./sources.js").Source} Source
 * @typedef {[count: number, pointBytes: number, missing: number]} List `missing` points at the front are not in the file.
 */

const [PROTOCOL, HEADER, COEFFICIENTS, A, B2, L, H] = [1, 2, 4, 5, 7, 8, 9];
const ENTRY_BYTES = 44;
/** A smaller share does not pay for its worker. */
const ROWS_PER_SHARE = 512;
/** The items that are read at once, and how many such batches may wait for the workers. */
const [BATCH, BATCHES_MAX] = [1 << 14, 16];
/** Chromium gives a page 125 WebAssembly memories. Each key takes two more, for its lead and its generator. */
const HOLDERS_MAX = 80;

/** The workers that hold points, of all keys. */
let allHolders = 0;

class Key {
  /**
   * Starts to load. A failure ends the team.
   *
   * @param {import("./team.js").Host} host
   * @param {Source} source
   */
  constructor(host, source) {
    this.team = new Team(host);
    this.url = source.url;
    this.allowsTestKeys = allowsTestKeys();
    /** It contains the verifying key, which checks each proof. So it identifies the key. */
    this.outline = new Uint8Array();
    /** @type {[done: number, total: number]} In bytes. */
    this.progress = [0, 0];
    /** @type {import("../calls.js").Call | undefined} Gets the progress. */
    this.observer = undefined;
    /** @type {number[]} The workers that have points. */
    this.holders = [];
    /** @type {Map<number, List | null>} The lists that are yet to be read, by their sections. */
    this.wanted = new Map();
    /** @type {Promise<unknown>[]} */
    this.batches = [];
    this.isSuspect = false;
    /** @type {(error: unknown) => never} For errors whose cause may be a stale or damaged file. */
    this.suspect = (error) => {
      this.isSuspect = true;
      throw error;
    };
    /** @type {(value?: unknown) => void} */
    let onHeader = () => {};
    const header = new Promise((resolve) => (onHeader = resolve));
    this.loaded = this.load(source, onHeader);
    /** The lead has got the header and can compute a witness, or the team has ended. */
    this.begun = Promise.race([header, this.loaded.catch((error) => this.team.end(error))]);
  }

  /**
   * @param {number} done
   * @param {number} total
   * @returns {void}
   */
  report(done, total) {
    this.progress = [done, total];
    this.observer?.report("load", done, total);
  }

  /**
   * @param {Source} source
   * @param {() => void} onHeader
   * @returns {Promise<void>}
   */
  async load(source, onHeader) {
    const awaited = new Set([PROTOCOL, HEADER]);
    let isHeaderLate = false;
    await this.queue(this.team.thread(LEAD));
    const walk = async () =>
      readOutline(await source.open(this.team.life.signal, (done, total) => this.report(done, total)), async (section) => {
        if (awaited.size === 0) return this.readList(section);
        if (!awaited.delete(section.number)) isHeaderLate = true;
        if (awaited.size === 0) await this.readHeader(section.outline()).then(onHeader);
      });
    const outline = await walk();
    // The format allows lists before the header, although no known program writes them there.
    if (isHeaderLate && !areEqual(outline, await walk())) throw new Error("zkey: has changed while it was read");
    const finished = this.team.run(LEAD, "finish_key", { numbers: [this.allowsTestKeys], values: [outline.slice()] });
    await Promise.all([...this.batches.splice(0), finished]);
    this.outline = outline;
    this.report(this.progress[0], this.progress[0]);
  }

  /**
   * @param {Uint8Array} outline
   * @returns {Promise<void>}
   */
  async readHeader(outline) {
    /** @type {(worker: number) => Promise<string[]>} */
    const read = (worker) => this.team.run(worker, "read_header", { values: [outline.slice()], wantsText: true });
    const [wires, signals, domain, g1] = JSON.parse((await read(LEAD))[0]);
    this.wanted.set(COEFFICIENTS, null).set(A, [wires, g1, 0]).set(B2, [wires, 2 * g1, 0]);
    this.wanted.set(L, [wires, g1, signals + 1]).set(H, [domain, g1, 0]);
    // A key takes at most half of what is left, so that later keys get workers too.
    const length = Math.min(this.team.width, domain / ROWS_PER_SHARE, (HOLDERS_MAX - allHolders) >> 1);
    // The lead has work of its own while the others multiply the witness.
    this.holders = length < 2 ? [LEAD] : Array.from({ length }, (_, number) => LEAD + 1 + number);
    if (length >= 2 && !this.team.hasEnded) {
      allHolders += length;
      this.team.stops.push(() => (allHolders -= length));
    }
    await this.queue(Promise.all(this.holders.flatMap((worker) => [read(worker), this.team.chooseKernel(worker)])));
  }

  /**
   * A list that is cut or has a wrong length stays unfinished, and the outline's check names it.
   *
   * @param {Section} section
   * @returns {Promise<void>}
   */
  async readList({ number, left, reader }) {
    const list = this.wanted.get(number);
    const [count, itemBytes, missing] = list ?? [Math.floor(left / ENTRY_BYTES), ENTRY_BYTES, 0];
    if (!this.wanted.delete(number) || left !== (count - missing) * itemBytes) return;
    const workers = list ? this.holders : [LEAD];
    const batch = workers.length * shareLength(BATCH, workers.length);
    // A greater count would overflow in the module, where this one runs out of memory.
    const numbers = [number, Math.min(shareLength(count, workers.length), 2 ** 27)];
    for (let first = 0; first < count; first += batch) {
      const length = Math.min(batch, count - first) * itemBytes;
      const zeros = new Uint8Array(Math.min(length, Math.max(0, missing - first) * itemBytes));
      const bytes = await reader.take(length - zeros.length);
      if (zeros.length + bytes.length < length) return;
      const shares = list ? deal(zeros.length > 0 ? concat([zeros, bytes]) : bytes, itemBytes, workers.length) : [bytes];
      if (list) discard(bytes);
      await this.queue(Promise.all(workers.map((it, n) => this.team.run(it, "read_list", { numbers, values: [shares[n]] }))));
    }
  }

  /**
   * @param {Promise<unknown>} batch
   * @returns {Promise<void>}
   */
  async queue(batch) {
    batch.catch((error) => this.team.end(error));
    if (this.batches.push(batch) > BATCHES_MAX) await this.batches.shift();
  }
}

module.exports = { Key };
