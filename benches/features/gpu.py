"""The rows that prove on an NVIDIA card. All their times are wall times."""

import csv
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from pathlib import Path
from statistics import median

from callers import Caller
from circuits import Circuit
from cluster import Cluster
from commands import proving, snarkrs_bench
from measure import Cost, Missing, Peer, Row, existing, run

GPU = "On a GPU, in wall time"
PROOFS = 9
"""The warm proofs of one turn."""
WARM_UP_SECONDS = 2
"""After this time, `auto` has started a card if it ever will."""
BURST = 64
"""The proofs that a caller's `prove_witnesses` makes."""
CLIENTS, TASKS = 32, 192


def with_card(device: str = "auto") -> dict[str, str]:
    """The variables that give a program the first card, and the caches of compiled kernels."""
    if not Path("/dev/nvidiactl").exists():
        raise Missing("an NVIDIA card")
    caches = {"CUDA_CACHE_PATH": Path.home() / ".nv/ComputeCache", "G16_CUDA_CACHE": Path.home() / ".cache/snarkrs-cuda"}
    variables = {name: os.environ.get(name, str(folder)) for name, folder in caches.items()}
    variables["LD_LIBRARY_PATH"] = os.environ.get("LD_LIBRARY_PATH", "")
    return variables | {"CUDA_VISIBLE_DEVICES": "0", "ZKPNET_PROVER__DEVICE": device}


def wall(seconds: float) -> Cost:
    return Cost(seconds, seconds)


def timed(work: Callable[[], object]) -> float:
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


def warm_snarkrs(circuit: Circuit) -> Cost:
    """Its `bench` leaves the verification out of the time."""
    words, folder = snarkrs_bench(circuit, "cuda", PROOFS)
    run([*words, "--csv", "times"], folder, **with_card())
    with (folder / "times").open() as times:
        return wall(median(float(row["ms"]) for row in csv.DictReader(times)) / 1e3)


def rows(circuit: Circuit) -> list[Row]:
    bench = circuit.bench

    @cache
    def caller(device: str, zkpnet: Path) -> Caller:
        variables = [f"{name}={value}" for name, value in with_card(device).items()]
        started = Caller(circuit, ["env", *variables, existing(zkpnet.parent / "examples/caller"), "."])
        end = time.monotonic() + WARM_UP_SECONDS * (device == "auto")
        while started.call("prove_witness") and time.monotonic() < end:
            pass
        return started

    def warm(device: str, zkpnet: Path) -> Cost:
        call = partial(caller(device, zkpnet).call, "prove_witness")
        circuit.check(*call())
        return wall(median(timed(call) for _ in range(PROOFS)))

    def single(device: str, zkpnet: Path) -> Cost:
        return wall(proving(circuit, [zkpnet, "groth16", "prove"], **with_card(device)).wall_seconds)

    def single_snarkrs() -> Cost:
        return wall(proving(circuit, [bench.peer("snarkrs"), "groth16", "prove", "--backend", "cuda"], **with_card()).wall_seconds)

    def faster(turn: Callable[[str, Path], Cost]) -> Peer:
        return Peer("the faster of `cpu` and `gpu`", lambda: wall(min(turn(device, bench.zkpnet).seconds for device in ("cpu", "gpu"))))

    @cache
    def cluster(zkpnet: Path) -> Cluster:
        return Cluster(bench, zkpnet, worker_variables=with_card()).start_all().warm_up(circuit, 17)

    def service(zkpnet: Path) -> Cost:
        prove = cluster(zkpnet).submission(circuit)
        begin = time.monotonic()
        with ThreadPoolExecutor(CLIENTS) as clients:
            results = list(clients.map(lambda _: prove(), range(TASKS)))
        seconds = time.monotonic() - begin
        circuit.check(results[-1]["proof"], results[-1]["publicSignals"])
        return wall(seconds / TASKS)

    def back_end() -> Cost:
        return wall(timed(partial(caller("auto", bench.zkpnet).call, "prove_witnesses")) / BURST)

    features: dict[str, tuple[Callable[[Path], Cost], Peer]] = {
        "warm proof": (partial(warm, "auto"), Peer("snarkrs on CUDA", partial(warm_snarkrs, circuit))),
        "`groth16 prove`": (partial(single, "auto"), Peer("snarkrs on CUDA", single_snarkrs)),
        "`auto`, warm": (partial(warm, "auto"), faster(warm)),
        "`auto`, one command": (partial(single, "auto"), faster(single)),
        "one of many tasks": (service, Peer("one of many proofs from a witness", back_end)),
    }
    return [Row(GPU, feature, circuit.name, turn, peer) for feature, (turn, peer) in features.items()]
