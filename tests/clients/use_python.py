"""Uses everything that `clients/python` offers, through `relay.py`.

Argument: `tests/fixtures/circom`. The node has its circuit `age_check` for BN254, as `age-check`.
"""

import asyncio
import json
import os
import secrets
import sys
from collections.abc import Callable
from datetime import date
from pathlib import Path
from typing import Any

import pytest
import zkpnet
from zkpnet.types import MerkleLeavesRequest, ProveRequest

FIXTURES = Path(sys.argv[1])
MERKLE: MerkleLeavesRequest = {"leaves": ["0x1234", "0x5678"], "leaf_index": 1}
called: set[str] = set()


class Client(zkpnet.Client):
    def __getattribute__(self, name: str) -> Any:
        called.add(name)
        return super().__getattribute__(name)


def read(curve: str, name: str) -> Any:
    return json.loads((FIXTURES / curve / "age_check" / f"{name}.json").read_text())


def tasks_are_proved_once_although_answers_are_lost(client: zkpnet.Client) -> None:
    task: ProveRequest = {"circuit": "age-check", "inputs": read("bn128", "input")}
    task["meta"] = {"run": secrets.token_hex(8)}
    proved = client.prove(task)
    assert [it["task_id"] for it in client.tasks(meta=task["meta"])] == [proved["task_id"]]
    exported = client.proof(proved["task_id"])
    assert exported["public_signals"] == read("bn128", "public")
    key, signals, proof = (exported[it] for it in ("verifying_key", "public_signals", "proof"))
    assert zkpnet.verify_proof(key, signals, proof)

    ids = client.submit_batch([task, MERKLE])
    assert client.wait_all(ids)["status"] == "finished"
    both = client.prove_all([MERKLE, {**task, "keep_inputs": False}])
    assert [proved["circuit"] == "age-check:latest" for proved in both] == [False, True]
    assert client.submit(MERKLE, idempotency_key="a") == client.submit(MERKLE, idempotency_key="a")
    assert "age-check:latest" in [circuit["circuit"] for circuit in client.circuits()]
    usage = client.usage(first_day=date(2020, 1, 1), group_by=["circuit"])
    assert any(row["circuit"] == "age-check:latest" and row["cpu_ms"] for row in usage["rows"])

    # After the first event the connection is lost. No event is missed, and none comes twice.
    last = client.submit(MERKLE)
    events = list(client.events(last))
    assert len({event["id"] for event in events}) == len(events)
    assert events[-1]["event"] == "task" and events[-1]["data"]["status"] == "completed"
    later = []
    for event in client.events(last_event_id=next(client.events(ids[0]))["id"]):
        later.append(event["id"])
        if event["id"] == events[-1]["id"]:
            break
    assert len(set(later)) == len(later) > 1
    assert not list(client.events(last, last_event_id=later[-1]))


def long_lists_are_split_and_each_task_is_found_again(client: zkpnet.Client) -> None:
    meta = {"run": secrets.token_hex(8)}
    stream = client.events(status="completed", meta=meta)
    first = client.submit({**MERKLE, "meta": meta}, idempotency_key="python-0")
    client.wait(first)
    event = next(stream)
    assert event["event"] == "task" and event["data"]["task_id"] == first
    assert event["data"]["meta"] == meta

    replays: list[str] = []
    client.submit({**MERKLE, "meta": meta}, idempotency_key="python-0", on_replay=replays.append)
    assert replays == [first]
    tasks: list[MerkleLeavesRequest] = [{**MERKLE, "meta": meta, "deadline_seconds": 1}] * 101
    keys = [f"python-{number}" for number in range(1, 102)]
    ids = client.submit_batch(tasks, idempotency_keys=keys)
    assert [task["task_id"] for task in client.wait_all(ids)["tasks"]] == ids
    assert client.submit_batch(tasks[:2], idempotency_keys=keys[::-100]) == ids[::-100]
    assert not client.wait_all([])["tasks"] and not client.submit_batch([])
    wrong: ProveRequest = {"circuit": "age-check", "inputs": {}}
    with pytest.raises(zkpnet.ApiError) as refused:
        client.submit_batch([*tasks, wrong, wrong], idempotency_key="p" * 128)
    assert [error["code"] for error in refused.value.errors] == ["invalid_inputs"] * 2
    assert [error["field"][:10] for error in refused.value.errors] == ["tasks[101]", "tasks[102]"]
    assert str(refused.value).startswith("tasks[101]") and len(refused.value.task_ids) == 100

    url = os.environ["ZKPNET_SERVER"] + "/webhook"
    added = [client.add_webhook(url, events=["task.cancelled"], idempotency_key="p") for _ in "ab"]
    assert added[0] == added[1] and added[0]["secret"].startswith("whsec_")
    assert client.verifying_key("age-check")["IC"] == read("bn128", "verification_key")["IC"]


