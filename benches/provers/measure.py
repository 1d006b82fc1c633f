"""Lets all provers take turns on one circuit, and verifies every proof."""

import random
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from circuits import has_generator
from cluster import cluster
from programs import run, whole_process
from results import Cost, Measured, Start, command_with, task_with

KEYS = {"key as imported": "circuit.zkey", "prepared key": "prepared.zkey"}

Peers = dict[str, list[str]]
Turn = Callable[[], Cost]


def take_turns(turns: dict[str, Turn], rounds: int) -> dict[str, list[Cost]]:
    costs: dict[str, list[Cost]] = {name: [] for name in turns}
    for number in range(rounds):
        for name in random.Random(number).sample(list(turns), len(turns)):
            costs[name].append(turns[name]())
    return costs


def measure(circuit: Path, zkpnet: str, peers: Peers, rounds: int) -> Measured:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        original = circuit / "circuit.zkey"
        run([zkpnet, "zkey", "export", "verificationkey", original, "key.json"], folder)
        inputs = witness = circuit / "witness.wtns"
        others = [file for file in [circuit / "circuit.r1cs"] if file.exists()]
        if has_generator(circuit):
            inputs, witness = circuit / "input.json", folder / "witness.wtns"
            others.append(circuit / "circuit.wasm")
            run([zkpnet, "wtns", "calculate", circuit / "circuit.wasm", inputs, witness], folder)

        def verified(prove: Turn) -> Cost:
            cost = prove()
            run([zkpnet, "groth16", "verify", "key.json", "public.json", "proof.json"], folder)
            for name in ("public.json", "proof.json"):
                (folder / name).unlink()
            return cost

        def cold(command: list[str], key: Path) -> Turn:
            return partial(verified, partial(whole_process, command, key, witness, folder))

        turns = {name: cold(command, original) for name, command in peers.items()}
        starts = {}
        for kind, key in ((kind, circuit / name) for kind, name in KEYS.items() if (circuit / name).exists()):
            service = stack.enter_context(cluster(zkpnet, folder / key.stem))
            constraints = service.add([key, *others])
            estimate_mib = service.estimate_and_prove(inputs)
            service.restart()
            task = partial(verified, partial(service.task, inputs, folder))
            starts[kind] = Start(task().seconds, estimate_mib)
            turns[task_with(kind)] = task
            turns[command_with(kind)] = cold([zkpnet, "groth16", "prove"], key)
        return Measured(constraints, inputs.name, take_turns(turns, rounds), starts)
