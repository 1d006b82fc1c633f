// Uses everything that `clients/js` offers, through `relay.py`.
//
// Argument: `tests/fixtures/circom`. The node has its `age_check` for BN254, as `age-check`.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { ApiError, Client, InvalidMessage, verifyProof, verifyWebhook } from "zkpnet";

const merkle = { leaves: ["0x1234", "0x5678"], leaf_index: 1 };
const read = (curve, name) =>
  JSON.parse(readFileSync(`${process.argv[2]}/${curve}/age_check/${name}.json`, "utf8"));

const called = new Set();
const all = new Client();
/** Notes which methods are called. */
const client = new Proxy(all, {
  get(_, name) {
    called.add(name);
    return all[name].bind(all);
  },
});

async function collect(items) {
  const collected = [];
  for await (const item of items) collected.push(item);
  return collected;
}

// Tasks are proved once, although answers are lost.
const inputs = read("bn128", "input");
const meta = { run: randomUUID() };
const task = { circuit: "age-check", inputs: { ...inputs, salt: BigInt(inputs.salt) }, meta };
const proved = await client.prove(task);
assert.deepEqual((await collect(client.tasks({ meta }))).map((it) => it.task_id), [proved.task_id]);
const { proof, public_signals: signals, verifying_key: key } = await client.proof(proved.task_id);
assert.deepEqual(signals, read("bn128", "public"));
assert(verifyProof(key, signals, proof));

const ids = await client.submitBatch([task, merkle]);
assert.equal((await client.waitAll(ids)).status, "finished");
const both = await client.proveAll([merkle, { ...task, keep_inputs: false }]);
assert.deepEqual(both.map((each) => each.circuit === "age-check:latest"), [false, true]);
const again = { idempotencyKey: "b" };
assert.equal(await client.submit(merkle, again), await client.submit(merkle, again));
assert((await client.circuits()).some((it) => it.circuit === "age-check:latest"));
const usage = await client.usage({ firstDay: "2020-01-01", groupBy: ["circuit"] });
assert(usage.rows.some((row) => row.circuit === "age-check:latest" && row.completed > 0 && row.cpu_ms > 0));

// After the first event the connection is lost. No event is missed, and none comes twice.
const taskId = await client.submit(merkle);
const events = await collect(client.events({ taskId }));
assert.equal(new Set(events.map((it) => it.id)).size, events.length);
const last = events.at(-1);
assert.equal(last.data.status, "completed");
const [{ id: lastEventId }] = await collect(client.events({ taskId: ids[0] }));
const later = [];
for await (const { id } of client.events({ lastEventId })) {
  later.push(id);
  if (id === last.id) break;
}
assert(later.length > 1 && new Set(later).size === later.length);
assert.deepEqual(await collect(client.events({ taskId, lastEventId: last.id })), []);

// A stream begins when it is asked for.
const labelled = { ...merkle, meta: { run: randomUUID() } };
const stream = client.events({ status: "completed", meta: labelled.meta });
const first = (await client.prove(labelled, { idempotencyKey: "js-0" })).task_id;
const { data } = (await stream.next()).value;
assert.deepEqual([data.task_id, data.meta], [first, labelled.meta]);
await stream.return();

// Long lists are split, and each task is found again.
const replays = [];
await client.submit(labelled, { idempotencyKey: "js-0", onReplay: (id) => replays.push(id) });
assert.deepEqual(replays, [first]);
const many = Array(101).fill({ ...merkle, deadline_seconds: 1 });
const manyIds = await client.submitBatch(many, { idempotencyKey: "js-many" });
assert.deepEqual((await client.waitAll(manyIds)).tasks.map((it) => it.task_id), manyIds);
assert.equal(new Set(manyIds).size, 101);
assert.deepEqual(await client.submitBatch([labelled], { idempotencyKeys: ["js-0"] }), [first]);
const withWrong = [...many, { circuit: "age-check", inputs: {} }];
await assert.rejects(client.submitBatch(withWrong, { idempotencyKey: "j".repeat(128) }), (error) => {
  const texts = [error.message, error.field, error.errors[0].detail];
  return error.taskIds.length === 100 && texts.every((it) => it.startsWith("tasks[101]"));
});
assert.deepEqual((await client.waitAll([])).tasks, []);
const hook = [`${process.env.ZKPNET_SERVER}/webhook`, { events: ["cancelled"], idempotencyKey: "j" }];
assert.deepEqual(await client.addWebhook(...hook), await client.addWebhook(...hook));
assert.deepEqual((await client.verifyingKey("age-check")).IC, key.IC);
const chosen = await client.addCircuit("age-check", {}, { checkInputs: "coordinator" });
assert.equal(chosen.check_inputs, "coordinator");

// A job is awaited, read and deleted.
const job = { job: randomUUID() };
await client.addWebhook(hook[0], { circuit: "age-check", meta: job });
const jobIds = await client.submitBatch(Array(2).fill({ ...merkle, meta: job }));
assert.equal((await client.waitTasks(job)).completed, 2);
const results = await collect(client.results(job, "evm"));
assert.deepEqual(results.map((result) => result.task_id).reverse(), jobIds);
const { calldata } = await client.proof(jobIds[1], "evm", { devKey: true });
assert.equal(results[0].export.calldata, calldata);
assert(results[0].warnings.length > 0);
assert.equal((await client.waitAll(jobIds, { format: "evm" })).tasks[1].export.calldata, calldata);
assert.equal((await client.cancelTasks(job)).skipped, 2);
await assert.rejects(client.deleteTasks({ ...job, part: undefined }), TypeError);
await client.deleteTasks(job, { status: "failed" });
assert.equal((await client.countTasks(job)).total, 2);
await client.deleteTasks(job);
assert.equal((await client.waitTasks(job)).total, 0);