def a_job_is_awaited_read_and_deleted(client: zkpnet.Client) -> None:
    job = {"job": secrets.token_hex(8)}
    url = os.environ["ZKPNET_SERVER"] + "/webhook"
    client.add_webhook(url, circuit="age-check", meta=job)
    ids = client.submit_batch([{**MERKLE, "meta": job}] * 2)
    assert client.wait_tasks(job)["completed"] == 2
    results = list(client.results(job, "evm"))
    assert [task["task_id"] for task in results] == ids[::-1]
    assert results[0]["warnings"]
    assert results[0]["export"]["calldata"] == client.proof(ids[1], "evm", dev_key=True)["calldata"]
    assert client.wait_all(ids, format="evm")["tasks"][1]["export"] == results[0]["export"]
    assert client.cancel_tasks(job)["skipped"] == 2
    with pytest.raises(ValueError, match="needs a label"):
        client.delete_tasks({})
    client.delete_tasks(job, status="failed")
    assert client.count_tasks(job)["total"] == 2
    client.delete_tasks(job)
    assert client.wait_tasks(job, timeout=0)["total"] == 0


def circuits_are_added_replaced_and_removed(client: zkpnet.Client) -> None:
    folder, other = (FIXTURES / curve / "age_check" for curve in ("bn128", "bls12381"))
    # A custom section of 8 MiB makes three pieces of the generator.
    wasm = (folder / "own.wasm").read_bytes() + b"\0\x80\x80\x80\x04" + b"\x01" * (8 << 20)
    added = client.add_circuit("python", wasm=wasm, zkey=folder / "circuit.zkey")
    # Only the addition warns about the curve.
    (warning,) = added.pop("warnings")
    assert "BN254" in warning
    assert added in client.circuits()
    assert not client.add_circuit("python", check_inputs="worker")["outputs_checked"]
    proved = client.full_prove(read("bn128", "input"), "python")
    assert proved.keys() == {"proof", "publicSignals"}
    assert proved["proof"].keys() == read("bn128", "proof").keys()
    assert proved["publicSignals"] == read("bn128", "public")
    key = read("bn128", "verification_key")
    assert zkpnet.verify_proof(key, proved["publicSignals"], proved["proof"])

    # Without repetitions of its own, the client still waits for the check.
    zkpnet.Client(retry_seconds=0).add_circuit("slow-python", zkey=folder / "circuit.zkey")
    with pytest.raises(zkpnet.ApiError, match="change_refused"):
        client.add_circuit("python", zkey=str(other / "circuit.zkey"))
    replaced = client.add_circuit("python", zkey=str(other / "circuit.zkey"), replace=True)
    assert replaced["curve"] == "bls12-381"
    test_key = FIXTURES / "bad/no_contribution_bn128.zkey"
    with pytest.raises(zkpnet.ApiError, match="contribut"):
        client.add_circuit("test-python", zkey=test_key)
    added = client.add_circuit(
        "test-python", zkey=test_key, allow_test_key=True, allow_bn254_parts=True
    )
    assert added["key_origin"] == "dev"
    with pytest.raises(zkpnet.ApiError, match="dev_key"):
        client.verifying_key("test-python", "evm")
    assert "pragma solidity" in client.verifying_key("test-python", "evm", dev_key=True)
    client.add_circuit("dev-python", r1cs=folder / "circuit.r1cs", dev_key=True)

    client.remove_circuit("python")
    with pytest.raises(zkpnet.ApiError, match="unknown_circuit"):
        client.remove_circuit("python")


