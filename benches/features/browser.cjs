// The caller of a script with snarkjs' interface in Chromium: browser.cjs SCRIPT. See callers.py.
"use strict";

const { readFileSync } = require("node:fs");
const { resolve } = require("node:path");
const { createInterface } = require("node:readline");

/**
 * Runs in the page. The first call includes loading the script.
 * @param {string} name
 * @param {unknown[]} values
 * @returns {Promise<unknown>}
 */
async function call(name, values) {
  const page = /** @type {any} */ (window);
  if (!page.snarkjs) {
    await new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("script"), { src: "/prover.js", onload, onerror }));
    });
    page.snarkjs.configure?.({ allowTestKeys: true });
  }
  const result = await page.snarkjs.groth16[name](...values);
  return result.proof ? [result.proof, result.publicSignals] : result;
}

/** @type {(name: string) => unknown} */
const parsed = (name) => require(resolve(`${name}.json`));

/** @returns {Promise<void>} */
async function main() {
  // The type checker would follow a literal path, and the tests have no types.
  const launcher = "../../bindings/tests/launcher.mjs";
  const browser = await (await import(launcher)).launch();
  /** @type {(request: unknown, response: { end(body: Uint8Array): void }) => void} */
  const serveScript = (_, response) => response.end(readFileSync(process.argv[2]));
  browser.routes["/prover.js"] = serveScript;
  /** @type {Record<string, () => Promise<unknown>>} */
  const calls = {
    "groth16.fullProve": () => browser.run(call, "fullProve", [parsed("input"), "/circuit.wasm", "/circuit.zkey"]),
    "groth16.verify": () => browser.run(call, "verify", ["key", "public", "proof"].map(parsed)),
  };
  try {
    console.log("ready");
    for await (const line of createInterface({ input: process.stdin })) {
      console.log(JSON.stringify(await calls[line]()));
    }
  } finally {
    await browser.close();
  }
}

main();
