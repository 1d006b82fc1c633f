// Chooses what proves in Node.js, and tells the user about it.
"use strict";

const { commandsOf } = require("./commands.js");
const { forwardWitnesses } = require("./forward.js");
const { nativeBackend } = require("./native.js");
const { retryChangingFiles } = require("./retry.js");
const { defaults } = require("./settings.js");
const { isSet, loadAddon, logProof } = require("./system.js");

/** @typedef {import("./api.js").Backend} Backend */

/**
 * The first proof or witness warns, and not the import: a server that only renders a page imports the package too.
 *
 * @param {Backend} backend
 * @param {Error} reason
 * @returns {Backend}
 */
function warningOnce(backend, reason) {
  let hasWarned = false;
  /** @type {<Given extends unknown[], T>(work: (...given: Given) => T) => (...given: Given) => T} */
  const warning = (work) => (...given) => {
    if (!hasWarned) console.warn(`${reason.message}\nUsing WebAssembly, which is much slower. ZKPNET_ENGINE=wasm turns this warning off.`);
    hasWarned = true;
    return work(...given);
  };
  return { ...backend, load: warning(backend.load), prove: warning(backend.prove), calculate: warning(backend.calculate) };
}

/**
 * Some SDKs have snarkjs compiled in, so only the running program shows what proves.
 *
 * @param {Backend} backend
 * @param {string} engine
 * @returns {Backend}
 */
function loggingProofs(backend, engine) {
  /** @type {(prove: () => Promise<string[]>) => Promise<string[]>} */
  const logged = async (prove) => {
    const began = Date.now();
    const texts = await prove();
    logProof(engine, began);
    return texts;
  };
  return {
    ...backend,
    prove: (...given) => logged(() => backend.prove(...given)),
    async load(...given) {
      const circuit = await backend.load(...given);
      return { ...circuit, prove: (...given) => logged(() => circuit.prove(...given)) };
    },
  };
}

/** @returns {{ backend: Backend, commands?: ReturnType<typeof commandsOf> }} */
function chooseEngine() {
  defaults.allowTestKeys = () => isSet("ZKPNET_ALLOW_TEST_KEY");
  defaults.strictInputs = () => isSet("ZKPNET_STRICT_INPUTS");
  /** @type {(backend: Backend, engine: string) => Backend} */
  const complete = (backend, engine) => loggingProofs(forwardWitnesses(retryChangingFiles(backend)), engine);
  try {
    const addon = loadAddon();
    return { backend: complete(nativeBackend(addon), "addon"), commands: commandsOf(addon) };
  } catch (/** @type {any} */ reason) {
    const backend = require("./wasm/node.js").fallback(reason);
    return { backend: complete(reason.isChosen ? backend : warningOnce(backend, reason), "wasm") };
  }
}

module.exports = { chooseEngine };
