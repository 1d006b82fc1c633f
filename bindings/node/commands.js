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

/** @type {(result: import("./runner.js").Result) => string | undefined} */
const reasonOf = ({ lines }) => lines.at(-1)?.[1];

/** @type {(result: import("./runner.js").Result) => boolean} */
const verdict = (result) => result.isDone || refused(false, reasonOf(result));

/** @type {(value: unknown) => string | undefined} */
const optional = (value) => (value ? `${value}` : undefined);

/** @type {(entropy: unknown) => string} As text, a Buffer would lose about half of its bytes. */
const entropyOf = (entropy) => (Buffer.isBuffer(entropy) ? entropy.toString("hex") : optional(entropy) ?? "");

/** @type {(run: Run, kind: "r1cs" | "ptau" | "zkey", file: unknown, options: unknown[]) => Promise<unknown>} */
async function exportJson(run, kind, file, options) {
  const result = await run({ inputs: { [kind]: file } }, options, (command, inputs) => command.exportJson(kind, inputs[kind]));
  return JSON.parse(textOf(result.output));
}

/**
 * The steps that both phases of a ceremony have.
 *
 * @param {Run} run
 * @param {"zkey" | "ptau"} kind
 * @returns {Pick<Api["zKey"], "contribute" | "beacon" | "exportJson">}
 */
function phaseOf(run, kind) {
  return {
    exportJson: (file, ...options) => exportJson(run, kind, file, options),
    async contribute(old, output, name, entropy, ...options) {
      const { hash } = await run({ inputs: { [kind]: old }, output }, options, (command, inputs, to) =>
        command.contribute(kind === "zkey", inputs[kind], to, optional(name), entropyOf(entropy)));
      return hash;
    },
    async beacon(old, output, name, value, exponent, ...options) {
      try {
        const { hash } = await run({ inputs: { [kind]: old }, output }, options, (command, inputs, to) =>
          command.beacon(kind === "zkey", inputs[kind], to, optional(name), [String(value), String(exponent)]));
        return hash;
      } catch (/** @type {any} */ error) {
        if (error?.code !== "ZKPNET_INVALID_ARGUMENT" || error instanceof TypeError) throw error;
        loggerIn(options)?.error?.(error.message);
        return refused(/** @type {const} */ (false), error.message);
      }
    },
  };
}

/**
 * The steps for contributors with other programs: challenges, and bellman's format.
 *
 * @param {Run} run
 * @returns {{ [Group in "zKey" | "powersOfTau"]: Partial<Api[Group]> }}
 */
function exchangesOf(run) {
  /** @type {(isKey: boolean) => Api["zKey"]["bellmanContribute"]} */
  const respond = (isKey) => async (curve, challenge, output, entropy, ...options) =>
    (await run({ inputs: { challenge }, output }, options, (command, { challenge }, to) =>
      command.respond(isKey, String(curve?.name), challenge, to, entropyOf(entropy)))).hash;
  return {
    zKey: {
      async exportBellman(zkey, output, ...options) {
        await run({ inputs: { zkey }, output }, options, (command, { zkey }, to) => command.exportExchange(true, zkey, to));
      },
      bellmanContribute: respond(true),
      importBellman: (zkey, response, output, name, ...options) =>
        run({ inputs: { zkey, response }, output }, options, (command, { zkey, response }, to) =>
          command.importBellman(zkey, response, to, optional(name))).then(verdict),
    },
    powersOfTau: {
      exportChallenge: async (ptau, output, ...options) =>
        (await run({ inputs: { ptau }, output }, options, (command, { ptau }, to) => command.exportExchange(false, ptau, to))).hash,
      async challengeContribute(...given) {
        await respond(false)(...given);
      },
      importResponse: async (ptau, response, output, name, hasPoints, ...options) =>
        (await run({ inputs: { ptau, response }, output }, options, (command, { ptau, response }, to) =>
          command.importResponse(ptau, response, to, optional(name), Boolean(hasPoints)))).hash,
    },
  };
}

