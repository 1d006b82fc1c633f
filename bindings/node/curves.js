// snarkjs' users end its threads with `globalThis.curve_bn128.terminate()`. Ours keep no process
// alive, so the call only has to exist.
"use strict";

/** @returns {Promise<void>} */
const terminate = () => Promise.resolve();

/**
 * ffjavascript sets these variables to null when it is loaded, as by circomlibjs. From then on, it
 * takes any truthy value for its own curve. Only a falsy value with the method suits both.
 *
 * @returns {void}
 */
function offerTerminate() {
  for (const name of ["curve_bn128", "curve_bls12381"]) {
    const curve = Reflect.get(globalThis, name);
    if (curve === undefined) Reflect.set(globalThis, name, { terminate });
    if (curve === null) {
      Reflect.defineProperty(Boolean.prototype, "terminate", { value: terminate, configurable: true });
      Reflect.set(globalThis, name, false);
    }
  }
}

module.exports = { offerTerminate };
