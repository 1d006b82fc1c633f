// The package beside ffjavascript, which caches its curves in globals. Each case is a process that must exit by itself.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import test from "node:test";

// Outside of this folder, so that a case finds only the packages that it installs.
const root = fs.mkdtempSync(path.join(os.tmpdir(), "zkpnet-curves-"));
process.on("exit", () => fs.rmSync(root, { recursive: true }));
fs.cpSync("node_modules/snarkjs", `${root}/node_modules/snarkjs`, { recursive: true, dereference: true });
const command = process.env.PATH.split(path.delimiter).map((folder) => path.join(folder, "snarkjs")).find(fs.existsSync);

// It stands for ffjavascript. A timer keeps the process alive, as threads do.
function standIn() {
  const { version } = require("../package.json");
  require("web-worker");
  for (const [name, exported] of [["bn128", "buildBn128"], ["bls12381", "buildBls12381"]]) {
    const variable = `curve_${name}`;
    globalThis[variable] = null;
    exports[exported] = async (single) => {
      if (!single && globalThis[variable]) return globalThis[variable];
      const kind = single ? "single" : "threads";
      builds.push(kind);
      await globalThis.onBuild?.(single);
      const curve = { name, version, G1: {}, tm: { concurrency: 1, queueAction: () => kind }, terminate() {} };
      if (single) return curve;
      const timer = setInterval(() => {}, 1000);
      curve.terminate = () => {
        clearInterval(timer);
        curve.tm.queueAction = () => "ended";
        globalThis[variable] = null;
      };
      return globalThis[variable] = curve;
    };
  }
}

// The files of ffjavascript, at the top or as the dependency of a package that passes it on.
function copy(version, owner, code = `(${standIn})()`) {
  const folder = owner ? `${owner}/node_modules` : ".";
  return {
    [`${folder}/ffjavascript/package.json`]: JSON.stringify({ name: "ffjavascript", version, main: "build/main.cjs" }),
    [`${folder}/ffjavascript/build/main.cjs`]: code,
    [`${folder}/web-worker/index.js`]: "globalThis.hasWebWorker = true;",
    ...owner && {
      [`${owner}/package.json`]: JSON.stringify({ name: "snarkjs", version: "0.7.6", main: "build/main.cjs" }),
      [`${owner}/build/main.cjs`]: 'module.exports = require("ffjavascript");',
    },
  };
}

