// Reduces the inputs of `fullProve` as snarkjs does, because the service refuses to.

import { moduli } from "./groth16.js";

/** The names can come from a server's clients, so their number is bounded. */
const WARNINGS_MAX = 100;

/** @type {Set<string>} */
const warned = new Set();

/**
 * @param {import("./index.js").Inputs} inputs As JSON has them, so large numbers are text.
 * @param {() => Promise<import("./index.js").Circuit>} describe Asks the service for the circuit.
 * @returns {Promise<import("./index.js").Inputs>}
 */
export async function reduced(inputs, describe) {
  if (/^(1|true)$/i.test(Reflect.get(globalThis, "process")?.env?.ZKPNET_STRICT_INPUTS ?? "")) return inputs;
  // BN254 has the smaller modulus, so most calls need no further request.
  if (reductions(inputs, moduli.bn254).size === 0) return inputs;
  const { curve, circuit_type: type } = await describe();
  // A built-in circuit has no meaning in snarkjs.
  if (type !== "circom") return inputs;
  const changed = reductions(inputs, moduli[curve]);
  for (const name of changed.keys()) {
    if (warned.has(name) || warned.size === WARNINGS_MAX) continue;
    warned.add(name);
    console.warn(
      `zkpnet: the input ${JSON.stringify(name)} is at or above the field's modulus, so it was reduced, as in snarkjs. ` +
        "Set ZKPNET_STRICT_INPUTS=1 to refuse such inputs.",
    );
  }
  return { ...inputs, ...Object.fromEntries(changed) };
}

/**
 * @param {import("./index.js").Inputs} inputs
 * @param {bigint} modulus
 * @returns {Map<string, unknown>} The inputs that change, with their new values.
 */
function reductions(inputs, modulus) {
  /** @type {(key: string, value: unknown) => unknown} */
  const reduce = (_, value) => {
    const isNumber = typeof value === "string" && /^([+-]?\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i.test(value.trim());
    // The service takes a negative remainder as snarkjs does.
    return isNumber && BigInt(value) / modulus !== 0n ? String(BigInt(value) % modulus) : value;
  };
  const changed = new Map();
  for (const [name, value] of Object.entries(inputs)) {
    const text = JSON.stringify(value, reduce);
    if (text !== JSON.stringify(value)) changed.set(name, JSON.parse(text));
  }
  return changed;
}
