"""The rows that make a proof with the commands, or through the service."""

import json
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from callers import Caller, in_node, in_python
from circuits import Bench, Circuit
from cluster import CIRCUIT, Cluster
from commands import first_and_second, prove, rapidsnark, snarkrs, warm_snarkrs_on_cpu
from libraries import of_tree
from measure import Cost, Peer, Row, Words, floor, hashing, run, serial_part
from report import PROOFS

TASKS, STARTS = "Tasks through each interface", "New circuits"


def interfaces(circuit: Circuit, size: str, warm: Callable[[Path], Cluster], peer: Peer) -> list[Row]:
    """Warm tasks that are not submitted through bare HTTP."""
    bench = circuit.bench

    def by_command(zkpnet: Path) -> Cost:
        cost, output = warm(zkpnet).command("task", "prove", CIRCUIT, circuit.file("input.json"), "--wait", "1h")
        result = json.loads(output)["snarkjs"]
        circuit.check(result["proof"], result["publicSignals"])
        return cost

    def by_client(name: str, words: Callable[[Path], Words]) -> Callable[[Path], Cost]:
        caller = cache(lambda zkpnet: Caller(circuit, [*words(zkpnet), warm(zkpnet).server()], warm(zkpnet).pids))
        return lambda zkpnet: caller(zkpnet).turn(name)

    python = by_client("full_prove", lambda zkpnet: in_python(of_tree(bench, zkpnet, "clients/python")))
    javascript = by_client("fullProve", lambda zkpnet: in_node(of_tree(bench, zkpnet, "clients/js") / "index.js"))
    turns = {"`task prove`": by_command, "Python client, `full_prove`": python, "JavaScript client, `fullProve`": javascript}
    return [Row(TASKS, feature, size, turn, peer) for feature, turn in turns.items()]


def proofs(circuit: Circuit, has_all_interfaces: bool) -> list[Row]:
    bench, peer = circuit.bench, rapidsnark(circuit)
    warm = cache(lambda zkpnet: Cluster(bench, zkpnet).start_all().warm_up(circuit))

    def fullprove() -> Words:
        return ["groth16", "fullprove", *map(circuit.file, ("input.json", "circuit.wasm", "circuit.zkey"))]

    turns: dict[str, Callable[[Path], Cost]] = {
        "warm task": lambda zkpnet: warm(zkpnet).task(circuit),
        "`groth16 prove`": partial(prove, circuit),
        **{f"`fullprove`, {name}": turn for name, turn in first_and_second(bench, fullprove, circuit.check_files).items()},
        "`groth16 prove`, prepared key": partial(prove, circuit, key="prepared.zkey"),
    }
    others = dict.fromkeys(turns, snarkrs(circuit)) | {"warm task": warm_snarkrs_on_cpu(circuit)}
    rows = [Row(PROOFS, feature, circuit.name, turn, peer, (others[feature],), circuit.curve) for feature, turn in turns.items()]
    if has_all_interfaces:
        rows += interfaces(circuit, circuit.name, warm, peer)
        rows.append(Row(TASKS, "HTTP, with a witness", circuit.name, lambda zkpnet: warm(zkpnet).task(circuit, True), peer))
    return rows


def overheads(circuit: Circuit) -> list[Row]:
    """With one constraint, all that is left of a proof is its way through the programs."""
    peer = rapidsnark(circuit)
    warm = cache(lambda zkpnet, coordinators: Cluster(circuit.bench, zkpnet, coordinators).start_all().warm_up(circuit))
    turns: dict[str, Callable[[Path], Cost]] = {
        "`groth16 prove`": partial(prove, circuit),
        "HTTP": lambda zkpnet: warm(zkpnet, 1).task(circuit),
        "HTTP, gateway and three coordinators": lambda zkpnet: warm(zkpnet, 3).task(circuit),
    }
    return [Row(TASKS, feature, circuit.name, turn, peer) for feature, turn in turns.items()]


def large_inputs(bench: Bench, values: int) -> list[Row]:
    circuit, size = bench.chain(1, inputs=values), f"{values * 80 / 1e6:g} MB of JSON"
    # The service interprets a generator for its first 16 witnesses.
    warm = cache(lambda zkpnet: Cluster(bench, zkpnet).start_all().warm_up(circuit, min(circuit.warm_up_proofs(), 17)))
    parsing = floor(
        "Python's parsing into integers",
        lambda: circuit.file("input.json").read_bytes(),
        lambda text: list(map(int, json.loads(text)["hidden"])),
    )
    by_http = Row(TASKS, "HTTP", size, lambda zkpnet: warm(zkpnet).task(circuit), parsing)
    return [by_http, *interfaces(circuit, size, warm, parsing)]


def serial_parts(circuit: Circuit) -> list[Row]:
    @cache
    def warm(zkpnet: Path, threads: int) -> Cluster:
        return Cluster(circuit.bench, zkpnet).start_all(PROVER__THREADS=str(threads)).warm_up(circuit)

    def task(zkpnet: Path, threads: int) -> float:
        return warm(zkpnet, threads).task(circuit).wall_seconds

    def command(zkpnet: Path, threads: int) -> float:
        return prove(circuit, zkpnet, RAYON_NUM_THREADS=str(threads)).wall_seconds

    def row(name: str, wall_seconds: Callable[[Path, int], float]) -> Row:
        whole = Peer("all of it on one thread", lambda: Cost(*[wall_seconds(circuit.bench.zkpnet, 1)] * 2))
        table = "Serial parts, in wall time"
        return Row(table, name, circuit.name, lambda zkpnet: serial_part(partial(wall_seconds, zkpnet)), whole)

    return [row("warm task", task), row("`groth16 prove`", command)]


def starts(circuit: Circuit) -> list[Row]:
    """Each turn has new nodes, and so empty caches."""
    bench = circuit.bench

    def in_new_cluster(work: Callable[[Cluster], Cost], zkpnet: Path) -> Cost:
        cluster = Cluster(bench, zkpnet).start_all()
        try:
            return work(cluster)
        finally:
            cluster.stop()

    def add(cluster: Cluster) -> Cost:
        return cluster.add(circuit)

    def add_and_prove(cluster: Cluster) -> Cost:
        added, proved = cluster.add(circuit), cluster.task(circuit)
        return Cost(added.seconds + proved.seconds, added.wall_seconds + proved.wall_seconds, proved.peak_mib)

    def after_restart(cluster: Cluster) -> Cost:
        add_and_prove(cluster)
        cluster.stop()
        return cluster.start_all().task(circuit)

    def development_key(cluster: Cluster) -> Cost:
        # The last release makes such a key without the option.
        option = [word for word in ["--dev-key"] if word in run([cluster.zkpnet, "circuit", "add", "--help"], cluster.home)]
        cost, _ = cluster.command("circuit", "add", "--name", CIRCUIT, circuit.file("circuit.r1cs"), *option)
        key = cluster.home / "key.json"
        key.write_text(json.dumps(cluster.requests(f"/api/v1/circuits/{CIRCUIT}/verifying-key?format=snarkjs")[0]))
        cluster.task(circuit, True, key)
        return cost

    proof = rapidsnark(circuit)
    return [
        Row(STARTS, "`circuit add`", circuit.name, partial(in_new_cluster, add), hashing(circuit.files)),
        Row(STARTS, "`circuit add` and first task", circuit.name, partial(in_new_cluster, add_and_prove), proof),
        Row(STARTS, "first task after a restart", circuit.name, partial(in_new_cluster, after_restart), proof),
        Row(STARTS, "development key", circuit.name, partial(in_new_cluster, development_key), proof),
    ]
