// Computes a witness several times with circom's module in Node, and prints the processor time of
// each in milliseconds: node benches/witness/node.js FOLDER ROUNDS
// Or writes one witness: node benches/witness/node.js FOLDER --write FILE.wtns
//
// It makes the same calls as the program that circom writes beside the module.

const fs = require('fs');
const path = require('path');

const [folder, rounds, file] = process.argv.slice(2);
const read = (name) => fs.readFileSync(path.join(folder, name));
const nothing = () => {};
const runtime = {
  exceptionHandler(code) { throw new Error(`exception ${code}`); },
  printErrorMessage: nothing,
  writeBufferMessage: nothing,
  showSharedRWMemory: nothing,
};

// Inputs are named by their FNV-1a hash.
function hash(name) {
  let hash = 0xcbf29ce484222325n;
  for (const byte of Buffer.from(name)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return [Number(hash >> 32n), Number(hash & 0xffffffffn)];
}

const bytes = (words) => Buffer.from(Uint32Array.from(words).buffer);

function primeWords(exports) {
  exports.getRawPrime();
  return Array.from({ length: 8 }, (_, word) => exports.readSharedRWMemory(word) >>> 0);
}

// The pairs of a name and its values. The fields of buses have names like `points[0].x`.
function signals(name, value) {
  const values = [value].flat(Infinity);
  if (typeof values[0] !== 'object') return [[name, values]];
  return Object.entries(value).flatMap(([key, part]) =>
    signals(Array.isArray(value) ? `${name}[${key}]` : `${name}.${key}`, part));
}

function witness(exports, inputs) {
  const prime = primeWords(exports).reduceRight((high, word) => (high << 32n) | BigInt(word), 0n);
  exports.init(0);
  for (const [name, values] of Object.entries(inputs).flatMap((input) => signals(...input))) {
    const [high, low] = hash(name);
    values.forEach((value, place) => {
      const reduced = (BigInt(value) % prime + prime) % prime;
      for (let word = 0; word < 8; word++) {
        exports.writeSharedRWMemory(word, Number((reduced >> BigInt(32 * word)) & 0xffffffffn));
      }
      exports.setInputSignal(high, low, place);
    });
  }
  const wires = exports.getWitnessSize();
  const words = new Uint32Array(8 * wires);
  for (let wire = 0; wire < wires; wire++) {
    exports.getWitness(wire);
    for (let word = 0; word < 8; word++) {
      words[8 * wire + word] = exports.readSharedRWMemory(word);
    }
  }
  return Buffer.from(words.buffer);
}

const inputs = JSON.parse(read('input.json'));
const module_ = new WebAssembly.Module(read('circuit.wasm'));
const instance = new WebAssembly.Instance(module_, { runtime });
if (rounds === '--write') {
  const values = witness(instance.exports, inputs);
  // Version 2 has two sections. Each begins with its number, and its length in 64 bits.
  const header = [1, 40, 0, 32, ...primeWords(instance.exports), values.length / 32];
  fs.writeFileSync(file, Buffer.concat([Buffer.from('wtns'), bytes([2, 2, ...header, 2, values.length, 0])]));
  fs.appendFileSync(file, values);
  process.exit();
}
const expected = read('circuit.wtns');
for (let round = 0; round < Number(rounds); round++) {
  const begin = process.cpuUsage();
  const values = witness(instance.exports, inputs);
  const { user, system } = process.cpuUsage(begin);
  console.log(((user + system) / 1000).toFixed(2));
  if (!expected.subarray(-values.length).equals(values)) {
    throw new Error('the witness is another one than in the file');
  }
}