// Circuits are added, replaced and removed.
const path = (curve, name) => `${process.argv[2]}/${curve}/age_check/${name}`;
const zkey = path("bn128", "circuit.zkey");
// A custom section of 8 MiB makes three pieces of the generator.
const section = [Buffer.of(0, 0x80, 0x80, 0x80, 4), Buffer.alloc(8 << 20, 2)];
writeFileSync("large.wasm", Buffer.concat([readFileSync(path("bn128", "own.wasm")), ...section]));
const added = await client.addCircuit("js", { wasm: "large.wasm", zkey: readFileSync(zkey) });
// Only the addition warns about the curve.
const { warnings, ...stored } = added;
assert.match(warnings.join("\n"), /^BN254 .*$/);
assert.deepEqual(stored, (await client.circuits()).find((it) => it.circuit === "js:latest"));
const full = await client.fullProve({ ...inputs, birth: new Uint16Array(inputs.birth) }, "js");
assert.deepEqual(full, { proof: full.proof, publicSignals: signals });
assert.deepEqual(Object.keys(full.proof).sort(), Object.keys(read("bn128", "proof")).sort());
assert(verifyProof(key, full.publicSignals, full.proof));

// No method reduces an input.
const modulus = 0x30644e72e131a029b85045b68181585d2833e84879b9709143e1f593f0000001n;
const unreduced = { ...inputs, years: 18n + modulus };
await assert.rejects(client.fullProve(unreduced, "js"), /too large/);
await assert.rejects(client.prove({ circuit: "js", inputs: unreduced }), /too large/);

// Without repetitions of its own, the client still waits for the check.
await new Client({ retrySeconds: 0 }).addCircuit("slow-js", { zkey });
const other = { zkey: new Blob([readFileSync(path("bls12381", "circuit.zkey"))]) };
await assert.rejects(client.addCircuit("js", other), { code: "change_refused" });
assert.equal((await client.addCircuit("js", other, { replace: true })).curve, "bls12-381");
const testKey = { zkey: `${process.argv[2]}/bad/no_contribution_bn128.zkey` };
await assert.rejects(client.addCircuit("test-js", testKey), /contribut/);
const allowed = await client.addCircuit("test-js", testKey, { allowTestKey: true, allowBn254Parts: true });
assert.equal(allowed.key_origin, "dev");
await assert.rejects(client.verifyingKey("test-js", "evm"), { field: "dev_key" });
assert.match(await client.verifyingKey("test-js", "evm", { devKey: true }), /pragma solidity/);
await client.addCircuit("dev-js", { r1cs: path("bn128", "circuit.r1cs") }, { devKey: true });
await client.removeCircuit("js");
await assert.rejects(client.removeCircuit("js"), { code: "unknown_circuit" });

// Errors have a code and a field.
assert.equal((await client.wait(taskId)).status, (await client.task(taskId)).status);
const wrong = { ...task, inputs: { ...inputs, salt: "0.5" } };
const refused = [
  [() => client.submit(wrong), "invalid_inputs", "inputs.salt"],
  [() => client.submit({ circuit: "a b/c" }), "invalid_field", "id"],
  [() => client.cancel(taskId), "task_finished", undefined],
  [() => client.retry(taskId), "not_retryable", undefined],
];
for (const [action, code, field] of refused) {
  await assert.rejects(action, (error) => {
    assert(error instanceof ApiError, error);
    assert.deepEqual([error.code, error.field], [code, field]);
    return true;
  });
}
await client.deleteTask(taskId);
await assert.rejects(client.deleteTask(taskId), { code: "unknown_task" });
await assert.rejects(client.submit({ ...task, inputs: { ...inputs, salt: 2 ** 60 } }), RangeError);
const signal = AbortSignal.timeout(100);
await assert.rejects(collect(client.events({ signal })), { name: "TimeoutError" });

// Messages to webhooks are checked.
const { secret, headers, body } = JSON.parse(process.env.WEBHOOK_MESSAGE);
assert.equal((await verifyWebhook(secret, headers, body)).type, "webhook.test");
const names = new Headers(headers);
await verifyWebhook(secret, names, new TextEncoder().encode(body));
const changed = (name, value) => ({ ...Object.fromEntries(names), [name]: value });
const signature = names.get("webhook-signature");
await verifyWebhook(secret, changed("webhook-signature", `v1,AAAA ${signature}`), body);
for (const [otherHeaders, otherBody] of [
  [names, `${body} `],
  [changed("webhook-id", "msg_0"), body],
  [changed("webhook-timestamp", "1700000000"), body],
  [changed("webhook-signature", "v1,"), body],
  [{}, body],
]) {
  await assert.rejects(verifyWebhook(secret, otherHeaders, otherBody), InvalidMessage);
}

const methods = Object.getOwnPropertyNames(Client.prototype).filter((it) => it !== "constructor");
assert.deepEqual(methods.filter((it) => !called.has(it)), [], "this program does not use these");
