// What goes to a real snarkjs, and what never does. A stand-in records its calls.
// With NODE_OPTIONS=--no-addons, these tests run against WebAssembly.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import test from "node:test";
import { configure, fflonk, groth16, plonk, powersOfTau, r1cs, wtns, zKey } from "snarkjs";

const age = (name) => `bn128/age_check/${name}`;
const isWasm = /--no-addons/.test(process.env.NODE_OPTIONS);
const ADDON = { skip: isWasm && "needs the addon" };
const LACKING = { code: "ZKPNET_UNSUPPORTED", message: /\n {2}npm install snarkjs-original@npm:snarkjs / };
const [FOLDER, WEAK] = ["node_modules/snarkjs-original", "bad/no_contribution_bn128.zkey"];

function install(t, version = "0.8.1") {
  t.after(() => fs.rmSync(FOLDER, { recursive: true, force: true }));
  fs.mkdirSync(`${FOLDER}/build`, { recursive: true });
  const main = "./build/main.cjs";
  fs.writeFileSync(`${FOLDER}/package.json`, JSON.stringify({ name: "snarkjs", version, main, exports: main, bin: { snarkjs: "cli.cjs" } }));
  fs.writeFileSync(`${FOLDER}/cli.cjs`, `console.log("original", ...process.argv.slice(2));
    if (process.argv.at(-1).startsWith("secret")) require("fs").writeFileSync(process.argv.at(-1), "witness");
    process.exit(7)`);
  fs.writeFileSync(`${FOLDER}/${main}`, `
    globalThis.calls ??= [];
    const group = (group) => new Proxy({}, { get: (_, name) => async (...given) => {
      calls.push([group + "." + name, ...given]);
      const witness = given[0]?.isWrong ? "${age("bad.wtns")}" : "${age("circuit.wtns")}";
      if (name === "calculate" || name === "debug") given[2].data = require("fs").readFileSync(witness);
      return given[0] !== "invalid";
    } });
    module.exports = new Proxy({}, { get: (_, name) => group(name) });`);
  return (globalThis.calls = []);
}

function command(line, variables) {
  const options = { encoding: "utf8", env: { ...process.env, ...variables } };
  const { status, stdout, stderr } = spawnSync(process.execPath, ["node_modules/snarkjs/cli.js", ...line.split(" ")], options);
  return `${status} ${stdout}${stderr}`;
}

const compile = (name, input) => execFileSync("wat2wasm", ["-", "-o", name], { input });
compile("old.wasm", '(module (import "runtime" "logSetSignal" (func)))');
compile("prime.wasm", fs.readFileSync("traps.wat", "utf8").replace("\\f0\\93", "\\f0\\94"));
fs.writeFileSync("plonk.zkey", fs.readFileSync(age("circuit.zkey")).fill(2, 24, 25));
fs.writeFileSync("plonk.json", '{"protocol": "plonk", "curve": "bn128"}');
const gates = Buffer.concat([fs.readFileSync("ceremony/bn128.r1cs"), new Uint8Array(Uint32Array.of(4, 8, 0, 1, 0).buffer)]);
gates[8] += 1;
fs.writeFileSync("gates.r1cs", gates);

test("functions and files that we lack are passed on, with their arguments and results", async (t) => {
  const calls = install(t);
  const cases = [
    ["plonk.prove", "a", "b", console],
    ["r1cs.print", "a", "b"],
    ["zKey.exportVerificationKey", "plonk.zkey"],
    ["zKey.exportSolidityVerifier", "plonk.zkey", { plonk: "own" }],
    ["wtns.exportJson", "bad/other_prime.wtns"],
    ["r1cs.info", "gates.r1cs"],
    ...isWasm ? [["zKey.newZKey", "a", "b", "c"]] : [],
  ];
  for (const [path, ...given] of cases) {
    const [group, name] = path.split(".");
    assert.equal(await { plonk, r1cs, wtns, zKey }[group][name](...given), true);
  }
  assert.deepEqual(calls, cases);
});

test("snarkjs runs a generator that we cannot run, and we prove", async (t) => {
  const [calls, output] = [install(t), { type: "mem" }];
  const { publicSignals } = await groth16.fullProve({ a: 1n }, "old.wasm", age("circuit.zkey"));
  assert.deepEqual(publicSignals, JSON.parse(fs.readFileSync(age("public.json"))));
  await wtns.calculate({ a: 1 }, "prime.wasm", output);
  assert.deepEqual(Buffer.from(output.data), fs.readFileSync(age("circuit.wtns")));
  assert.deepEqual(calls.map((it) => it.slice(0, 3)), ["old.wasm", "prime.wasm"].map((it) => ["wtns.calculate", { a: "1" }, it]));
  await assert.rejects(groth16.fullProve({}, "old.wasm", WEAK), { code: "ZKPNET_TEST_KEY" });
});

