// Calls a script with snarkjs' interface in Chromium, for browser.py:
// browser_caller.cjs SCRIPT FOLDER SETTINGS
"use strict";

const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");

/**
 * Runs in the page. The first call includes loading the script.
 * @param {unknown} input
 * @param {unknown} settings
 * @returns {Promise<object>}
 */
async function fullProve(input, settings) {
  const page = /** @type {any} */ (window);
  const start = performance.now();
  if (!page.snarkjs) {
    await new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("script"), { src: "/prover.js", onload, onerror }));
    });
    page.snarkjs.configure?.(settings);
  }
  const result = await page.snarkjs.groth16.fullProve(input, "/circuit.wasm", "/circuit.zkey");
  const seconds = (performance.now() - start) / 1000;
  return { ...result, seconds, engine: await page.snarkjs.engine?.() };
}

/**
 * Runs in the page. All proofs have the same input, so they must have the same public signals.
 * @param {{ proof: unknown, publicSignals: string[] }[]} results
 * @returns {Promise<boolean>}
 */
async function verify(results) {
  const script = await (await fetch("/prover.js")).text();
  const { groth16, zKey } = new Function(`${script}\nreturn snarkjs;`)();
  const key = await zKey.exportVerificationKey("/circuit.zkey");
  for (const { proof, publicSignals } of results) {
    if (`${publicSignals}` !== `${results[0].publicSignals}`) return false;
    if (!(await groth16.verify(key, publicSignals, proof))) return false;
  }
  return true;
}

/** @returns {Promise<void>} */
async function main() {
  const [, , script, folder, settings] = process.argv;
  // The type checker would follow a literal path, and the tests have no types.
  const launcher = "../../bindings/tests/launcher.mjs";
  const browser = await (await import(launcher)).launch({ folder });
  /** @type {(request: unknown, response: { end(body: Uint8Array): void }) => void} */
  const serveScript = (_, response) => response.end(readFileSync(script));
  browser.routes["/prover.js"] = serveScript;
  /** @type {Record<string, () => Promise<unknown>>} */
  const calls = {
    fullProve: () => browser.run(fullProve, require(`${folder}/input.json`), JSON.parse(settings)),
    verify: () => browser.run(verify, JSON.parse(readFileSync("results.json", "utf8"))),
  };
  try {
    console.log(...Object.keys(calls));
    for await (const line of createInterface({ input: process.stdin })) {
      console.log(JSON.stringify(await calls[line]()));
    }
  } finally {
    await browser.close();
  }
}

main();
