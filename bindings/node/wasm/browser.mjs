// The package in a browser. bindings/wasm/bundle.mjs bundles this file with all that it imports.
import { createApi } from "../api.js";
import { offerTerminate } from "../curves.js";
import packed from "../dist/module.js";
import { wrongArgument } from "../errors.js";
import { isA, partsOf, pathOf } from "../forms.js";
import { wasmBackend } from "./backend.js";
import { Download } from "./download.js";
import { inMemory, seekable } from "./sources.js";

/** @typedef {import("./team.js").Host} Host */

/** @type {(kind: string, address: string) => string} */
const absolute = (kind, address) => {
  try {
    return new Request(address).url;
  } catch {
    // The browser's message would repeat a password.
    throw wrongArgument(`${kind}: cannot use this URL: give an absolute one, without a user name or password`);
  }
};

/** @type {Host["sourceOf"]} */
const sourceOf = (kind, file) => {
  const address = isA("URL", file) ? String(file) : pathOf(file);
  if (address !== undefined) {
    const url = absolute(kind, address);
    return { kind, url, open: (signal, report) => new Download(kind, url, signal, report).open() };
  }
  if (!isA("Blob", file) && !isA("File", file)) return inMemory(kind, partsOf(kind, file, "a URL, a Blob"));
  const blob = /** @type {Blob} */ (file);
  /** @type {(start: number, end: number) => Promise<Uint8Array>} */
  const copy = (start, end) => blob.slice(start, end).arrayBuffer().then((it) => new Uint8Array(it), (cause) => {
    throw new Error(`${kind}: cannot be read, and may have changed since it was chosen`, { cause });
  });
  return { kind, open: (_, report) => Promise.resolve(seekable(blob.size, copy, report)) };
};

/** @type {Host["unpack"]} */
const unpack = async (base64) => {
  const text = atob(base64);
  const gzipped = new Uint8Array(text.length);
  for (let place = 0; place < text.length; place++) gzipped[place] = text.charCodeAt(place);
  const stream = new Response(gzipped).body?.pipeThrough(new DecompressionStream("gzip"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
};

/** @type {string | undefined} A script of another origin, such as a CDN, could not be a worker. */
let script;

/** @type {Host["startWorker"]} */
const startWorker = (died, receive) => {
  script ??= URL.createObjectURL(new Blob([packed.worker], { type: "text/javascript" }));
  const worker = new Worker(script, { name: "zkpnet" });
  worker.onmessage = ({ data }) => receive(data);
  worker.onmessageerror = () => died("its response was lost");
  worker.onerror = (event) => {
    event.preventDefault();
    died(event.message ?? "the browser gave no reason");
  };
  return worker;
};

const api = createApi(wasmBackend({
  packed,
  unpack,
  // A server that renders the page may import this file, too.
  cores: globalThis.navigator?.hardwareConcurrency,
  crypto: globalThis.crypto,
  testKeyRemedy: "configure({ allowTestKeys: true })",
  startWorker,
  sourceOf,
}));
offerTerminate();

export const { groth16, wtns, zKey, powersOfTau, r1cs, plonk, fflonk, curves, loadCircuit, engine, configure } = api;
export default api;
