// The package, installed under the name snarkjs. The fixtures' JSON files are those of snarkjs.
// With NODE_OPTIONS=--no-addons, these tests run against WebAssembly.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createRequire } from "node:module";
import test from "node:test";
import { Worker } from "node:worker_threads";
import snarkjs, { configure, curves, engine, groth16, loadCircuit, plonk, wtns, zKey } from "snarkjs";
import { stretched } from "./keys.mjs";

const file = (name, curve = "bn128") => `${curve}/age_check/${name}`;
const json = (name, curve) => JSON.parse(fs.readFileSync(file(name, curve)));
const [input, key, signals] = ["input.json", "verification_key.json", "public.json"].map((name) => json(name));
const [wasm, zkey] = [file("own.wasm"), file("circuit.zkey")];
const PROVE = `require("snarkjs").groth16.fullProve(...${JSON.stringify([input, wasm, zkey])})`;
const isWasm = /--no-addons/.test(process.env.NODE_OPTIONS);
const [ADDON, WASM] = [{ skip: isWasm && "needs the addon" }, { skip: !isWasm && "needs --no-addons" }];
const ADDON_ON_LINUX = process.platform === "linux" ? ADDON : { skip: "needs Linux" };

async function assertValid(proving, curve = "bn128") {
  const { proof, publicSignals } = await proving;
  assert.deepEqual(publicSignals, json("public.json", curve));
  assert.deepEqual(Object.keys(proof), Object.keys(json("proof.json", curve)));
  assert.equal(proof.curve, curve);
  assert.equal(await groth16.verify(json("verification_key.json", curve), publicSignals, proof), true);
}

test("import and require give the same functions", () => {
  assert.equal(createRequire(import.meta.url)("snarkjs").groth16, groth16);
  assert.equal(snarkjs.groth16, groth16);
});

test("engine tells what proves, and why", async () => {
  const { name, reason } = await engine();
  assert.equal(name, isWasm ? "wasm" : "addon", reason);
  if (isWasm) assert.match(reason, /addons is disabled/);
});

test("every form of a file gives the results of snarkjs, on both curves", async () => {
  const forms = [
    (path) => path,
    (path) => ({ type: "file", fileName: path }),
    (path) => new Uint8Array([9, ...fs.readFileSync(path), 9]).subarray(1, -1),
    (path) => ({ type: "mem", data: fs.readFileSync(path) }),
    (path) => ({ type: "bigMem", data: [fs.readFileSync(path).subarray(0, 99), fs.readFileSync(path).subarray(99)] }),
  ];
  for (const curve of ["bn128", "bls12381"]) {
    for (const form of forms) {
      const [wasm, zkey, witness] = ["own.wasm", "circuit.zkey", "circuit.wtns"].map((it) => form(file(it, curve)));
      await assertValid(groth16.fullProve(json("input.json", curve), wasm, zkey, console, {}, {}), curve);
      await assertValid(groth16.prove(zkey, witness), curve);
      assert.deepEqual(await zKey.exportVerificationKey(zkey), json("verification_key.json", curve));
    }
  }
});

test("a witness goes to a private file or to memory", async () => {
  fs.rmSync("made.wtns", { force: true });
  const [small, paged] = [{ type: "mem" }, { type: "bigMem" }];
  for (const output of ["made.wtns", small, paged]) await wtns.calculate(input, wasm, output);
  for (const parts of [[fs.readFileSync("made.wtns")], [small.data], paged.data]) {
    assert.deepEqual(Buffer.concat(parts), fs.readFileSync(file("circuit.wtns")));
  }
  // snarkjs leaves such a file.
  fs.chmodSync("made.wtns", 0o644);
  await wtns.calculate(input, wasm, "made.wtns");
  await assert.rejects(wtns.calculate(input, wasm, "absent/made.wtns"), { code: "ENOENT" });
  fs.writeFileSync("kept.json", "{}");
  await assert.rejects(wtns.calculate(input, wasm, "kept.json"), /is no witness/);
  assert.equal(fs.readFileSync("kept.json", "utf8"), "{}");
  // Node.js cannot read Windows' access lists. scripts/systems/windows-libraries.sh checks this file.
  if (process.platform !== "win32") assert.equal(fs.statSync("made.wtns").mode & 0o777, 0o600);
});

