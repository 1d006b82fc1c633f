// Calls of `clients/js` that the TypeScript compiler must accept. This program does not run.

import { Client, verifyProof } from "zkpnet";

interface AgeInputs {
  birth: Uint16Array;
  salt: bigint;
}
declare const inputs: AgeInputs;
declare const key: object;

const client = new Client("http://127.0.0.1:1", "zkp_key");
await client.addCircuit("age", { wasm: "age.wasm", zkey: new Uint8Array() }, { replace: true });
await client.prove({ circuit: "age", inputs }, { idempotencyKey: "order-1" });
const { proof, publicSignals } = await client.fullProve(inputs, "age");
verifyProof(key, publicSignals.map(BigInt), proof);
verifyProof(key, publicSignals, proof, { allowTestKey: true });
