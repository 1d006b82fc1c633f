// Leads a key's workers through a proof. crates/groth16-core/src/shard.rs explains the steps.
"use strict";

const { reducesInputs } = require("../settings.js");
const { concat, discard } = require("./bytes.js");
const { readWhole } = require("./sources.js");
const { LEAD } = require("./team.js");

/**
 * @typedef {import("../calls.js").Call} Call
 * @typedef {import("./key.js").Key} Key
 * @typedef {import("./sources.js").Source} Source
 */

/**
 * @param {import("./team.js").Team} team
 * @param {Source} wasm
 * @param {Promise<unknown>} [turn] The lead compiles only after this.
 * @returns {Promise<void>}
 */
async function loadGenerator(team, wasm, turn) {
  if (wasm.url !== undefined && wasm.url === team.generator) return;
  team.generator = undefined;
  const values = [await readWhole(wasm, team.life.signal)];
  await turn;
  await team.run(LEAD, "load_generator", { values });
  team.generator = wasm.url;
}

/**
 * Gives the lead its generator and its witness, while the key loads.
 *
 * @param {Key} key
 * @param {{ wasm?: Source, inputs?: string, wtns?: Source }} given
 * @param {Call} call
 * @returns {Promise<void>}
 */
async function prepare(key, { wasm, inputs, wtns }, call) {
  const { team } = key;
  const witness = async () => {
    if (wasm) {
      await loadGenerator(team, wasm, key.begun);
      await team.run(LEAD, "check_generator").catch(key.suspect);
    }
    if (inputs !== undefined) await team.run(LEAD, "compute_witness", { numbers: [reducesInputs()], values: [inputs] });
    if (wtns) {
      const [bytes] = await Promise.all([readWhole(wtns, team.life.signal), key.begun]);
      await team.run(LEAD, "read_witness", { values: [bytes] });
    }
  };
  key.observer = call;
  call.report("load", ...key.progress);
  try {
    await Promise.all([key.loaded.then(() => inputs && call.report("witness", 0, 1)), witness()]);
  } finally {
    // The call holds its secret inputs, which must not stay with the key.
    key.observer = undefined;
    // A download goes on for the next call. The caller's bytes may change once this one has ended.
    if (key.url === undefined) await key.loaded;
  }
  if (inputs) call.report("witness", 1, 1);
}

/**
 * Proves the lead's witness.
 *
 * @param {Key} key
 * @param {Call} call
 * @returns {Promise<string[]>}
 */
async function prove({ team, holders, suspect }, call) {
  const shares = holders.length;
  let done = 0;
  const report = () => call.report("prove", done++, 2 * shares + 6);
  /** @type {typeof team.run} */
  const step = async (...request) => {
    const results = await team.run(...request);
    report();
    return results;
  };
  /** @type {(name: string, lists: Uint8Array[][]) => Promise<Uint8Array[][]>} */
  const multiply = (name, lists) =>
    Promise.all(holders.map((worker, n) => step(worker, name, { values: lists.map((list) => list[n]) })));
  /** @type {(values: Uint8Array, n: number) => Promise<Uint8Array[]>} */
  const extend = (values, n) => step([LEAD, ...holders][n] ?? LEAD, "extend", { values: [values], shares });

  report();
  const ofWires = step(LEAD, "witness_values", { shares }).then((witness) => multiply("multiply_wires", [witness]));
  // Any earlier, the test of the kernel would delay the first witness.
  const extensions = team.chooseKernel(LEAD).then(() => step(LEAD, "evaluate")).then((rows) => Promise.all(rows.map(extend)));
  const sums = (await Promise.all([ofWires, extensions.then((it) => multiply("multiply_quotient", it))])).flat(2);
  const values = [concat(sums)];
  sums.forEach(discard);
  return await step(LEAD, "assemble", { values, wantsText: true }).catch(suspect);
}

module.exports = { loadGenerator, prepare, prove };
