// Checks the claims in `claims.json` with `clients/js`.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { verifyProof } from "zkpnet";
import { msm } from "./node_modules/zkpnet/msm.js";

function verdictOn(files, options) {
  try {
    return verifyProof(...files.map((it) => Buffer.from(it)), options) ? "valid" : "invalid";
  } catch (error) {
    if (/^TypeError: the (proof|public signals) must/.test(error)) return "invalid";
    assert.match(String(error), /^TypeError: the verifying key/);
    return /allowTestKey/.test(error) ? "test-key" : "bad-key";
  }
}

// In this order, each test key is remembered as allowed when it must be refused.
for (const { name, files, allows_test_key, verdict } of JSON.parse(readFileSync("claims.json")).reverse()) {
  assert.equal(verdictOn(files, allows_test_key ? { allowTestKey: true } : undefined), verdict, name);
}

// The claims have few signals, so their MSM has narrow windows. This sum is BN254's generator (1, 2).
const p = 21888242871839275222246405745257275088696311157297823662689037894645226208583n;
const r = 21888242871839275222246405745257275088548364400416034343698204186575808495617n;
const factors = Array.from({ length: 100 }, (_, place) => 7n ** BigInt(1000 + place) % r);
factors.push(r + 1n - (factors.reduce((sum, factor) => sum + factor) % r));
const curve = { p, b: [3n, 0n], pointOrInfinity: (jacobian) => jacobian.map(BigInt) };
const [x, y, z] = msm(curve, [null, ...factors.map(() => [[1n, 0n], [2n, 0n]])], [5n, ...factors]);
assert.notEqual(z, 0n);
assert.deepEqual([x, y], [z ** 2n % p, (2n * z ** 3n) % p]);