test("numbers keep their exact values, as of the call", async (t) => {
  BigInt.prototype.toJSON = () => "changed";
  t.after(() => delete BigInt.prototype.toJSON);
  const own = { ...input, birth: Uint16Array.from(input.birth) };
  const salts = ["9007199254740991", 2 ** 53 - 1, 2n ** 53n - 1n, "0x1fffffffffffff", 1];
  const proofs = await Promise.all(salts.map((salt) => groth16.fullProve(Object.assign(own, { salt }), wasm, zkey)));
  const commitments = proofs.map((it) => it.publicSignals[0]);
  assert.deepEqual(commitments.map((it) => it === commitments[0]), [true, true, true, true, false]);
  for (const salt of [2 ** 53, 2 ** 64 - 1, [-1e18], Float64Array.of(1e18)]) {
    await assert.rejects(groth16.fullProve({ ...own, salt }, wasm, zkey), { code: "ZKPNET_INVALID_INPUT", message: /rounded `salt`/ });
  }
});

test("verify takes BigInts and a logger, and no point without z", async () => {
  const { pi_a, pi_b, pi_c } = json("proof.json");
  const proof = { pi_a: pi_a.map(BigInt), pi_b, pi_c };
  const lines = [];
  const logger = { info: (line) => lines.push(line), error: (line) => lines.push(line) };
  assert.equal(await groth16.verify(key, signals.map(BigInt), proof, logger), true);
  assert.equal(await groth16.verify(key, [1, 2, 3], proof, logger), false);
  assert.match(lines.join(), /^OK!,Invalid proof/);
  assert.equal(await groth16.verify(key, undefined, proof), false);
  assert.equal(await groth16.verify(key, signals, { ...proof, pi_c: pi_c.slice(0, 2) }), false);
  await assert.rejects(groth16.verify({}, signals, proof), /not a verification key/);
});

test("calldata has the pairs of pi_b swapped", async () => {
  const proof = json("proof.json");
  const words = JSON.parse(`[${await groth16.exportSolidityCallData(proof, signals)}]`).flat(2);
  const { pi_a: a, pi_b: [x, y], pi_c: c } = proof;
  assert.deepEqual(words.map(BigInt), [a[0], a[1], x[1], x[0], y[1], y[0], c[0], c[1], ...signals].map(BigInt));
});

