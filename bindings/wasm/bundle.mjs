// Embeds the module in JavaScript, and writes bindings/node/dist. scripts/wasm.sh runs this.
// A separate .wasm file would need a setting in most bundlers.
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { blank } from "../node/wasm/compile.js";

/** @typedef {[start: number, end: number]} Range */

const CODE_SECTION = 10;

/**
 * @param {Uint8Array} module
 * @returns {Range[]}
 */
function functionBodies(module) {
  let at = 8;
  /** @type {() => number} */
  const number = () => (module[at] < 128 ? module[at++] : module[at++] - 128 + 128 * number());
  /** @type {() => Range} */
  const sized = () => {
    const size = number();
    return [at, at += size];
  };
  while (module[at++] !== CODE_SECTION) sized();
  number();
  return Array.from({ length: number() }, sized);
}

/**
 * Finds the functions with `f64x2.relaxed_madd` or `relaxed_nmadd`. The bytes of these could also
 * be part of a constant. So they are changed to no known instruction, and the validator decides.
 *
 * @param {Uint8Array} module
 * @returns {Range[]}
 */
function relaxedBodies(module) {
  const changed = module.slice();
  const suspects = functionBodies(module).filter(([start, end]) => {
    let hasBytes = false;
    for (let at = start; at < end; at++) {
      if (module[at] !== 0xfd || ![0x87, 0x88].includes(module[at + 1]) || module[at + 2] !== 0x02) continue;
      changed.set([0xfd, 0xff, 0x03], at);
      hasBytes = true;
    }
    return hasBytes;
  });
  /** @type {(kept?: Range) => boolean} */
  const isValidWith = (kept) => WebAssembly.validate(blank(changed.slice(), suspects.filter((it) => it !== kept)));
  if (!isValidWith()) throw new Error("the module has other instructions that this Node.js lacks");
  return suspects.filter((body) => !isValidWith(body));
}

/**
 * @param {string[]} words
 * @returns {string}
 */
function esbuild(...words) {
  return execFileSync("esbuild", ["--bundle", "--minify", "--target=es2020", "--log-level=warning", ...words], { encoding: "utf8" });
}

const module = new Uint8Array(readFileSync(process.argv[2]));
process.chdir(fileURLToPath(new URL("../node", import.meta.url)));
/** @type {import("../node/wasm/compile.js").Packed} */
const packed = {
  relaxed: relaxedBodies(module),
  worker: esbuild("wasm/worker.js"),
  module: gzipSync(module, { level: 9 }).toString("base64"),
};
mkdirSync("dist", { recursive: true });
writeFileSync("dist/module.js", `module.exports = ${JSON.stringify(packed)};\n`);
esbuild("wasm/browser.mjs", "--format=esm", "--outfile=dist/browser.mjs");
esbuild("wasm/browser.mjs", "--global-name=snarkjs", "--outfile=dist/browser.js");