test("a witness from snarkjs is private too", async (t) => {
  const calls = install(t);
  const ways = [
    () => wtns.debug({ a: 1n }, "old.wasm", "secret.wtns", "old.sym", { set: true }),
    () => command(`wc old.wasm ${age("input.json")} secret.wtns`),
    () => command("wtns export json bad/other_prime.wtns secret.json"),
  ];
  for (const [way, path] of ways.map((way, n) => [way, n < 2 ? "secret.wtns" : "secret.json"])) {
    for (const exists of [false, true]) {
      fs.rmSync(path, { force: true });
      if (exists) fs.writeFileSync(path, "", { mode: 0o644 });
      await way();
      assert.deepEqual([fs.statSync(path).size > 0, fs.statSync(path).mode & 0o777], [true, 0o600]);
    }
  }
  assert.deepEqual(calls[0].toSpliced(3, 1), ["wtns.debug", { a: 1n }, "old.wasm", "old.sym", { set: true }]);
});

test("no spelling of a command has snarkjs make or verify a Groth16 proof", (t) => {
  install(t);
  const [zkey, key] = [age("circuit.zkey"), age("verification_key.json")];
  fs.writeFileSync("wrong.json", '{"isWrong": 1}');
  fs.rmSync("proof.json", { force: true });
  for (const line of [
    ...["groth16 fullprove", "-v G16F", "g16i"].map((name) => `${name} wrong.json old.wasm ${zkey}`),
    ...["Groth16 -v Prove", "g16p", "zpw", "zksnark proof", "proof"].map((name) => `${name} ${zkey} ${age("bad.wtns")}`),
  ]) assert.match(command(line), /^1 .*error: .*does not satisfy/s, line);
  assert.match(command(`g16f ${age("input.json")} old.wasm ${WEAK}`), /^1 error: .*only for tests/);
  assert.equal(fs.existsSync("proof.json"), false);
  for (const line of [`g16f ${age("input.json")} old.wasm ${zkey}`, `g16p --provingkey ${zkey} -wt=${age("circuit.wtns")}`]) {
    assert.equal(command(line), "0 ");
    assert.equal(command(`verify ${key}`), "0 [INFO]  snarkJS: OK!\n");
    fs.rmSync("proof.json");
  }
  fs.writeFileSync("other.json", "[1, 2, 3]");
  assert.match(command(`g16v ${key} other.json ${age("proof.json")}`), /^1 \[ERROR\] snarkJS: Invalid proof/);
  assert.match(command(`g16f ${age("input.json")} old.wasm ${WEAK} --allow-test-key`), /^0 /);
  for (const line of ["g16p --typo", "groth17 prove"]) assert.match(command(line), /^99 error/);
});

test("the command destroys no input, writes both outputs or none, and logs its proof", () => {
  for (const name of ["circuit.zkey", "input.json", "verification_key.json"]) fs.copyFileSync(age(name), `kept-${name}`);
  fs.rmSync("one.json", { force: true });
  const line = `g16f kept-input.json ${age("own.wasm")} ${age("circuit.zkey")} one.json`;
  for (const second of ["kept-circuit.zkey", "kept-verification_key.json", "./kept-input.json", "./one.json", "absent/two.json", "bad"]) {
    assert.match(command(`${line} ${second}`), /^1 error: cannot write/, second);
  }
  assert.equal(fs.existsSync("one.json"), false);
  assert.match(command(`${line} two.json`, { ZKPNET_LOG_PROOFS: "1" }), /^0 zkpnet-prover: proved with the engine \w+ in \d+ ms\n$/);
  fs.writeFileSync("two.json", fs.readFileSync("two.json", "utf8").replace('"18"', "18.000000000000000001"));
  assert.match(command(`g16v ${age("verification_key.json")} two.json one.json`), /^1 .*Invalid proof/);
});

test("snarkjs gets a large number of a file of inputs with all its digits", (t) => {
  install(t);
  fs.appendFileSync(`${FOLDER}/build/main.cjs`, 'process.on("exit", () => console.log(JSON.stringify(calls[0][1])));');
  fs.writeFileSync("large.json", '\ufeff{"a 12345678901234567": [1152921504606846977, 5]}');
  assert.equal(command(`g16f large.json old.wasm ${age("circuit.zkey")}`), '0 {"a 12345678901234567":["1152921504606846977",5]}\n');
});

// The key alone does not show that its powers of tau have only a beacon.
const FORGEABLE = ["ceremony/bn128.r1cs", "ceremony/bn128-beacon.ptau", "ceremony/bn128-beacon-powers.zkey"];

const WASM = { skip: !isWasm && "needs --no-addons" };

test("a function has snarkjs check a ceremony only if test keys are allowed", WASM, async (t) => {
  const calls = install(t);
  const checks = [zKey.verifyFromInit, zKey.verifyFromR1cs, powersOfTau.verify];
  const refusal = { code: "ZKPNET_UNSUPPORTED", message: /^nothing was checked.*ZKPNET_ALLOW_TEST_KEY=1/s };
  for (const check of checks) await assert.rejects(check(...FORGEABLE), refusal);
  assert.deepEqual(calls, []);
  assert.equal(await plonk.verify(), true);
  configure({ allowTestKeys: true });
  t.after(() => configure({ allowTestKeys: undefined }));
  for (const check of checks) assert.deepEqual([await check("invalid"), await check(...FORGEABLE)], [false, true]);
});

