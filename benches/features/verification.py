"""The rows that verify a proof, through every interface."""

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from pathlib import Path

from callers import Caller, in_node, in_python
from circuits import Circuit
from cluster import CIRCUIT, Cluster
from commands import parsed, succeeds
from libraries import addon, bundle, c_library, in_browser, of_tree, rapidsnarks_library
from measure import Cost, Peer, Row, Words, command, require, watched

CALLS = 20
"""One call is too short to measure."""


def verification(circuit: Circuit, size: str) -> list[Row]:
    bench = circuit.bench

    @cache
    def cluster(zkpnet: Path) -> Cluster:
        started = Cluster(bench, zkpnet).start_coordinators()
        started.add(circuit)
        return started

    @cache
    def request(has_key: bool, zkpnet: Path) -> Callable[[], list[dict[str, object]]]:
        key, signals, proof = map(parsed, circuit.proved)
        fields = {"proof": proof, "public_signals": signals} | ({"verifying_key": key} if has_key else {"circuit": CIRCUIT})
        send = partial(cluster(zkpnet).requests, "/api/v1/proofs/verify", json.dumps(fields).encode())
        watched(cluster(zkpnet).pids, send)
        return partial(send, CALLS)

    def http(has_key: bool, clients: int, zkpnet: Path) -> Cost:
        send = request(has_key, zkpnet)
        with ThreadPoolExecutor(clients) as pool:
            cost, results = watched(cluster(zkpnet).pids, lambda: list(pool.map(lambda _: send(), range(clients))))
        require(all(response["valid"] for responses in results for response in responses), "a valid proof was refused")
        return cost / (clients * CALLS)

    def calling(name: str, words: Callable[[Path], Words], calls: int = CALLS) -> Callable[[Path], Cost]:
        @cache
        def caller(zkpnet: Path) -> Caller:
            all_words = words(zkpnet)
            require(all(map(Path.exists, circuit.proved)), "there is no proof")
            return Caller(circuit, all_words)

        return lambda zkpnet: caller(zkpnet).turn(name, calls=calls)

    def peer(name: str, call: str, words: Callable[[], Words], calls: int = CALLS) -> Peer:
        return Peer(name, partial(calling(call, lambda _: words(), calls), bench.zkpnet))

    verifier = Peer("rapidsnark", lambda: command([bench.peer("verifier"), *circuit.proved], succeeds))
    library = peer("rapidsnark's library", "groth16_verify", partial(rapidsnarks_library, bench))
    snarkjs = peer("snarkjs", "groth16.verify", lambda: in_node(bench.peer("snarkjs.min.js")), 2)
    in_page = peer("snarkjs", "groth16.verify", lambda: in_browser(bench.peer("snarkjs.min.js")), 2)
    python = calling("verify_proof", lambda zkpnet: in_python(of_tree(bench, zkpnet, "clients/python")), 1)
    javascript = calling("verifyProof", lambda zkpnet: in_node(of_tree(bench, zkpnet, "clients/js") / "index.js"), 1)

    def row(feature: str, turn: Callable[[Path], Cost], beside: Peer) -> Row:
        return Row("Verification", feature, size, turn, beside)

    return [
        row("`groth16 verify`", lambda zkpnet: command([zkpnet, "groth16", "verify", *circuit.proved], succeeds), verifier),
        row("HTTP, with a key that was sent before", partial(http, True, 1), library),
        row("HTTP, by name", partial(http, False, 1), library),
        row("HTTP, by name, eight clients", partial(http, False, 8), library),
        row("Python client, `verify_proof`", python, snarkjs),
        row("JavaScript client, `verifyProof`", javascript, snarkjs),
        row("C, `groth16_verify`", calling("groth16_verify", c_library), library),
        row("Node.js, `groth16.verify`", calling("groth16.verify", partial(addon, bench)), snarkjs),
        row("browser, `groth16.verify`", calling("groth16.verify", partial(bundle, bench), 2), in_page),
    ]
