// The functions that builds call, and the command `snarkjs`. The expected hashes are those of snarkjs' results.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import test from "node:test";
import { configure, curves, groth16, powersOfTau, r1cs, wtns, zKey } from "snarkjs";

const json = (path) => JSON.parse(fs.readFileSync(path));
const sha256 = (content) => createHash("sha256").update(content).digest("hex");
const mem = (path) => ({ type: "mem", data: path && fs.readFileSync(path) });
const age = (name, curve = "bn128") => `${curve}/age_check/${name}`;
const [R1CS, PTAU, ZKEY] = ["r1cs", "ptau", "zkey"].map((kind) => `ceremony/bn128.${kind}`);
const node = (...words) => spawnSync(process.execPath, words, { encoding: "utf8", timeout: 600_000 });
const command = (line) => node("node_modules/snarkjs/cli.js", ...line.split(" "));

class Logger {
  text = "";
  info(line) { this.text += `${line}\n`; }
  error(line) { this.text += `error: ${line}\n`; }
}

// Each curve takes one of the two ways, because neither depends on the curve.
for (const [curve, inMemory] of [["bn128", true], ["bls12381", false]]) {
  test(`a ceremony on ${curve} gives the files and hashes of snarkjs`, async (t) => {
    configure({ allowTestKeys: true });
    t.after(() => configure({ allowTestKeys: undefined }));
    const files = { "circuit.r1cs": mem(age("circuit.r1cs", curve)), "small.r1cs": `ceremony/${curve}.r1cs` };
    const at = (name) => (files[name] ??= inMemory ? { type: name.endsWith("zkey") ? "mem" : "bigMem" } : `-Zoë ${name}`);
    const beacon = (group) => (old, made, hash, exponent, name) => group.beacon(at(old), at(made), name?.split("=")[1], hash, +exponent);
    const calls = {
      "powersoftau new": async (name, power, made) => powersOfTau.newAccumulator(await curves.getCurveFromName(name), +power, at(made)),
      "powersoftau beacon": beacon(powersOfTau),
      "powersoftau prepare": (_, ...names) => powersOfTau.preparePhase2(...names.map(at)),
      "groth16 setup": (...names) => zKey.newZKey(...names.map(at)),
      "zkey beacon": beacon(zKey),
    };
    for (const step of json("ceremony/steps.json")[curve].filter((it) => !it.command.includes("large"))) {
      const [group, name, ...rest] = step.command.split(" ");
      const hash = await calls[`${group} ${name}`](...rest);
      assert.deepEqual(hash, step.hashes[0] && new Uint8Array(Buffer.from(step.hashes[0], "hex")), step.command);
      const made = at(step.file);
      assert.equal(sha256(inMemory ? Buffer.concat([made.data].flat()) : fs.readFileSync(made)), step.sha256, step.command);
    }
  });

  test(`the exports on ${curve} are those of snarkjs`, async () => {
    const exports = [
      ["witness.json", wtns, age("circuit.wtns", curve)],
      ["circuit.json", r1cs, age("circuit.r1cs", curve)],
      ["circuit_final.zkey.json", zKey, age("circuit.zkey", curve)],
      ["pot.json", powersOfTau, `ceremony/${curve}.ptau`],
    ];
    for (const [name, group, path] of exports) {
      const value = await group.exportJson(inMemory ? mem(path) : path);
      const text = JSON.stringify(group === wtns ? value.map(String) : value, null, 1);
      assert.equal(sha256(text), json("ceremony/contents.json")[curve][name], name);
    }
  });
}