test("errors name their cause", async () => {
  await assert.rejects(groth16.fullProve(json("bad_input.json"), wasm, zkey), /Assert Failed/);
  await assert.rejects(groth16.fullProve({ ...input, salt: { words: [16], toJSON: () => "10" } }, wasm, zkey), /`salt/);
  for (const salt of [0.5, undefined]) await assert.rejects(groth16.fullProve({ ...input, salt }, wasm, zkey), /`salt`/);
  await assert.rejects(groth16.fullProve(() => input, wasm, zkey), /must be a JSON object/);
  await assert.rejects(groth16.prove(zkey, file("bad.wtns")), /does not satisfy/);
  await assert.rejects(groth16.fullProve(input, "absent.wasm", zkey), { code: "ENOENT" });
  await assert.rejects(groth16.fullProve(input, wasm), /TypeError: zkey: expected a path/);
  await assert.rejects(wtns.calculate(input, wasm), /TypeError: wtns: expected a path/);
  assert.throws(() => plonk.prove(), /does not implement snarkjs' plonk.prove/);
});

const { CIRCOM_MODULES } = process.env;
test("an object of ethers 5 is called no integer", { skip: !CIRCOM_MODULES && "needs the generators that scripts/install-tools.sh downloads" }, async () => {
  const calculating = wtns.calculate({ a: { _hex: "0x03", _isBigNumber: true }, b: 11 }, `${CIRCOM_MODULES}/circuit2.wasm`, { type: "mem" });
  await assert.rejects(calculating, { code: "ZKPNET_INVALID_INPUT", message: /`a` is not an integer/ });
});

test("errors have codes", async () => {
  const closed = await loadCircuit(wasm, zkey);
  await closed.close();
  const calls = [
    ["INVALID_ARGUMENT", () => groth16.prove(zkey)],
    ["INVALID_ARGUMENT", () => groth16.verify({}, signals, json("proof.json"))],
    ["INVALID_ARGUMENT", () => groth16.fullProve({ salt: Object(5n) }, wasm, zkey)],
    ["INVALID_INPUT", () => groth16.fullProve({}, wasm, zkey)],
    ["ASSERT_FAILED", () => groth16.fullProve(json("bad_input.json"), wasm, zkey)],
    ["INVALID_WITNESS", () => groth16.prove(zkey, file("bad.wtns"))],
    ["INVALID_WITNESS", () => groth16.prove(zkey, file("circuit.wtns", "bls12381"))],
    ["INVALID_FILE", () => groth16.fullProve(input, wasm, "bad/truncated.zkey")],
    ["INVALID_FILE", () => groth16.fullProve(input, zkey, zkey)],
    ["INVALID_FILE", () => wtns.exportJson("bad/not_reduced.wtns")],
    ["TEST_KEY", () => zKey.exportVerificationKey("bad/no_contribution_bn128.zkey")],
    ["FAILED", () => closed.fullProve(input)],
  ];
  for (const [code, call] of calls) await assert.rejects(call, { code: `ZKPNET_${code}` });
});

test("a failed call frees its copies, and does not leave them to the collector", ADDON, async (t) => {
  const { prototype } = createRequire(import.meta.url)("snarkjs/system.js").loadAddon().Bytes;
  const [filled, freed] = ["append", "free"].map((name) => t.mock.method(prototype, name).mock);
  const closed = await loadCircuit(wasm, zkey);
  await closed.close();
  await assert.rejects(groth16.fullProve(input, fs.readFileSync(wasm), "absent.zkey"), { code: "ENOENT" });
  await assert.rejects(zKey.newZKey(fs.readFileSync(file("circuit.r1cs")), 7, { type: "mem" }), TypeError);
  await assert.rejects(closed.prove(fs.readFileSync(file("circuit.wtns"))), /closed/);
  assert.deepEqual(filled.calls.map((call, n) => call.this === freed.calls[n].this), [true, true, true]);
});

test("a hash as an input gives the witness of its remainder, and one warning", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  for (const curve of ["bn128", "bls12381"]) {
    const [{ r }, own] = [await curves.getCurveFromName(curve), json("input.json", curve)];
    const values = async (salt, compute) => {
      const output = { type: "mem" };
      await compute({ ...own, salt }, file("own.wasm", curve), output);
      return wtns.exportJson(output);
    };
    for (let n = 0; n < 10; n++) {
      const hash = BigInt(`0x${createHash("sha256").update(`order ${n}`).digest("hex")}`);
      const witness = await values(hash, wtns.calculate);
      assert.ok(witness.includes(hash % r));
      assert.deepEqual(witness, await values(hash % r, wtns.debug));
    }
    const prove = () => groth16.fullProve({ ...own, salt: BigInt(own.salt) - 9n * r }, file("own.wasm", curve), file("circuit.zkey", curve));
    await assertValid(prove(), curve);
    process.env.ZKPNET_STRICT_INPUTS = "1";
    await assert.rejects(prove(), { code: "ZKPNET_INVALID_INPUT", message: /`salt` is too large/ });
    delete process.env.ZKPNET_STRICT_INPUTS;
    configure({ strictInputs: true });
    await assert.rejects(values(r, wtns.calculate), /`salt` is too large/);
    configure({ strictInputs: undefined });
    const aliases = json("public.json", curve).map((it) => BigInt(it) + r);
    assert.equal(await groth16.verify(json("verification_key.json", curve), aliases, json("proof.json", curve)), false);
  }
  assert.equal(mock.callCount(), 1);
  assert.match(mock.calls[0].arguments.join(), /^\D*`salt`\D*$/);
});

test("a test key needs the variable, even once it is loaded", async () => {
  const weak = "bad/no_contribution_bn128.zkey";
  process.env.ZKPNET_ALLOW_TEST_KEY = "1";
  const [made, key] = [await groth16.fullProve(input, wasm, weak), await zKey.exportVerificationKey(weak)];
  assert.equal(await groth16.verify(key, signals, made.proof), true);
  delete process.env.ZKPNET_ALLOW_TEST_KEY;
  await assert.rejects(groth16.fullProve(input, wasm, weak), /ZKPNET_ALLOW_TEST_KEY=1/);
  await assert.rejects(zKey.exportVerificationKey(weak), /ZKPNET_ALLOW_TEST_KEY=1/);
  await assert.rejects(groth16.verify(key, signals, made.proof), /ZKPNET_ALLOW_TEST_KEY=1/);
});

test("advice names functions, because a caller may have no command", async () => {
  const refusal = await zKey.exportVerificationKey("bad/no_contribution_bn128.zkey").catch(String);
  assert.match(refusal, /call `zKey\.contribute`\. If a dependency ships this file/);
  assert.doesNotMatch(refusal, /`zkpnet |--r1cs/);
});