def errors_have_a_code_and_a_field(client: zkpnet.Client) -> None:
    done = client.submit(MERKLE)
    assert client.wait(done, timeout=60)["status"] == client.task(done)["status"] == "completed"
    inputs = {**read("bn128", "input"), "salt": 0.5}
    wrong: ProveRequest = {"circuit": "age-check", "inputs": inputs}
    actions: list[tuple[Callable[[], object], str, str | None]] = [
        (lambda: client.submit(wrong), "invalid_inputs", "inputs.salt"),
        (lambda: client.submit({"circuit": "a b/c"}), "invalid_field", "id"),
        (lambda: client.cancel(done), "task_finished", None),
        (lambda: client.retry(done), "not_retryable", None),
    ]
    for action, code, field in actions:
        try:
            action()
        except zkpnet.ApiError as error:
            assert (error.code, error.field) == (code, field), (error, error.field)
        else:
            raise AssertionError(f"{code} was expected")
    client.delete_task(done)
    with pytest.raises(zkpnet.ApiError, match="unknown_task"):
        client.delete_task(done)


def messages_to_webhooks_are_checked() -> None:
    message = json.loads(os.environ["WEBHOOK_MESSAGE"])
    secret, headers, body = message["secret"], message["headers"], message["body"].encode()
    assert zkpnet.verify_webhook(secret, headers, body)["type"] == "webhook.test"
    names = {name.lower(): value for name, value in headers.items()}
    signature = names["webhook-signature"]
    rotated = {**names, "webhook-signature": f"v1,AAAA {signature}"}
    zkpnet.verify_webhook(secret, rotated, body)
    for other_headers, other_body in [
        (names, body + b" "),
        ({**names, "webhook-id": "msg_0"}, body),
        ({**names, "webhook-timestamp": "1700000000"}, body),
        ({**names, "webhook-signature": "v1,"}, body),
        ({}, body),
    ]:
        try:
            zkpnet.verify_webhook(secret, other_headers, other_body)
        except zkpnet.InvalidMessage:
            continue
        raise AssertionError(f"accepted: {other_headers} {other_body!r}")


async def the_same_works_with_asyncio() -> None:
    client = zkpnet.AsyncClient()
    stream = client.events(meta={"first": "asyncio"})
    first = await client.prove({**MERKLE, "meta": {"first": "asyncio"}})
    assert (await anext(stream))["data"]["task_id"] == first["task_id"]
    await stream.aclose()
    proved = await asyncio.gather(*(client.prove(MERKLE) for _ in range(5)))
    assert len({task["task_id"] for task in proved}) == 5
    events = [event async for event in client.events(await client.submit(MERKLE))]
    assert events[-1]["event"] == "task" and events[-1]["data"]["status"] == "completed"
    assert [task async for task in client.tasks(circuit="age-check")]
    await client.add_circuit("asyncio", zkey=FIXTURES / "bn128/age_check/circuit.zkey")
    await client.remove_circuit("asyncio")


client = Client()
tasks_are_proved_once_although_answers_are_lost(client)
long_lists_are_split_and_each_task_is_found_again(client)
a_job_is_awaited_read_and_deleted(client)
circuits_are_added_replaced_and_removed(client)
errors_have_a_code_and_a_field(client)
messages_to_webhooks_are_checked()
asyncio.run(the_same_works_with_asyncio())
missing = {name for name in vars(zkpnet.Client) if not name.startswith("_")} - called
assert not missing, f"this program does not use {missing}"
