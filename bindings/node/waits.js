// Waits that end even while a test runner mocks the timers.
"use strict";

const { MessageChannel } = require("node:worker_threads");

/** @returns {Promise<void>} Lets the event loop handle other work. */
function nextTurn() {
  const { port1, port2 } = new MessageChannel();
  port2.postMessage(null);
  return new Promise((resolve) => port1.once("message", resolve)).then(() => port1.close());
}

/**
 * @param {number} milliseconds
 * @returns {Promise<void>}
 */
async function pause(milliseconds) {
  // A port with a listener keeps the process alive, which this kind of wait does not.
  const { port1 } = new MessageChannel();
  port1.on("message", () => {});
  await Reflect.get(Atomics, "waitAsync")(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds).value;
  port1.close();
}

module.exports = { nextTurn, pause };
