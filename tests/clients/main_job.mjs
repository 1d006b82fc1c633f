// The main job with an installed JavaScript client. Arguments: a circuit's files, and a name.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { Client, verifyProof } from "zkpnet";

const [files, name] = process.argv.slice(2);
const read = (file) => JSON.parse(readFileSync(`${files}/${file}`));
const { types } = JSON.parse(readFileSync("node_modules/zkpnet/package.json"));
assert(existsSync(`node_modules/zkpnet/${types}`));

const client = new Client();
await client.addCircuit(name, { wasm: `${files}/own.wasm`, zkey: `${files}/circuit.zkey` });
const [key, signals] = [read("verification_key.json"), read("public.json")];

const { proof, publicSignals } = await client.fullProve(read("input.json"), name);
assert.deepEqual(publicSignals, signals);
assert(verifyProof(key, signals, proof));

const taskId = await client.submit({ circuit: name, witness: pathToFileURL(`${files}/circuit.wtns`) });
let last;
for await (const event of client.events({ taskId })) last = event;
assert.equal(last.data.status, "completed");
assert(verifyProof(key, signals, (await client.proof(taskId)).proof));

await assert.rejects(client.fullProve(read("bad_input.json"), name), /assertion failed/);
