// The caller of a module with snarkjs' interface, or of the JavaScript client. See callers.py.
//
//   caller.cjs PACKAGE_FOLDER
//   caller.cjs snarkjs.min.js
//   caller.cjs CLIENT/index.js [SERVER]
"use strict";

const { readFileSync } = require("node:fs");
const { resolve } = require("node:path");
const { createInterface } = require("node:readline");
const { load } = require("./snarkjs.cjs");

/** @typedef {Record<string, () => Promise<any>>} Calls */

/** @type {(name: string) => unknown} `require` parses each file once. */
const parsed = (name) => require(resolve(`${name}.json`));
const verified = () => ["key", "public", "proof"].map(parsed);

/** @type {(library: any, isBundle: boolean) => Promise<Calls>} */
async function ofLibrary(library, isBundle) {
  if (!isBundle && (await library.engine()).name !== "addon") throw new Error("the addon does not load");
  /** @type {Record<string, any>} */
  const kept = {};
  /** @type {(name: string) => unknown} snarkjs' bundle cannot open files. */
  const file = (name) => (isBundle ? (kept[name] ??= new Uint8Array(readFileSync(name))) : name);
  return {
    "groth16.fullProve": () => library.groth16.fullProve(parsed("input"), file("circuit.wasm"), file("circuit.zkey")),
    "groth16.verify": () => library.groth16.verify(...verified()),
    "circuit.fullProve": async () =>
      (kept.circuit ??= await library.loadCircuit("circuit.wasm", "circuit.zkey")).fullProve(parsed("input")),
  };
}

/** @type {(zkpnet: any, server?: string) => Calls} */
function ofClient(zkpnet, server) {
  const client = new zkpnet.Client({ server });
  return {
    fullProve: () => client.fullProve(parsed("input"), "measured"),
    verifyProof: () => zkpnet.verifyProof(...verified(), { allowTestKey: true }),
  };
}

/** @returns {Promise<void>} */
async function main() {
  const [, , path, server] = process.argv;
  const isBundle = path.endsWith(".min.js");
  const calls = path.endsWith("/index.js")
    ? ofClient(await import(path), server)
    : await ofLibrary(isBundle ? load(path) : require(path), isBundle);
  const respond = console.log;
  // A circuit's log() must not get between the responses.
  console.log = console.error;
  respond("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    const result = await calls[line]();
    respond(JSON.stringify(result.proof ? [result.proof, result.publicSignals] : result));
  }
  process.exit(0);
}

main();
