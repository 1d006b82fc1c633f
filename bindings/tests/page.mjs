// The globals that the functions of browser.mjs find in their page.
import * as snarkjs from "./node_modules/snarkjs/dist/browser.mjs";

/** Those that the package has started and not yet ended. */
const workers = new Set();

class Watched extends Worker {
  constructor(...values) {
    super(...values);
    workers.add(this);
  }

  terminate() {
    workers.delete(this);
    super.terminate();
  }

  /** As when the browser ends a worker, no event follows. */
  kill() {
    super.terminate();
  }
}

Object.assign(globalThis, { snarkjs, workers, Worker: Watched });
