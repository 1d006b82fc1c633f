// Proves with the files that the visitor chooses. docs/browser.md explains the calls.
"use strict";

/** @type {typeof import("../../../bindings/node/index")} The global of browser.js. */
const prover = Reflect.get(globalThis, "snarkjs");
const STAGES = {
  load: "Step 1 of 3: loading the key",
  witness: "Step 2 of 3: computing the witness",
  prove: "Step 3 of 3: proving",
};

/** @type {(id: string) => any} */
const element = (id) => document.getElementById(id);

/**
 * @param {"idle" | "running" | "done" | "cancelled" | "error"} state
 * @param {string} text
 * @returns {void}
 */
function show(state, text) {
  const isRunning = state === "running";
  const hadFocus = document.activeElement instanceof HTMLButtonElement;
  document.body.dataset.state = state;
  element("status").textContent = state === "error" ? "" : text;
  element("error").textContent = state === "error" ? text : "";
  element("files").disabled = element("prove").disabled = isRunning;
  element("cancel").disabled = !isRunning;
  // A disabled button would lose the keyboard's place.
  if (hadFocus) element(isRunning ? "cancel" : "prove").focus();
  // On a phone, the form fills the screen.
  if (state !== "idle") element("error").scrollIntoView({ block: "nearest" });
}

/**
 * @param {{ stage: keyof typeof STAGES, done: number, total: number }} progress
 * @returns {void}
 */
function onProgress({ stage, done, total }) {
  // A screen reader announces every change of this text.
  if (element("status").textContent !== STAGES[stage]) element("status").textContent = STAGES[stage];
  if (done > 0 && total > 0) element("progress").value = done / total;
  else element("progress").removeAttribute("value");
}

/**
 * @param {string} name
 * @param {object} value
 * @returns {void}
 */
function offer(name, value) {
  const json = JSON.stringify(value, null, 1);
  element(name).textContent = json;
  element(`save-${name}`).href = `data:application/json,${encodeURIComponent(json)}`;
}

/**
 * @param {File} file
 * @returns {Promise<object>}
 */
async function readInputs(file) {
  /** @type {string} Unlike `file.text()`, this also reads the UTF-16 that PowerShell writes. */
  const text = await new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = () => reject(new Error(`${file.name} cannot be read. If you have changed it, choose it again.`));
    reader.readAsText(file);
  });
  try {
    JSON.parse(text);
  } catch (error) {
    // The rest of the browser's message can quote a secret.
    const place = String(error).match(/line \d+ column \d+/);
    const advice = 'It must hold one object, such as {"x": 12}, without comments, NaN or trailing commas.';
    throw new Error(`${file.name} is not valid JSON${place ? ` at ${place}` : ""}. ${advice}`);
  }
  // JSON.parse rounds numbers above 2 ** 53, so each number becomes a string first.
  const stringOrNumber = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;
  return JSON.parse(text.replace(stringOrNumber, (it) => (it[0] === '"' ? it : `"${it.replace(/\.0+$/, "")}"`)));
}

/**
 * @param {Event} submit
 * @returns {Promise<void>}
 */
async function proveChosenFiles(submit) {
  submit.preventDefault();
  const [wasm, zkey, inputs] = ["wasm", "zkey", "inputs"].map((id) => element(id).files[0]);
  const [controller, began] = [new AbortController(), performance.now()];
  element("cancel").onclick = () => controller.abort();
  show("running", STAGES.load);
  element("progress").removeAttribute("value");
  try {
    const options = { signal: controller.signal, onProgress };
    const { proof, publicSignals } = await prover.groth16.fullProve(await readInputs(inputs), wasm, zkey, options);
    offer("proof", proof);
    offer("public", publicSignals);
    show("done", `Proved and verified in ${((performance.now() - began) / 1000).toFixed(2)} s.`);
  } catch (error) {
    if (controller.signal.aborted) show("cancelled", "Cancelled.");
    else show("error", error instanceof Error ? error.message : String(error));
  }
}

if (prover) {
  element("form").onsubmit = proveChosenFiles;
  element("form").onchange = () => show("idle", "");
  element("test-keys").onchange = () => prover.configure({ allowTestKeys: element("test-keys").checked });
} else {
  show("error", "browser.js is missing. Copy it from the folder dist of the package zkpnet-prover to this page's folder.");
  element("prove").disabled = true;
}
