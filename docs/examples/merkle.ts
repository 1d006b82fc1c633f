// Computes the root of a Merkle tree as zkpnet does. `hash_pair` is H in docs/built-in.md.

// The order of BLS12-381's scalar field.
const R = 0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001n;

// Poseidon takes its constants from a shift register (Grain). The first bits stand for a prime
// field, the S-box x^5, 255 bits, 3 elements, 8 full rounds and 57 partial rounds. Ones follow.
const start = "01" + "0000" + "000011111111" + "000000000011" + "0000001000" + "0000111001";
const bits = [...start.padEnd(80, "1")].map(BigInt);

function step(): bigint {
  const bit = [18, 29, 42, 57, 67, 80].reduce((sum, age) => sum ^ bits[bits.length - age], 0n);
  bits.push(bit);
  return bit;
}

function draw(): bigint {
  let value = 0n;
  for (let i = 0; i < 255; i++) {
    while (!step()) step(); // A bit counts only if the one before it is 1.
    value = 2n * value + step();
  }
  return value;
}

function element(): bigint {
  const value = draw();
  return value < R ? value : element();
}

function power(base: bigint, exponent: bigint): bigint {
  if (exponent === 0n) return 1n;
  const rest = power((base * base) % R, exponent / 2n);
  return exponent % 2n ? (rest * base) % R : rest;
}

const three = (make: () => bigint) => [make(), make(), make()];
for (let i = 0; i < 160; i++) step();
const CONSTANTS = Array.from({ length: 65 }, () => three(element));
const [X, Y] = [three(draw), three(draw)];
const MATRIX = X.map((x) => Y.map((y) => power(x + y, R - 2n)));

export function hash_pair(tag: bigint, left: bigint, right: bigint): bigint {
  let state = [tag, left, right];
  CONSTANTS.forEach((constants, i) => {
    const powers = i < 4 || i >= 61 ? 3 : 1; // A partial round has one S-box.
    state = state.map((x, j) => x + constants[j]).map((x, j) => (j < powers ? power(x, 5n) : x));
    state = MATRIX.map((row) => row.reduce((sum, m, j) => sum + m * state[j], 0n) % R);
  });
  return state[1];
}

export function merkle_root(leaves: bigint[]): bigint {
  let nodes = leaves.map((leaf) => hash_pair(1n, leaf >> 128n, leaf % 2n ** 128n));
  let absent = 0n;
  while (nodes.length > 1) {
    if (nodes.length % 2) nodes.push(absent);
    const above = (_: unknown, i: number) => hash_pair(2n, nodes[2 * i], nodes[2 * i + 1]);
    nodes = Array.from({ length: nodes.length / 2 }, above);
    absent = hash_pair(2n, absent, absent);
  }
  return nodes[0];
}

console.log("0x" + merkle_root([0x1234n, 0x5678n, 0x9abcn]).toString(16).padStart(64, "0"));