test("contributions make a key that needs no setting, and are logged without their entropy", async () => {
  const [powers, key, logger] = [mem(), mem(), new Logger()];
  await powersOfTau.newAccumulator(await curves.getCurveFromName("bn128"), 4, powers);
  await assert.rejects(powersOfTau.verify(powers), { code: "ZKPNET_TEST_KEY" });
  await powersOfTau.contribute(powers, powers, undefined, Buffer.from("secret"), logger);
  await powersOfTau.preparePhase2(powers, powers);
  assert.equal(await powersOfTau.verify(powers, null), true);
  await zKey.newZKey(R1CS, powers, key);
  await assert.rejects(zKey.verifyFromR1cs(R1CS, powers, key), { code: "ZKPNET_TEST_KEY" });
  const hash = await zKey.contribute(key, key, "--allow-test-key", "--secret\0", logger);
  assert.equal(await zKey.verifyFromR1cs(R1CS, powers, key, logger), true);
  const [, logged] = logger.text.match(/Contribution Hash.+((\n\t\t.+){4})/);
  assert.equal(logged.replace(/\s/g, ""), Buffer.from(hash).toString("hex"));
  assert.match(logger.text, /#1 --allow-test-key:.*ZKey Ok!/s);
  assert.doesNotMatch(logger.text, /secret|`zkpnet |--r1cs/);
});

test("a contributor can work on a challenge, or on a key in bellman's format", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const curve = await curves.getCurveFromName("bn128");
  const [powers, challenge, response, key, imported] = Array.from({ length: 5 }, () => mem());
  const first = await powersOfTau.newAccumulator(curve, 4, powers);
  assert.deepEqual(await powersOfTau.exportChallenge(powers, challenge), first);
  await powersOfTau.challengeContribute(curve, challenge, response, "noise");
  const next = await powersOfTau.importResponse(powers, response, powers, "Ann", true);
  assert.deepEqual(await powersOfTau.exportChallenge(powers, "next.challenge"), next);
  await powersOfTau.convert(powers, powers);
  assert.equal(await powersOfTau.truncate(powers, "cut-"), true);
  assert.equal(await powersOfTau.verify("cut-03.ptau"), true);

  await zKey.newZKey(R1CS, powers, key);
  await zKey.exportBellman(key, challenge);
  assert.equal((await zKey.bellmanContribute(curve, challenge, response, "noise")).length, 64);
  assert.equal(await zKey.importBellman(ZKEY, response, imported), false);
  assert.match(mock.calls.at(-1).arguments[0], /is for another circuit/);
  assert.equal(await zKey.importBellman(key, response, imported, "Ben"), true);
  await assert.rejects(zKey.verifyFromR1cs(R1CS, powers, imported), { code: "ZKPNET_TEST_KEY", message: /spare point/ });
  configure({ allowTestKeys: true });
  t.after(() => configure({ allowTestKeys: undefined }));
  assert.equal(await zKey.verifyFromR1cs(R1CS, powers, imported), true);
});

test("a coordinator checks a contribution against the first key, and is told that it trusts that", async (t) => {
  const [{ mock }, first, key, warnings] = [t.mock.method(console, "warn", () => {}), mem(), mem(), []];
  const logger = { warn: (line) => warnings.push(line) };
  await zKey.newZKey(R1CS, PTAU, first);
  await zKey.contribute(first, key, "Ann", "noise", logger);
  assert.deepEqual(warnings, []);
  await assert.rejects(zKey.contribute(mem(ZKEY), mem()), /is not verified.*`zKey\.verifyFromR1cs` first/);
  assert.equal(await zKey.verifyFromInit(first, PTAU, key, logger), true);
  assert.equal(await zKey.verifyFromInit(first, PTAU, key), true);
  for (const line of [...warnings, mock.calls[0].arguments[0]]) assert.match(line, /This check trusts the first key in memory/);
  assert.equal(await zKey.verifyFromInit(first, PTAU, age("circuit.zkey")), false);
  await assert.rejects(zKey.verifyFromInit(first, PTAU, first), { code: "ZKPNET_TEST_KEY" });
});

test("a function prints nothing, and leaves the limits of the process alone", { skip: process.platform !== "linux" }, () => {
  const script = `const limits = () => fs.readFileSync("/proc/self/limits", "utf8"), before = limits();
    process.env.ZKPNET_ALLOW_UNCHECKED_KEY = "1";
    require("snarkjs").zKey.contribute("${ZKEY}", { type: "mem" }).then(() => console.log(limits() === before))`;
  assert.deepEqual(node("-e", script).output, [null, "true\n", ""]);
});

test("r1cs.info has the sizes and the constraints", async () => {
  for (const file of [age("circuit.r1cs"), mem(age("circuit.r1cs", "bls12381"))]) {
    const [info, { constraints, map, ...sizes }] = [await r1cs.info(file), await r1cs.exportJson(file)];
    assert.deepEqual({ ...info, curve: null }, { ...sizes, prime: BigInt(sizes.prime), curve: null });
    assert.deepEqual([info.constraints.length, map.length], [info.nConstraints, info.nVars]);
    const [[wire, coefficient]] = Object.entries(constraints[0][0]);
    const stored = BigInt(`0x${Buffer.from(info.constraints[0][0][wire]).reverse().toString("hex")}`);
    assert.equal(stored, BigInt(coefficient) * 2n ** 256n % info.prime);
  }
  fs.copyFileSync(R1CS, "rebuilt.r1cs");
  const stale = await r1cs.info("rebuilt.r1cs");
  fs.copyFileSync(age("circuit.r1cs"), "rebuilt.r1cs");
  assert.throws(() => stale.constraints, /has changed/);
});

test("what snarkjs reports by its result has that result, and writes nothing", async (t) => {
  const [{ mock }, logger, output] = [t.mock.method(console, "warn", () => {}), new Logger(), mem()];
  assert.equal(await wtns.check(age("circuit.r1cs"), mem(age("circuit.wtns"))), true);
  assert.equal(await wtns.check(mem(age("circuit.r1cs")), age("bad.wtns")), false);
  assert.equal(await zKey.verifyFromR1cs(age("circuit.r1cs"), PTAU, ZKEY), false);
  assert.equal(await zKey.newZKey(age("circuit.r1cs"), PTAU, output, logger), -1);
  assert.equal(await zKey.newZKey(R1CS, "ceremony/bls12381.ptau", output, logger), -1);
  assert.equal(await zKey.beacon(ZKEY, output, "", "xy", 10, logger), false);
  assert.equal(await zKey.beacon(ZKEY, output, "", "01", 9, logger), false);
  assert.match(logger.text, /too small.*\n.*is for bls12-381.*\n.*hexadecimal.*\n.*'9'/);
  assert.deepEqual([output.data, mock.callCount()], [undefined, 5]);
});

test("all other failures have codes", async () => {
  await assert.rejects(zKey.newZKey(R1CS, "absent.ptau", mem()), { code: "ENOENT" });
  await assert.rejects(zKey.contribute(ZKEY, "absent/new.zkey"), { code: "ENOENT" });
  await assert.rejects(zKey.newZKey(R1CS, "ceremony/bn128-beacon.ptau", mem()), { code: "ZKPNET_TEST_KEY" });
  await assert.rejects(zKey.beacon(ZKEY, undefined, "", "01", 10), { code: "ZKPNET_INVALID_ARGUMENT" });
  await assert.rejects(powersOfTau.newAccumulator({ name: "bn128" }, 99, mem()), { code: "ZKPNET_INVALID_ARGUMENT" });
  await assert.rejects(zKey.verifyFromR1cs(R1CS, PTAU, "bad/truncated.zkey"), { code: "ZKPNET_INVALID_FILE" });
  await assert.rejects(r1cs.exportJson(mem(ZKEY)), { code: "ZKPNET_INVALID_FILE", message: /the r1cs in memory/ });
  await assert.rejects(wtns.check(R1CS, ZKEY), { code: "ZKPNET_INVALID_FILE" });
  await assert.rejects(zKey.contribute(ZKEY, PTAU), { code: "ZKPNET_FAILED", message: /it exists, and is no proving key/ });
});

test("an abort ends a step that would take years", () => {
  const script = `const { powersOfTau } = require("snarkjs"), old = { type: "mem" };
    powersOfTau.newAccumulator({ name: "bn128" }, 1, old)
      .then(() => powersOfTau.beacon(old, "never.ptau", "", "01", 63, null, { signal: AbortSignal.timeout(200) }))
      .catch((error) => console.log(error.name))`;
  const { status, stdout } = node("-e", script);
  assert.deepEqual([status, stdout, fs.existsSync("never.ptau")], [0, "TimeoutError\n", false]);
});

test("the command has the aliases, words and exit codes of snarkjs", async () => {
  const lines = [
    ["--version", 99, /^snarkjs@0\.8\.1\nThis is zkpnet.*Usage: snarkjs/s],
    [`g16s ${R1CS} ${PTAU} 0.zkey`, 0, /until you run `snarkjs zkey contribute/],
    ["zkev 0.zkey", 1, /ZKPNET_ALLOW_TEST_KEY=1/],
    ["zkc 0.zkey 1.zkey -e=text -v", 0, /Contribution Hash/],
    ["zkesv 1.zkey made.sol", 0, /^$/],
    [`g16f ${age("input.json")} ${age("own.wasm")} ${age("circuit.zkey")}`, 0, /^$/],
    [`groth16 verify ${age("verification_key.json")}`, 0, /^\[INFO\] {2}snarkJS: OK!\n$/],
    [`wchk ${age("circuit.r1cs")} ${age("bad.wtns")}`, 1, /NOT CORRECT/],
    ["groth17", 99, /unrecognized subcommand/],
  ];
  process.env.ZKPNET_NO_CACHE = "1";
  for (const [line, code, expected] of lines) {
    const { status, stdout, stderr } = command(line);
    assert.match(stdout + stderr, expected);
    assert.equal(status, code, line);
  }
  assert.equal(await groth16.verify(json(age("verification_key.json")), json(age("public.json")), json("proof.json")), true);
  assert.equal(fs.readFileSync("made.sol", "utf8"), await zKey.exportSolidityVerifier("1.zkey"));
});
