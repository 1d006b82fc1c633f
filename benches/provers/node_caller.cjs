// Calls a module with snarkjs' interface, for libraries.py: node_caller.cjs MODULE FOLDER
"use strict";

const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");

/** @returns {Promise<void>} */
async function main() {
  const [, , name, folder] = process.argv;
  const library = require(name);
  const input = require(`${folder}/input.json`);
  const paths = [`${folder}/circuit.wasm`, `${folder}/circuit.zkey`];
  const bytes = paths.map((path) => new Uint8Array(readFileSync(path)));
  const circuit = await library.loadCircuit?.(...paths);
  /** @type {Record<string, () => Promise<{ proof: unknown, publicSignals: unknown }>>} */
  const calls = {
    "fullProve(paths)": () => library.groth16.fullProve(input, ...paths),
    "fullProve(bytes)": () => library.groth16.fullProve(input, ...bytes),
    ...(circuit && { loaded: () => circuit.fullProve(input) }),
  };
  const respond = console.log;
  // A circuit's log() must not get between the responses.
  console.log = console.error;
  respond(...Object.keys(calls));
  for await (const line of createInterface({ input: process.stdin })) {
    const { proof, publicSignals } = await calls[line]();
    respond(JSON.stringify([proof, publicSignals]));
  }
}

main();
