// `clients/js` against `bad_servers.py`.

import assert from "node:assert/strict";
import { Client } from "zkpnet";

const task = { circuit: "a", inputs: {} };
const at = (server, retrySeconds = 9999) =>
  new Client({ server: `${process.env.SERVERS}/${server}`, apiKey: "key", retrySeconds });
const soon = () => ({ signal: AbortSignal.timeout(200) });
const late = { name: "TimeoutError" };

for (const server of ["silent", "dripping-head", "dripping-body", "busy"]) {
  await assert.rejects(at(server).wait("7", soon()), { ...late, taskId: "7" });
  await assert.rejects(at(server).waitAll(["7"], soon()), late);
  await assert.rejects(at(server).prove(task, soon()), late);
}
await assert.rejects(at("no-export").fullProve({}, "a", soon()), late);
const aborted = at("silent").wait("7", { signal: AbortSignal.abort() });
await assert.rejects(aborted, { name: "AbortError", taskId: "7" });
await assert.rejects(at("unsure", 0.5).prove(task), { name: "ConnectionFailed", taskId: "7" });

// The pauses after all cuts together are longer than `retrySeconds`.
assert.equal((await at("cutting", 1).wait("7")).status, "completed");

assert.equal(await at("late").submit(task), "7");
assert.equal(await at("follower").submit(task), "7");
for (const server of ["other-cluster", "gateway"]) {
  await assert.rejects(at(server, 0).submit(task), { code: "no_leader" });
}

const listed = [];
for await (const it of at("pages").tasks()) listed.push(it);
assert.equal(listed.length, 2);
assert.deepEqual(await at("pages").circuits(), listed);
assert.deepEqual((await at("pages").waitAll(["7"])).tasks, listed);