test("the command has snarkjs check a ceremony only if test keys are allowed", WASM, (t) => {
  install(t);
  const files = FORGEABLE.join(" ");
  for (const name of ["zkey verify init", "-v ZKVI", "zkey verify", "zkv", "zkvr", "powersoftau verify", "ptv"]) {
    assert.match(command(`${name} ${files}`), /^99 error: nothing was checked/);
  }
  assert.match(command(`zkvi ${files}`, { ZKPNET_ALLOW_TEST_KEY: "0" }), /^99 error: nothing was checked/);
  assert.match(command(`zkvi ${files}`, { ZKPNET_ALLOW_TEST_KEY: "1" }), /^7 original/);
  assert.match(command(`zkvi ${files} --allow-test-key`), /^7 original/);
});

test("a test key is refused, even if its name reads like a reason to pass it on", async (t) => {
  install(t);
  fs.copyFileSync(WEAK, "it has custom gates.zkey");
  await assert.rejects(zKey.exportSolidityVerifier("it has custom gates.zkey"), { code: "ZKPNET_TEST_KEY" });
});

test("no name of a file or an input passes a call on", ADDON, async (t) => {
  const calls = install(t);
  fs.writeFileSync("named.json", '{"has custom gates": 1}');
  fs.copyFileSync("bad/truncated.zkey", "its field is neither.zkey");
  assert.match(command(`wc ${age("own.wasm")} named.json`), /^1 error/);
  await assert.rejects(zKey.exportJson("its field is neither.zkey"), { code: "ZKPNET_INVALID_FILE" });
  assert.deepEqual(calls, []);
});

test("no refusal gets a second opinion", ADDON, async (t) => {
  const calls = install(t);
  await assert.rejects(zKey.newZKey("gates.r1cs", "ceremony/bn128.ptau", { type: "mem" }), { code: "ZKPNET_INVALID_FILE", message: /custom gates/ });
  assert.match(command("ri gates.r1cs"), /^0 .*Groth16 cannot prove its custom gates/s);
  await assert.rejects(zKey.verifyFromR1cs("gates.r1cs", "ceremony/bn128.ptau", "ceremony/bn128.zkey"), /custom gates/);
  await assert.rejects(zKey.exportJson("bad/truncated.zkey"), { code: "ZKPNET_INVALID_FILE" });
  await assert.rejects(groth16.prove("plonk.zkey", age("circuit.wtns")), /is a PLONK key/);
  assert.deepEqual(calls, []);
  for (const line of ["g16s gates.r1cs ceremony/bn128.ptau", `zkev ${WEAK}`, "g16v plonk.json"]) assert.match(command(line), /^1 error/);
});

test("the command passes on its arguments, and has the exit code of snarkjs", (t) => {
  install(t);
  const input = age("input.json");
  const lines = ["PKS a -v", "zkev plonk.zkey", `zkesc ${age("public.json")} plonk.json`, `wc prime.wasm ${input}`];
  for (const line of lines) {
    assert.equal(command(line), `7 original ${line}\nzkpnet: snarkjs 0.8.1 runs this command, with its own checks\n`);
  }
});

test("an old snarkjs writes the exports for its scripts, and verifies nothing", ADDON, (t) => {
  install(t, "0.4.10");
  assert.match(command(`zkev ${age("circuit.zkey")}`), /^7 original/);
  assert.match(command(`zkesv ${age("circuit.zkey")}`), /^7 original/);
  assert.match(command(`zkesv ${WEAK}`), /^1 error.*`snarkjs zkey contribute/);
  assert.match(command("--version"), /^99 snarkjs@0\.4\.10\n/);
  assert.match(command("zkesv plonk.zkey"), /^99 .*0\.8 or newer/s);
});

test("snarkjs 0.7.6 gets no PLONK, and writes no contract or call", async (t) => {
  const calls = install(t, "0.7.6");
  for (const line of ["-v Plonk Verify", "pks", "ffv", "zkesv plonk.zkey", `zkesc ${age("public.json")} plonk.json`]) {
    assert.match(command(line), /^99 .*0\.8 or newer/s, line);
  }
  for (const call of [plonk, fflonk].flatMap(Object.values)) {
    assert.throws(() => call(), /0\.8 or newer/);
  }
  await assert.rejects(zKey.exportSolidityVerifier("plonk.zkey"), /0\.8 or newer/);
  assert.deepEqual(calls, []);
});

test("without snarkjs, the error has the command that installs it", async () => {
  assert.throws(() => plonk.prove(), LACKING);
  await assert.rejects(zKey.exportVerificationKey("plonk.zkey"), LACKING);
  await assert.rejects(groth16.fullProve({}, "old.wasm", age("circuit.zkey")), LACKING);
  assert.match(command("plonk setup"), /^99 error: .*npm install snarkjs-original@npm:snarkjs /s);
});
