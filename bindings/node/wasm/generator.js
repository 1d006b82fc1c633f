// Runs witness generators in the host's engine. bindings/wasm/src/engine.rs declares these imports.
"use strict";

/**
 * @typedef {object} Prover The exports of our own instance.
 * @property {WebAssembly.Memory} memory
 * @property {(run: number, index: number, argument: number) => number} generator_respond
 * @typedef {{ module: WebAssembly.Module, wiped?: WeakRef<WebAssembly.Memory> }} Compiled
 * @typedef {Record<string, (...numbers: number[]) => number | void>} Functions
 */

/** The result of an import that caught an exception. */
const FAILED = -1;
const ELEMENT_WORDS = 8;
/** So many calls with these arguments take more stack than the prover's response to a generator. */
const PROBE_DEPTH = 40;
const PROBE_ARGUMENTS = new Array(256).fill(0);

/**
 * Throws if the stack is nearly full. Firefox would put one long list of arguments on the heap.
 * @type {(depth: number) => void}
 */
const probeStack = (depth) => {
  PROBE_ARGUMENTS[0] = depth - 1;
  if (depth > 0) Reflect.apply(probeStack, undefined, PROBE_ARGUMENTS);
};

/** The compiled generators of one prover, and the one that is running. */
class Generators {
  /** @type {Map<number, Compiled>} */
  #compiled = new Map();
  #handles = 0;
  /** @type {WebAssembly.Memory | undefined} */
  #memory;
  /** @type {WebAssembly.Exports} */
  #exports = {};
  /** @type {Functions[string][]} */
  #functions = [];
  /** The address of the run that waits for the generator. */
  #run = 0;
  #failure = "";
  /** Whether an exception has unwound the prover's own frames. */
  #isBroken = false;
  #prover;

  /** @param {() => Prover} exportsOf */
  constructor(exportsOf) {
    this.#prover = exportsOf;
  }

  /** @type {(address: number, length: number) => Uint8Array} */
  #bytes = (address, length) => new Uint8Array(this.#prover().memory.buffer, address, length);

  /** @type {(address: number, length: number) => string} */
  #text = (address, length) => String.fromCharCode(...this.#bytes(address, length));

  /** @type {() => ArrayBuffer} */
  #buffer = () => /** @type {WebAssembly.Memory} */ (this.#memory).buffer;

  /** @type {(handle: number) => Compiled} */
  #get = (handle) => /** @type {Compiled} */ (this.#compiled.get(handle));

  /** @type {(index: number, argument: number) => void} */
  #respond = (index, argument) => {
    // If the generator has used up the stack, it must overflow here, and not within Rust's frames.
    probeStack(PROBE_DEPTH);
    const run = this.#run;
    let mayContinue;
    try {
      mayContinue = this.#prover().generator_respond(run, index, argument);
    } catch (error) {
      this.#isBroken = true;
      throw error;
    }
    this.#run = run;
    if (!mayContinue) throw new Error("the generator was halted");
  };

  /** @type {Functions} */
  #modules = {
    milliseconds: () => Date.now(),
    validate: (wasm, length) => Number(WebAssembly.validate(this.#bytes(wasm, length))),
    compile: (wasm, length) => {
      const module = new WebAssembly.Module(this.#bytes(wasm, length));
      this.#compiled.set(++this.#handles, { module });
      return this.#handles;
    },
    release: (handle) => void this.#compiled.delete(handle),
    has_name: (handle, isImport, name, length) => {
      const list = WebAssembly.Module[isImport ? "imports" : "exports"](this.#get(handle).module);
      const wanted = this.#text(name, length);
      return Number(list.some((entry) => entry.name === wanted));
    },
    last_failure: (to, room) => {
      const text = this.#failure.replace(/[^ -~]/g, "").slice(0, room);
      this.#bytes(to, room).set(Array.from(text, (letter) => letter.charCodeAt(0)));
      return text.length;
    },
  };

  /** @type {Functions} */
  #instances = {
    instantiate: (run, handle, initial, maximum, names, length) => {
      const compiled = this.#get(handle);
      const memory = compiled.wiped?.deref() ?? new WebAssembly.Memory({ initial, maximum });
      // This run may grow the memory. Only `finish` knows whether the next run may have it.
      compiled.wiped = undefined;
      /** @type {WebAssembly.ModuleImports} */
      const runtime = { memory };
      for (const [index, name] of this.#text(names, length).split(" ").entries()) {
        runtime[name] = (argument = 0) => this.#respond(index, Number(argument));
      }
      [this.#run, this.#memory] = [run, memory];
      this.#exports = new WebAssembly.Instance(compiled.module, { runtime }).exports;
      return Number(this.#exports.memory === memory);
    },
    bind: (index, name, length, parameters) => {
      const found = this.#exports[this.#text(name, length)];
      this.#functions[index] = /** @type {Functions[string]} */ (found);
      return Number(typeof found === "function" && found.length === parameters);
    },
    call: (run, index, a, b, c) => {
      this.#run = run;
      return Number(this.#functions[index](a, b, c)) >>> 0;
    },
    read_wires: (run, index, shared, to, count) => {
      this.#run = run;
      const getWitness = this.#functions[index];
      let [element, wires] = [new Int32Array(0), new Int32Array(0)];
      for (let wire = 0, next = 0; wire < count; wire++) {
        getWitness(wire);
        // A view becomes empty when its memory grows.
        if (element.length === 0 || wires.length === 0) {
          element = new Int32Array(this.#buffer(), shared, ELEMENT_WORDS);
          wires = new Int32Array(this.#prover().memory.buffer, to, count * ELEMENT_WORDS);
        }
        for (let word = 0; word < ELEMENT_WORDS; word++) wires[next++] = element[word];
      }
    },
    memory_len: () => this.#buffer().byteLength,
    read_memory: (address, to, length) =>
      this.#bytes(to, length).set(new Uint8Array(this.#buffer(), address, length)),
    write_memory: (address, from, length) =>
      new Uint8Array(this.#buffer(), address, length).set(this.#bytes(from, length)),
    finish: (handle, mayReuse) => {
      const memory = this.#memory;
      [this.#memory, this.#exports, this.#functions] = [undefined, {}, []];
      if (!memory) return;
      new Int32Array(memory.buffer).fill(0);
      // Only the garbage collector frees a memory. Until it does, a second one would add to it.
      if (mayReuse) this.#get(handle).wiped = new WeakRef(memory);
    },
  };

  /**
   * Makes an import's arguments unsigned, and keeps its exceptions away from Rust's frames.
   * @param {Functions[string]} work
   * @returns {Functions[string]}
   */
  #guarded(work) {
    return (...numbers) => {
      try {
        return work(...numbers.map((number) => number >>> 0)) ?? 0;
      } catch (error) {
        if (this.#isBroken) {
          this.#instances.finish(0, 0);
          throw error;
        }
        this.#failure = String(error);
        return FAILED;
      }
    };
  }

  /** @returns {Functions} */
  imports() {
    const all = Object.entries({ ...this.#modules, ...this.#instances });
    return Object.fromEntries(all.map(([name, work]) => [name, this.#guarded(work)]));
  }
}

/**
 * The import module "generator" for one instance. It throws only if that instance has trapped.
 * @param {() => WebAssembly.Exports | Prover} exportsOf
 * @returns {WebAssembly.ModuleImports}
 */
function generatorImports(exportsOf) {
  return new Generators(/** @type {() => Prover} */ (exportsOf)).imports();
}

module.exports = { generatorImports };
