// Checks the claims in `claims.json` with `clients/js`.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { verifyProof } from "zkpnet";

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