test("a key that is still being written proves", async () => {
  const bytes = fs.readFileSync(zkey);
  await groth16.fullProve(input, wasm, bytes);
  fs.writeFileSync("growing.zkey", bytes.subarray(0, 65536));
  const { stat } = fs.promises;
  let looks = 0;
  fs.promises.stat = async (path) => {
    const found = await stat(path);
    if (path !== "growing.zkey" || ++looks !== 2) return found;
    // The call has refused the file, and asks whether it is recent. That must not depend on this machine's speed.
    fs.appendFileSync(path, bytes.subarray(65536));
    return Object.assign(found, { mtimeMs: Date.now() });
  };
  await assertValid(groth16.fullProve(input, wasm, "growing.zkey").finally(() => (fs.promises.stat = stat)));
});

test("configure admits test keys, and names a wrong setting", async () => {
  const weak = "bad/no_contribution_bn128.zkey";
  configure({ allowTestKeys: true });
  assert.deepEqual((await groth16.fullProve(input, wasm, weak)).publicSignals, signals);
  configure({ allowTestKeys: undefined });
  assert.throws(() => configure({ allowTestKeys: "false" }), /allowTestKeys must be true or false/);
  assert.throws(() => configure({ allowTestKeys: true, workers: -1 }), /workers must be a whole number/);
  assert.throws(() => configure({ threads: 1 }), /found threads/);
  await assert.rejects(groth16.fullProve(input, wasm, weak), /ZKPNET_ALLOW_TEST_KEY=1/);
});

test("progress reaches the end of each stage, also after snarkjs' own arguments", async () => {
  const left = {};
  const onProgress = ({ stage, done, total }) => (left[stage] = total - done);
  await assertValid(groth16.fullProve(input, wasm, zkey, console, null, { onProgress }));
  assert.deepEqual(left, isWasm ? { load: 0, witness: 0, prove: 0 } : { load: 0, prove: 0 });
});

test("each call rejects with the reason of its signal, and the next one works", async () => {
  const [circuit, output, reason] = [await loadCircuit(wasm, zkey), { type: "mem" }, new Error("enough")];
  const calls = [
    (options) => groth16.fullProve(input, wasm, zkey, options),
    (options) => groth16.prove(zkey, file("circuit.wtns"), undefined, options),
    (options) => wtns.calculate(input, wasm, output, options),
    (options) => zKey.exportVerificationKey(zkey, options),
    (options) => loadCircuit(wasm, zkey, options),
    (options) => circuit.fullProve(input, options),
    (options) => circuit.prove(file("circuit.wtns"), options),
  ];
  for (const call of calls) {
    const controller = new AbortController();
    const running = call({ signal: controller.signal });
    controller.abort(reason);
    await assert.rejects(running, reason);
    await assert.rejects(call({ signal: controller.signal }), reason);
  }
  await assert.rejects(circuit.fullProve(input, { onProgress: () => assert.fail(reason) }), reason);
  await assertValid(circuit.fullProve(input));
  await circuit.close();
  assert.equal(output.data, undefined);
});

test("the death of a worker is named, and the next call works", WASM, async () => {
  configure({});
  const started = once(process, "worker");
  await groth16.fullProve(input, wasm, zkey);
  const [worker] = await started;
  const onProgress = ({ stage }) => stage === "witness" && worker.terminate();
  await assert.rejects(groth16.fullProve({ x: 2 }, "traps.wasm", zkey, { onProgress }), /worker of the prover has died/);
  await assertValid(groth16.fullProve(input, wasm, zkey));
});

