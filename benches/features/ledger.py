"""The rows that accept, list, back up and restore many tasks. Without a worker, the tasks stay in the queue."""

import json
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from circuits import Bench, Circuit
from cluster import CIRCUIT, PROVE, Cluster
from commands import succeeds
from measure import Cost, Peer, Row, command, cost_of, floor, hashing, require, watched

LEDGER = "Many tasks"
BATCH = 100


def batch_for(circuit: Circuit) -> bytes:
    task = {"circuit": CIRCUIT, "inputs": json.loads(circuit.file("input.json").read_bytes())}
    return json.dumps({"tasks": [task] * BATCH}).encode()


def submissions(circuit: Circuit) -> list[Row]:
    @cache
    def cluster(zkpnet: Path, coordinators: int) -> Cluster:
        started = Cluster(circuit.bench, zkpnet, coordinators).start_coordinators()
        started.add(circuit)
        return started

    def batches(zkpnet: Path) -> Cost:
        nodes = cluster(zkpnet, 1)
        cost, responses = watched(nodes.pids, partial(nodes.requests, "/api/v1/tasks/batch", batch_for(circuit), 5))
        require(all(len(response["task_ids"]) == BATCH for response in responses), "tasks are missing")
        return cost / (5 * BATCH)

    def singly(zkpnet: Path) -> Cost:
        nodes, body = cluster(zkpnet, 3), b'{"inputs":%b}' % circuit.file("input.json").read_bytes()
        with ThreadPoolExecutor(64) as pool:
            cost, results = watched(nodes.pids, lambda: list(pool.map(partial(nodes.requests, PROVE, body), [5] * 64)))
        require(len({task["task_id"] for tasks in results for task in tasks}) == 5 * 64, "tasks are missing")
        return cost / (5 * 64)

    parsing = floor("Python's parsing", partial(batch_for, circuit), json.loads)
    each = Peer(parsing.name, lambda: parsing.turn() / BATCH)
    return [
        Row(LEDGER, "accepting a task", f"batches of {BATCH}", batches, each),
        Row(LEDGER, "accepting a task", "64 clients, three coordinators", singly, each),
    ]


def ledger(bench: Bench, circuit: Circuit, tasks: int, size: str) -> list[Row]:
    @cache
    def filled(zkpnet: Path) -> Cluster:
        cluster = Cluster(bench, zkpnet).start_coordinators()
        cluster.add(circuit)
        if tasks:
            watched(cluster.pids, partial(cluster.requests, "/api/v1/tasks/batch", batch_for(circuit), tasks // BATCH))
        return cluster

    def listing(cluster: Cluster) -> Cost:
        cost, output = cluster.command("task", "list", "--all")
        require(output.count('"task_id"') == tasks, "the list has another number of tasks")
        return cost

    def back_up(zkpnet: Path, name: str = "turn.zkpbak") -> Cost:
        # The command verifies the file.
        (filled(zkpnet).home / name).unlink(missing_ok=True)
        return filled(zkpnet).command("cluster", "backup", "--out", name)[0]

    @cache
    def backup(zkpnet: Path) -> Path:
        back_up(zkpnet, "kept.zkpbak")
        return filled(zkpnet).home / "kept.zkpbak"

    def check(cluster: Cluster) -> None:
        listing(cluster)
        cluster.requests(f"/api/v1/circuits/{CIRCUIT}")

    def restore(zkpnet: Path) -> Cost:
        cluster = Cluster(bench, zkpnet)
        cost = cost_of([zkpnet, "cluster", "restore", backup(zkpnet)], cluster.home, **cluster.variables(cluster.entrance))
        check(cluster.start(cluster.entrance))
        cluster.stop()
        return cost

    def restart(zkpnet: Path) -> Cost:
        cluster = filled(zkpnet)
        cluster.stop()
        cost, _ = watched(cluster.pids, partial(cluster.start, cluster.entrance))
        check(cluster)
        return cost

    def verify() -> Cost:
        return command([bench.zkpnet, "cluster", "backup", "verify", backup(bench.zkpnet)], succeeds)

    hashed = replace(hashing(lambda: [backup(bench.zkpnet)]), name="SHA-256 of the backup")
    verified = Peer("`backup verify`", verify)
    return [
        *([Row(LEDGER, "`task list --all`", size, lambda zkpnet: listing(filled(zkpnet)), hashed)] if tasks else []),
        Row(LEDGER, "`cluster backup`", size, back_up, hashed),
        Row(LEDGER, "`cluster restore`", size, restore, verified),
        Row(LEDGER, "a coordinator's restart", size, restart, verified),
    ]
