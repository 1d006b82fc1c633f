// The functions of snarkjs that builds call. Each runs the offline command of the same purpose.
"use strict";

const { Buffer, constants } = require("node:buffer");
const { failure } = require("./errors.js");
const { curves } = require("./ffjavascript.js");
const { deferredExport, loggerIn, runnerOf } = require("./runner.js");

/**
 * @typedef {import("./api.js").Api} Api
 * @typedef {import("./runner.js").Run} Run
 */

/**
 * @param {Uint8Array} bytes
 * @returns {string}
 */
function textOf({ buffer, byteOffset, length }) {
  if (length <= constants.MAX_STRING_LENGTH) return Buffer.from(buffer, byteOffset, length).toString();
  throw failure("ZKPNET_UNSUPPORTED", "this export is too large for a string, but the command `snarkjs` can write it to a file");
}

/**
 * snarkjs reports some failures only by its result. Few programs look at that, so the reason is always told.
 *
 * @template T
 * @param {T} result
 * @param {string | undefined} reason
 * @returns {T}
 */
function refused(result, reason) {
  console.warn(`zkpnet-prover: ${reason}`);
  return result;
}

/**
 * The steps that both phases of a ceremony have.
 *
 * @param {Run} run
 * @param {string} group The first word of their commands.
 * @param {string} kind
 * @param {number} place Which of the commands' hashes is the result.
 * @returns {Pick<Api["zKey"], "contribute" | "beacon">}
 */
function contributionsOf(run, group, kind, place) {
  /** @type {(values: object) => string[]} */
  const flagsOf = (values) => Object.entries(values).filter(([, it]) => it).map(([name, it]) => `--${name}=${it}`);
  return {
    async contribute(old, output, name, entropy, ...options) {
      // As text, a Buffer would lose about half of its bytes.
      const flags = flagsOf({ name, entropy: Buffer.isBuffer(entropy) ? entropy.toString("hex") : entropy });
      return (await run(`${group} contribute`, { flags, inputs: { [kind]: old }, output }, options)).hashes[place];
    },
    async beacon(old, output, name, hash, exponent, ...options) {
      const line = { flags: flagsOf({ name }), inputs: { [kind]: old }, output, last: [hash, exponent] };
      try {
        return (await run(`${group} beacon`, line, options)).hashes[place];
      } catch (/** @type {any} */ error) {
        if (error?.code !== "ZKPNET_INVALID_ARGUMENT" || error instanceof TypeError) throw error;
        loggerIn(options)?.error?.(error.message);
        return refused(/** @type {const} */ (false), error.message);
      }
    },
  };
}

/**
 * @param {string[]} lines What `r1cs info` says.
 * @param {() => Uint8Array} exportNow
 * @returns {ReturnType<Api["r1cs"]["info"]>}
 */
async function infoOf(lines, exportNow) {
  const [name, ...counts] = lines.map((line) => line.split(": ")[1]);
  const [nVars, nConstraints, nPrvInputs, nPubInputs, nLabels, nOutputs] = counts.map(Number);
  /** @type {any} */
  const curve = await curves.getCurveFromName(name);
  /** @type {(_: string, value: unknown) => unknown} ffjavascript's elements are in Montgomery form. */
  const element = (_, value) => typeof value !== "string"
    ? value
    : new Uint8Array(Buffer.from(((BigInt(value) << 256n) % curve.r).toString(16).padStart(64, "0"), "hex")).reverse();
  /** @type {any} */
  const info = { n8: 32, prime: curve.r, curve, nVars, nOutputs, nPubInputs, nPrvInputs, nLabels, nConstraints };
  /** @type {unknown} */
  let constraints;
  return Object.defineProperties({ ...info, useCustomGates: false, customGates: [], customGatesUses: [] }, {
    F: { configurable: true, get: () => curve.Fr },
    // Most callers want only the sizes, and these can take gigabytes.
    constraints: { configurable: true, get: () => (constraints ??= JSON.parse(textOf(exportNow()), element).constraints) },
  });
}

/**
 * @param {import("./native.js").Addon} addon
 * @returns {{ [Group in "zKey" | "powersOfTau" | "r1cs" | "wtns"]: Partial<Api[Group]> }
 *   & { ownContract(zkey: unknown, ...options: unknown[]): Promise<string> }}
 */
function commandsOf(addon) {
  const run = runnerOf(addon);
  /** @type {(name: string, inputs: Record<string, unknown>, options: unknown[]) => Promise<string>} */
  const text = async (name, inputs, options) => {
    const output = { type: "mem", data: new Uint8Array() };
    await run(name, { inputs, output }, options);
    return textOf(output.data);
  };
  /** @type {(name: string, inputs: Record<string, unknown>, options: unknown[]) => Promise<boolean>} */
  const verdict = async (name, inputs, options) => {
    const { isDone, lines } = await run(name, { inputs }, options);
    return isDone || refused(false, lines.at(-1));
  };
  return {
    ownContract: (zkey, ...options) => text("zkey export solidityverifier", { zkey }, options),
    zKey: {
      ...contributionsOf(run, "zkey", "zkey", 1),
      async newZKey(r1cs, ptau, output, ...options) {
        const { isDone, lines, hashes } = await run("groth16 setup", { inputs: { r1cs, ptau }, output }, options);
        return isDone ? hashes[0] : refused(/** @type {const} */ (-1), lines.at(-1));
      },
      verifyFromR1cs: (r1cs, ptau, zkey, ...options) => verdict("zkey verify", { r1cs, ptau, zkey }, options),
      exportJson: (zkey, ...options) => text("zkey export json", { zkey }, options).then(JSON.parse),
    },
    powersOfTau: {
      ...contributionsOf(run, "powersoftau", "ptau", 0),
      newAccumulator: async (curve, power, output, ...options) =>
        (await run("powersoftau new", { first: [curve?.name, power], output }, options)).hashes[0],
      async preparePhase2(ptau, output, ...options) {
        await run("powersoftau prepare phase2", { inputs: { ptau }, output }, options);
      },
      verify: (ptau, ...options) => verdict("powersoftau verify", { ptau }, options),
      exportJson: (ptau, ...options) => text("powersoftau export json", { ptau }, options).then(JSON.parse),
    },
    r1cs: {
      info: async (r1cs, ...options) =>
        infoOf((await run("r1cs info", { inputs: { r1cs } }, options)).lines, deferredExport(addon, r1cs)),
      exportJson: (r1cs, ...options) => text("r1cs export json", { r1cs }, options).then(JSON.parse),
    },
    wtns: { check: async (r1cs, wtns, ...options) => (await run("wtns check", { inputs: { r1cs, wtns } }, options)).isDone },
  };
}

module.exports = { commandsOf };