test("a generator logs and traps, and so does one in V8 afterwards", async (t) => {
  const { mock } = t.mock.method(console, "log", () => {});
  await assert.rejects(groth16.fullProve({ x: 1 }, "traps.wasm", zkey), /out of bounds/);
  await assert.rejects(groth16.fullProve({ x: 3 }, "traps.wasm", zkey), /Assert Failed. Error in template Trap_0 line: 7/);
  assert.deepEqual(mock.calls.map((call) => call.arguments), [["1"], ["3"]]);
  const runtime = { showSharedRWMemory() {}, exceptionHandler() {} };
  const { instance } = await WebAssembly.instantiate(fs.readFileSync("traps.wasm"), { runtime });
  new Uint8Array(instance.exports.memory.buffer)[0] = 1;
  assert.throws(() => instance.exports.setInputSignal(), /out of bounds/);
});

test("a loaded circuit outlives its files, until it is closed", async () => {
  fs.copyFileSync(zkey, "copy.zkey");
  const circuit = await loadCircuit(wasm, "copy.zkey");
  fs.rmSync("copy.zkey");
  const proofs = [...Array.from({ length: 20 }, () => circuit.fullProve(input)), circuit.prove(file("circuit.wtns"))];
  await circuit.close();
  for (const proof of proofs) await assertValid(proof);
  await assert.rejects(circuit.fullProve(input), /closed/);
});

const run = (script, env) => execFileSync(process.execPath, ["-e", script], { encoding: "utf8", env });

test("a loaded key does not keep the witness of its last call", () => {
  const script = `(async () => {
    const witness = new WeakRef(fs.readFileSync("${file("circuit.wtns")}"));
    await require("snarkjs").groth16.prove("${zkey}", witness.deref());
    await require("timers/promises").setImmediate();
    gc();
    console.log(typeof witness.deref());
  })()`;
  assert.equal(execFileSync(process.execPath, ["--expose-gc", "-e", script], { encoding: "utf8" }), "undefined\n");
});

test("the process waits for a proof, and then exits by itself", () => {
  assert.equal(run(`${PROVE}.then((it) => console.log(it.publicSignals[2]))`), "18\n");
});

test("calls end although the timers were mocked before the import", () => {
  fs.writeFileSync("paged.zkey", stretched(zkey, 256));
  const script = `require("node:test").mock.timers.enable();
    const bytes = fs.readFileSync("paged.zkey");
    require("snarkjs").zKey.exportVerificationKey(bytes).then((key) => console.log(bytes.length > 1 << 22, key.nPublic))`;
  assert.equal(execFileSync(process.execPath, ["--no-warnings", "-e", script], { encoding: "utf8" }), "true 3\n");
});

const told = (script, variables) =>
  spawnSync(process.execPath, ["-e", script], { encoding: "utf8", env: { ...process.env, ...variables } }).stderr;

test("a variable logs each proof with its engine, and a chosen engine gives no warning", () => {
  const loaded = `require("snarkjs").loadCircuit("${wasm}", "${zkey}").then((circuit) => circuit.fullProve(${JSON.stringify(input)}))`;
  assert.equal(told(PROVE), "");
  const line = `zkpnet-prover: proved with the engine ${isWasm ? "wasm" : "addon"} in \\d+ ms\n`;
  assert.match(told(`${PROVE}; ${loaded}`, { ZKPNET_LOG_PROOFS: "1" }), new RegExp(`^(${line}){2}$`));
});

