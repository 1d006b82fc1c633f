// The table of tests/fixtures/claims against the Node package and the C library, or against those
// that the arguments name.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import { createInterface } from "node:readline";
import test from "node:test";
import { groth16 } from "snarkjs";

const FILES = ["key", "public", "proof"];
const keyVerdict = (error) => (/ZKPNET_ALLOW_TEST_KEY/.test(error) ? "test-key" : "bad-key");

function node(files) {
  return groth16.verify(...files.map((it) => JSON.parse(it))).then((holds) => (holds ? "valid" : "invalid"), keyVerdict);
}

const program = spawn("./verify");
const answers = createInterface(program.stdout)[Symbol.asyncIterator]();

async function c(files) {
  program.stdin.write(`${[process.env.ZKPNET_ALLOW_TEST_KEY, ...files].join("\t")}\n`);
  const said = (await answers.next()).value;
  if (said.startsWith("0")) return "valid";
  return /^(1|2 the proof|2 expected \d+ public)/.test(said) ? "invalid" : keyVerdict(said);
}

for (const verifier of process.argv.length > 2 ? process.argv.slice(2) : ["node", "c"]) {
  const verdictOn = { node, c }[verifier];
  await test(`${verifier} agrees with the table of claims`, async () => {
    let base;
    for (const line of fs.readFileSync("table.jsonl", "utf8").trim().split("\n")) {
      const row = JSON.parse(line);
      if (row.base) base = row;
      const expand = (name) => (row.texts[name] ?? base.texts[name]).replace(/<(\w+)>/g, (_, inner) => expand(inner));
      const verdict = row.but?.[verifier] ?? row.verdict;
      const verdicts = { skip: [], "test-key": [verdict, "valid"], "bad-key": [verdict, verdict] }[verdict] ?? [verdict];
      for (const [allowsTestKey, expected] of verdicts.entries()) {
        process.env.ZKPNET_ALLOW_TEST_KEY = allowsTestKey;
        assert.equal(await verdictOn(FILES.map(expand)), expected, `${base.base}, ${row.name}, test keys: ${allowsTestKey}`);
      }
    }
  });
}
program.stdin.end();