/**
 * @param {{ curve: string }} header The curve's name, and the sizes.
 * @param {() => Uint8Array} exportNow
 * @returns {ReturnType<Api["r1cs"]["info"]>}
 */
async function infoOf({ curve: name, ...sizes }, exportNow) {
  /** @type {any} */
  const curve = await curves.getCurveFromName(name);
  /** @type {(_: string, value: unknown) => unknown} ffjavascript's elements are in Montgomery form. */
  const element = (_, value) => typeof value !== "string"
    ? value
    : new Uint8Array(Buffer.from(((BigInt(value) << 256n) % curve.r).toString(16).padStart(64, "0"), "hex")).reverse();
  /** @type {any} */
  const info = { n8: 32, prime: curve.r, curve, ...sizes };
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
  const exchanges = exchangesOf(run);
  /** @type {Api["powersOfTau"]["preparePhase2"]} */
  const preparePhase2 = async (ptau, output, ...options) => {
    await run({ inputs: { ptau }, output }, options, (command, { ptau }, to) => command.preparePowers(ptau, to));
  };
  return {
    ownContract: async (zkey, ...options) =>
      textOf((await run({ inputs: { zkey } }, options, (command, { zkey }) => command.contract(zkey))).output),
    zKey: {
      ...phaseOf(run, "zkey"),
      ...exchanges.zKey,
      async newZKey(r1cs, ptau, output, ...options) {
        const result = await run({ inputs: { r1cs, ptau }, output }, options, (command, { r1cs, ptau }, to) => command.newKey(r1cs, ptau, to));
        return result.isDone ? result.hash : refused(/** @type {const} */ (-1), reasonOf(result));
      },
      verifyFromR1cs: (r1cs, ptau, zkey, ...options) =>
        run({ inputs: { r1cs, ptau, zkey } }, options, (command, { r1cs, ptau, zkey }) => command.verifyKey(false, r1cs, ptau, zkey))
          .then(verdict),
      async verifyFromInit(initial, ptau, zkey, ...options) {
        const result = await run({ inputs: { initial, ptau, zkey } }, options, (command, { initial, ptau, zkey }) =>
          command.verifyKey(true, initial, ptau, zkey));
        // The first line says that the check trusts the first key, which every caller must hear.
        if (!loggerIn(options)?.warn) console.warn(`zkpnet-prover: ${result.lines[0][1]}`);
        return verdict(result);
      },
    },
    powersOfTau: {
      ...phaseOf(run, "ptau"),
      ...exchanges.powersOfTau,
      newAccumulator: async (curve, power, output, ...options) =>
        (await run({ inputs: {}, output }, options, (command, _, to) => command.newPowers(String(curve?.name), String(power), to))).hash,
      preparePhase2,
      convert: preparePhase2,
      truncate: (ptau, prefix, ...options) =>
        run({ inputs: { ptau } }, options, (command, { ptau }) => command.truncatePowers(ptau, String(prefix))).then(verdict),
      verify: (ptau, ...options) => run({ inputs: { ptau } }, options, (command, { ptau }) => command.verifyPowers(ptau)).then(verdict),
    },
    r1cs: {
      async info(r1cs, ...options) {
        const { output } = await run({ inputs: { r1cs } }, options, (command, { r1cs }) => command.info(r1cs));
        return infoOf(JSON.parse(textOf(output)), deferredExport(addon, r1cs));
      },
      exportJson: (r1cs, ...options) => exportJson(run, "r1cs", r1cs, options),
    },
    wtns: {
      check: async (r1cs, wtns, ...options) =>
        (await run({ inputs: { r1cs, wtns } }, options, (command, { r1cs, wtns }) => command.checkWitness(r1cs, wtns))).isDone,
    },
  };
}

module.exports = { commandsOf };
