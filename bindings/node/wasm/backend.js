// The backend that proves with WebAssembly, and the keys that it keeps loaded.
"use strict";

const { allowsTestKeys, reducesInputs } = require("../settings.js");
const { areEqual } = require("./bytes.js");
const { Key } = require("./key.js");
const { readOutline } = require("./outline.js");
const { loadGenerator, prepare, prove } = require("./prove.js");
const { inMemory, readWhole } = require("./sources.js");
const { LEAD, Team } = require("./team.js");

/**
 * @typedef {import("../api.js").Backend} Backend
 * @typedef {import("../api.js").Files} Files
 * @typedef {import("../api.js").Job} Job
 * @typedef {import("../calls.js").Call} Call
 * @typedef {import("./team.js").Host} Host
 */

/** Besides the key in use, so many stay loaded, if their files have no more bytes in all. */
const [IDLE_KEYS, IDLE_BYTES] = [3, 2 ** 28];

/**
 * @param {Host} host
 * @param {Job} job
 * @returns {Parameters<typeof prepare>[1]}
 */
function resolve(host, job) {
  return "wtns" in job ? { wtns: host.sourceOf("wtns", job.wtns) } : job;
}

/**
 * @param {Host} host
 * @returns {{ prove: Backend["prove"], release(): void }}
 */
function keyCache(host) {
  /** @type {Key[]} The most recent first, and without the one in use. */
  let idle = [];
  let releases = 0;
  const release = () => {
    for (const key of idle.splice(0)) key.team.end();
    releases += 1;
  };
  /** @type {(zkey: import("./sources.js").Source, call: Call) => Promise<Key>} */
  const take = async (zkey, call) => {
    const outline = zkey.url === undefined && await readOutline(await zkey.open(call.signal));
    const found = idle.find((key) =>
      !key.team.hasEnded && key.allowsTestKeys === allowsTestKeys() &&
      (outline ? areEqual(outline, key.outline) : key.url === zkey.url));
    idle = idle.filter((key) => key !== found && !key.team.hasEnded);
    const bytes = () => idle.reduce((sum, key) => sum + Math.max(...key.progress), 0);
    while (idle.length > IDLE_KEYS || bytes() > IDLE_BYTES) idle.pop()?.team.end();
    return found ?? new Key(host, zkey);
  };
  return {
    release,
    async prove(files, job, call) {
      const given = { wasm: "wasm" in files ? host.sourceOf("wasm", files.wasm) : undefined, ...resolve(host, job) };
      const [before, key] = [releases, await take(host.sourceOf("zkey", files.zkey), call)];
      try {
        return await key.team.during(call, () => prepare(key, given, call).then(() => prove(key, call)));
      } catch (error) {
        // The next call then has all the memory that we can give it.
        if (error instanceof Error && /(of|little) memory/.test(error.message)) release();
        throw error;
      } finally {
        if (key.isSuspect || releases !== before) key.team.end();
        else idle.unshift(key);
      }
    },
  };
}

/**
 * @param {Host} host
 * @param {Files} files
 * @param {Call} call
 * @returns {Promise<import("../api.js").Loaded>}
 */
async function load(host, files, call) {
  const zkey = host.sourceOf("zkey", files.zkey);
  const wasm = inMemory("wasm", [await readWhole(host.sourceOf("wasm", files.wasm), call.signal)]);
  /** @type {(call: Call, outline?: Uint8Array) => Promise<Key>} */
  const start = async (call, outline) => {
    const key = new Key(host, zkey);
    try {
      await key.team.during(call, () => prepare(key, { wasm }, call));
      if (outline && !areEqual(outline, key.outline)) throw new Error("zkey: has changed since the circuit was loaded");
      return key;
    } catch (error) {
      key.team.end(error);
      throw error;
    }
  };
  let [key, isClosed] = [await start(call), false];
  return {
    async prove(job, call) {
      if (isClosed) throw new Error("the circuit is closed");
      // An abort or a crash has ended the workers.
      if (key.team.hasEnded) key = await start(call, key.outline);
      return await key.team.during(call, () => prepare(key, resolve(host, job), call).then(() => prove(key, call)));
    },
    close() {
      isClosed = true;
      return Promise.resolve(key.team.end(new Error("the circuit is closed")));
    },
  };
}

/**
 * A worker for calls without a key. It stays for the next call.
 *
 * @param {Host} host
 * @returns {{ use<T>(work: (team: Team) => Promise<T>): Promise<T>, release(): void }}
 */
function keyless(host) {
  /** @type {Team | undefined} */
  let kept;
  /** @type {Promise<unknown>} */
  let idle = Promise.resolve();
  return {
    use(work) {
      if (!kept || kept.hasEnded) kept = new Team(host);
      const result = work(kept);
      idle = Promise.allSettled([idle, result]).then(() => {});
      return result;
    },
    release() {
      const team = kept;
      kept = undefined;
      idle.then(() => team?.end());
    },
  };
}

/**
 * @param {Host} host
 * @returns {Backend}
 */
function wasmBackend(host) {
  const [keys, calculator, checker] = [keyCache(host), keyless(host), keyless(host)];
  /** @type {(name: string, ...values: (string | Uint8Array)[]) => Promise<string>} */
  const ask = (name, ...values) =>
    checker.use(async (team) => (await team.run(LEAD, name, { numbers: [allowsTestKeys()], values, wantsText: true }))[0]);
  return {
    // A proof uses all cores, and a lead has room for one witness.
    proofsAtOnce: () => 1,
    describe: () => checker.use(async (team) => {
      await team.thread(LEAD);
      return { name: "wasm", kernel: await team.chooseKernel(LEAD), workers: team.width };
    }),
    load: (files, call) => load(host, files, call),
    prove: keys.prove,
    calculate: (wasm, inputs, call) => calculator.use((team) => team.during(call, async () => {
      await loadGenerator(team, host.sourceOf("wasm", wasm));
      await team.run(LEAD, "compute_witness", { numbers: [reducesInputs()], values: [inputs] });
      return (await team.run(LEAD, "take_witness_file"))[0];
    })),
    async witnessValues(wtns, call) {
      const values = [await readWhole(host.sourceOf("wtns", wtns), call.signal)];
      return (await checker.use((team) => team.run(LEAD, "export_witness", { values })))[0];
    },
    verify: (key, signals, proof) => ask("verify", key, signals, proof).then((it) => (it === "valid" ? null : it)),
    async verificationKey(zkey, call) {
      const reader = await host.sourceOf("zkey", zkey).open(call.signal, (done, total) => call.report("load", done, total));
      return ask("verification_key", await readOutline(reader));
    },
    calldata: (proof, signals) => ask("calldata", proof, signals),
    release: () => [keys, calculator, checker].forEach((it) => it.release()),
  };
}

module.exports = { wasmBackend };
