// Runs snarkjs' commands with its bundle for browsers, in memory and on one thread:
// snarkjs.cjs snarkjs.min.js WORD…
"use strict";

const { readFileSync, writeFileSync } = require("node:fs");

/** @type {(bundle: string) => any} */
const load = (bundle) => new Function(`${readFileSync(bundle, "utf8")}\nreturn snarkjs;`)();

/** @returns {Promise<void>} */
async function main() {
  const [, , bundle, ...words] = process.argv;
  const { curves, powersOfTau, r1cs, wtns, zKey } = load(bundle);
  const files = words.filter((word) => word.startsWith("/")).map((path) => new Uint8Array(readFileSync(path)));
  /** @type {any} */
  const out = { type: "mem" };
  const logger = { info: console.log, warn: console.log, error: console.error, debug() {} };
  /** @type {Record<string, () => Promise<unknown>>} */
  const commands = {
    "wtns check": () => wtns.check(...files, logger),
    "wtns export json": () => wtns.exportJson(...files),
    "r1cs info": () => r1cs.info(...files, logger),
    "zkey export verificationkey": () => zKey.exportVerificationKey(...files),
    "zkey export json": () => zKey.exportJson(...files),
    "powersoftau new": async () => powersOfTau.newAccumulator(await curves.getCurveFromName(words[2]), Number(words[3]), out),
    "powersoftau contribute": () => powersOfTau.contribute(...files, out, "name", "entropy"),
    "powersoftau verify": () => powersOfTau.verify(...files),
    "powersoftau prepare phase2": () => powersOfTau.preparePhase2(...files, out),
    "groth16 setup": () => zKey.newZKey(...files, out),
    "zkey contribute": () => zKey.contribute(...files, out, "name", "entropy"),
    "zkey verify": () => zKey.verifyFromR1cs(...files),
  };
  const result = await commands[String(Object.keys(commands).find((name) => words.join(" ").startsWith(name)))]();
  /** @type {(key: string, value: unknown) => unknown} */
  const decimal = (_, value) => (typeof value === "bigint" ? `${value}` : value);
  if (words.includes("out")) writeFileSync("out", out.data ?? JSON.stringify(result, decimal, 1));
  process.exit(result === false ? 1 : 0);
}

module.exports = { load };
if (process.argv[1] === __filename) main();