function run(packages, program, ...words) {
  const folder = fs.mkdtempSync(`${root}/case-`);
  for (const [name, text] of Object.entries(packages)) {
    const file = path.join(folder, "node_modules", name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
  }
  fs.writeFileSync(`${folder}/main.cjs`, `
    const assert = require("node:assert/strict");
    globalThis.builds = [];
    const file = (name, curve = "bn128") => curve + "/age_check/" + name;
    const json = (name, curve) => JSON.parse(require("node:fs").readFileSync(file(name, curve)));
    const prove = (curve) => require("snarkjs").groth16.prove(file("circuit.zkey", curve), file("circuit.wtns", curve));
    const getCurve = (name = "bn128", options) => require("snarkjs").curves.getCurveFromName(name, options);
    (${program})(...process.argv.slice(2)).then(() => process.stdout.write("done"));`);
  const options = { encoding: "utf8", timeout: 300_000, env: { ...process.env, NODE_PATH: "" } };
  assert.match(execFileSync(process.execPath, [`${folder}/main.cjs`, ...words], options), /done$/);
}

test("terminate exists from the import on, and does not load ffjavascript", () => run(copy("0.3.1"), async () => {
  require("snarkjs");
  await curve_bls12381.terminate();
  await prove();
  await curve_bn128.terminate();
  assert.equal(globalThis.hasWebWorker, undefined);
}));

for (const [state, packages] of Object.entries({
  absent: {},
  broken: copy("0.3.1", "", "throw new Error();"),
  "out of memory": copy("0.3.1", "", "exports.buildBn128 = (single) => Promise.reject(new RangeError());"),
  "too old": copy("0.2.9"),
})) {
  test(`an empty variable stays empty if ffjavascript is ${state}, and Boolean is unchanged`, () => run(packages, async () => {
    globalThis.curve_bn128 = null;
    const { wtns } = require("snarkjs");
    assert.equal(curve_bn128, null);
    globalThis.curve_bn128 = undefined;
    await wtns.calculate(json("input.json"), file("own.wasm"), { type: "mem" });
    await (await getCurve()).terminate();
    assert.deepEqual([curve_bn128, false.terminate, builds], [undefined, undefined, []]);
  }));
}

test("without ffjavascript, a curve has its numbers, and names the remedy for the rest", () => run({}, async () => {
  const { curves } = require("snarkjs");
  for (const [spelling, name] of [["alt_bn128", "bn128"], ["BN254", "bn128"], ["BLS12-381", "bls12381"]]) {
    const curve = await getCurve(spelling);
    const key = require("node:fs").readFileSync(file("circuit.zkey", name)).reverse().toString("hex");
    assert.ok(key.includes(`${curve.r.toString(16)}000000${curve.Fr.n8.toString(16)}${curve.q.toString(16)}000000${curve.F1.n8.toString(16)}`));
    assert.equal((await curves.getCurveFromQ(curve.q)).name, name);
    assert.equal((await curves.getCurveFromR(String(curve.r))).name, name);
    for (const use of [() => curve.G1, () => curve.Fr.add]) assert.throws(use, { code: "ZKPNET_UNSUPPORTED", message: /npm install/ });
  }
  await assert.rejects(getCurve("pallas"), { code: "ZKPNET_INVALID_ARGUMENT", message: "Curve not supported: pallas" });
}));

test("calls fill an empty variable with a real curve, built once and without threads", () => run(copy("0.3.1"), async () => {
  const { buildBn128 } = require("ffjavascript");
  for (const empty of [null, undefined]) {
    globalThis.curve_bn128 = empty;
    await Promise.all([prove(), prove()]);
    for (const curve of [curve_bn128, await buildBn128(), await getCurve()]) {
      assert.ok(curve.G1);
      await curve.terminate();
    }
  }
  assert.deepEqual(builds, ["single"]);
}));

test("proofs and keys of BLS12-381 fill that curve's variable", () => run(copy("0.3.1"), async () => {
  const { groth16, zKey } = require("snarkjs");
  for (const call of [
    prove,
    (curve) => groth16.verify(...["verification_key.json", "public.json", "proof.json"].map((name) => json(name, curve))),
    (curve) => zKey.exportVerificationKey(file("circuit.zkey", curve)),
  ]) {
    globalThis.curve_bls12381 = null;
    await call("bls12381");
    assert.deepEqual([curve_bls12381.name, curve_bn128.name], ["bls12381", "bn128"]);
  }
}));

test("work starts the threads once, and again after either way of ending them", () => run(copy("0.3.1"), async () => {
  const curve = await getCurve();
  assert.equal(curve_bls12381, null, "ffjavascript would take a stub for its curve");
  assert.equal(curve.tm.concurrency, Math.min(require("node:os").cpus().length || 2, 64));
  for (const isGlobal of [true, false, true]) {
    builds.length = 0;
    assert.deepEqual(await Promise.all([curve.tm.queueAction(), curve.tm.queueAction()]), ["threads", "threads"]);
    assert.deepEqual(builds, ["threads"]);
    (isGlobal ? curve_bn128 : curve).terminate();
  }
  assert.equal(await (await getCurve("bn128", { singleThread: true })).tm.queueAction(), "single");
}));

test("a failed start is tried again, and threads can be ended while they start", () => run(copy("0.3.1"), async () => {
  const curve = await getCurve();
  globalThis.onBuild = () => Promise.reject(new Error("no threads"));
  await assert.rejects(curve.tm.queueAction(), /no threads/);
  delete globalThis.onBuild;
  await Promise.all([curve.tm.queueAction(), curve_bn128.terminate()]);
}));

test("a curve that another library finishes during our build stays", () => run(copy("0.3.1"), async () => {
  const { buildBn128 } = require("ffjavascript");
  let theirs;
  globalThis.onBuild = async (single) => single && (theirs = await buildBn128());
  await prove();
  assert.equal(curve_bn128, theirs);
  theirs.terminate();
}));

test("our curve uses and ends the threads of a later copy", () => run({ ...copy("0.3.1"), ...copy("0.3.0", "later") }, async () => {
  const curve = await getCurve();
  await require("later").buildBn128();
  assert.equal(await curve.tm.queueAction(), "threads");
  assert.deepEqual(builds, ["single", "threads"]);
  await curve.terminate();
}));

test("the newest copy builds the curve, even a nested one", () => run({ ...copy("0.2.35"), ...copy("0.2.60", "nested") }, async () => {
  require("ffjavascript");
  require("nested");
  assert.equal((await getCurve()).version, "0.2.60");
}));

test("loading the original's copy keeps running curves", () => run({ ...copy("0.2.60"), ...copy("0.3.1", "snarkjs-original") }, async () => {
  const running = await require("ffjavascript").buildBls12381();
  await prove();
  assert.equal(curve_bn128.version, "0.3.1");
  assert.equal(curve_bls12381, running);
  running.terminate();
}));

test("a worker gets a real curve only if it has loaded ffjavascript itself", () => run(copy("0.3.1"), async () => {
  const { Worker, isMainThread, workerData: loads } = require("node:worker_threads");
  if (isMainThread) {
    for (const workerData of [false, true]) await require("node:events").once(new Worker(__filename, { workerData }), "exit");
    return;
  }
  if (loads) require("ffjavascript");
  assert.deepEqual(["G1" in await getCurve(), "hasWebWorker" in globalThis], [loads, loads]);
}));

test("a real snarkjs proves on our curve with all its threads", { skip: !command && "needs snarkjs on the PATH" }, () => run({}, async (folder) => {
  let workers = 0;
  const real = require(folder);
  const ours = await prove();
  process.on("worker", () => workers++);
  const curve = await real.curves.getCurveFromName("bn128");
  assert.deepEqual([curve === await getCurve(), workers], [true, 0]);
  const theirs = await real.groth16.prove(file("circuit.zkey"), file("circuit.wtns"));
  assert.equal(workers, curve.tm.concurrency);
  for (const { publicSignals, proof } of [ours, theirs]) assert.ok(await real.groth16.verify(json("verification_key.json"), publicSignals, proof));
  await curve_bn128.terminate();
}, path.resolve(fs.realpathSync(command), "../..")));

test("with ZKPNET_LAZY_CURVE, only a user of the curve waits for it", () => run(copy("0.3.1"), async () => {
  process.env.ZKPNET_LAZY_CURVE = "1";
  const { buildBn128 } = require("ffjavascript");
  await prove();
  await curve_bn128.terminate();
  assert.deepEqual(builds, []);
  const curve = await buildBn128();
  assert.deepEqual([curve.G1, curve === curve_bn128, curve === await getCurve(), builds], [{}, true, true, ["single"]]);
}));