test("a fall back to WebAssembly warns once, when it is used", WASM, () => {
  fs.cpSync("node_modules/snarkjs", "lost", { recursive: true, filter: (path) => !path.endsWith(".node") });
  const [prove, unasked] = [PROVE.replace('"snarkjs"', '"./lost"'), { NODE_OPTIONS: "" }];
  assert.equal(told('require("./lost")', unasked), "");
  assert.match(told(`${prove}; ${prove}`, unasked), /^zkpnet-prover: .*Install a release's.*\n.*\nUsing WebAssembly.*\n$/);
  assert.equal(told(prove, { ...unasked, ZKPNET_ENGINE: "wasm" }), "");
});

test("a run of a generator never gets the memory that an earlier run has grown", WASM, () => {
  const own = new WebAssembly.Memory({ initial: 1 });
  const host = createRequire(import.meta.url)("snarkjs/wasm/generator.js").generatorImports(() => ({ memory: own }));
  const put = (content) => [new Uint8Array(own.buffer).set(Buffer.from(content)) ?? 0, content.length];
  const source = `(module (import "runtime" "memory" (memory 1)) (export "memory" (memory 0))
    (func (export "grow") (param i32) (result i32) (memory.grow (local.get 0))))`;
  execFileSync("wat2wasm", ["-", "-o", "growing.wasm"], { input: source });
  const handle = host.compile(...put(fs.readFileSync("growing.wasm")));
  const pagesBefore = [0, 1, 0].map((pages) => {
    host.instantiate(0, handle, 1, 100, ...put("exceptionHandler"));
    host.bind(0, ...put("grow"), 1);
    const before = host.call(0, 0, pages, 0, 0);
    host.finish(handle, Number(pages === 0));
    return before;
  });
  assert.deepEqual(pagesBefore, [1, 1, 1]);
});

test("a package without an addon file proves, and its process exits by itself", WASM, () => {
  fs.cpSync("node_modules/snarkjs", "bare", { recursive: true, filter: (path) => !path.endsWith(".node") });
  const script = `${PROVE}.then(async (it) => console.log(it.publicSignals[2], (await require("snarkjs").engine()).reason))`;
  assert.match(run(script.replaceAll('"snarkjs"', '"./bare"'), {}), /^18 .* has no addon that loads .*zkpnet\.node/s);
});

test("a package without WebAssembly or a fitting addon names the one to install, and takes that among others", ADDON, () => {
  fs.cpSync("node_modules/snarkjs", "other", { recursive: true, dereference: true });
  fs.rmSync("other/dist", { recursive: true, force: true });
  fs.renameSync("other/zkpnet.node", "own.node");
  const load = (first = "") => run(`${first}; try { require("./other") } catch (error) { console.log(error.message) }`);
  assert.match(load('Object.defineProperty(process, "arch", { value: "s390x" })'), /-s390x\. No release has one/);
  fs.writeFileSync("other/zkpnet.node", "for another system");
  const [, system] = load().match(/loads on (\S+)\. Install a release's zkpnet-prover-VERSION-\1\.tgz/);
  fs.renameSync("own.node", `other/zkpnet-${system}.node`);
  assert.equal(load(), "");
});

test("calls fail while the system has no threads, and work again afterwards", ADDON_ON_LINUX, () => {
  const script = `(async () => {
    await ${PROVE};
    process.env.NO_THREADS = "1";
    for (let i = 0; i < 40; i++) await assert.rejects(${PROVE}, /cannot start a thread/);
    delete process.env.NO_THREADS;
    console.log((await ${PROVE}).publicSignals[2]);
  })()`;
  assert.equal(run(script, { LD_PRELOAD: "./no_threads.so" }), "18\n");
});

test("endless generators hold up neither the event loop, files, verifications nor exit", ADDON_ON_LINUX, () => {
  const script = `const { groth16 } = require("snarkjs"), fs = require("fs/promises");
    for (let i = 0; i < 500; i++) groth16.fullProve({ x: 2 }, "traps.wasm", "${zkey}");
    const names = async () => Promise.all((await fs.readdir("/proc/self/task")).map((id) =>
      fs.readFile("/proc/self/task/" + id + "/comm", "utf8").catch(String)));
    (async () => {
      while ((await names()).filter((name) => name === "witness\\n").length < 2);
      console.log(await groth16.verify(...${JSON.stringify([key, signals, json("proof.json")])}), (await names()).length < 500);
      process.exit();
    })()`;
  assert.equal(run(script), "true true\n");
});

test("workers prove, and can be ended during a proof", async () => {
  for (let round = 0; round < 3; round++) {
    const script = `for (let i = 0; i < 9; i++) ${PROVE}.then((it) => require("worker_threads").parentPort.postMessage(it))`;
    const worker = new Worker(script, { eval: true });
    const [result] = await once(worker, "message");
    await worker.terminate();
    await assertValid(result);
  }
});
