"""Lets all provers take turns on one circuit, and verifies every proof."""

import json
import random
import shutil
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from itertools import product
from pathlib import Path
from statistics import median

from circuits import ROOT, has_generator
from cluster import PUBLIC_SIGNALS_DEFAULT, PUBLIC_SIGNALS_MAX, cluster
from programs import Command, cost_of, run, whole_process
from results import FIRST_FULLPROVE, OLDER, SECOND_FULLPROVE, Cost, Measured, Start, command_with, task_with

KEYS = {"key as imported": "circuit.zkey", "prepared key": "prepared.zkey"}
NODE = shutil.which("node")
TABLES_CONSTRAINTS_MAX = 1 << 16
"""Larger circuits get no tables, and so gain nothing from a warm-up."""

Peers = dict[str, list[str]]
Turn = Callable[[], Cost]


@dataclass(frozen=True)
class Plan:
    """How each circuit is measured."""

    rounds: int
    restarts: int
    warm_up_tasks: int
    check_inputs: str | None


def take_turns(turns: dict[str, Turn], rounds: int) -> dict[str, list[Cost]]:
    costs: dict[str, list[Cost]] = {name: [] for name in turns}
    for number in range(rounds):
        for name in random.Random(number).sample(list(turns), len(turns)):
            costs[name].append(turns[name]())
    return costs


def from_inputs(circuit: Path, versions: dict[str, str], peers: Peers, folder: Path) -> dict[str, Turn]:
    """The commands that lead from the JSON inputs to `proof.json` and `public.json` in the folder."""
    inputs, key, witness = circuit / "input.json", circuit / "circuit.zkey", folder / "generated.wtns"
    baseline = next(iter(peers))

    def fullprove(zkpnet: str, cache: str) -> Cost:
        files = (inputs, circuit / "circuit.wasm", key, "proof.json", "public.json")
        return cost_of([zkpnet, "groth16", "fullprove", *files], folder, XDG_CACHE_HOME=cache)

    def with_copy(zkpnet: str, cache: str) -> Cost:
        # A cache counts its runs, so each round needs the same one anew.
        return fullprove(zkpnet, shutil.copytree(cache, tempfile.mkdtemp(dir=folder), dirs_exist_ok=True))

    def then_baseline(generator: Command) -> Cost:
        first = cost_of([*generator, witness], folder)
        second = whole_process(peers[baseline], key, witness, folder)
        witness.unlink()
        return Cost(first.seconds + second.seconds, max(first.peak_mib, second.peak_mib))

    turns: dict[str, Turn] = {}
    for prefix, zkpnet in versions.items():
        empty, used = tempfile.mkdtemp(dir=folder), tempfile.mkdtemp(dir=folder)
        fullprove(zkpnet, used)
        for name in ("public.json", "proof.json"):
            (folder / name).unlink()
        turns[prefix + FIRST_FULLPROVE] = partial(with_copy, zkpnet, empty)
        turns[prefix + SECOND_FULLPROVE] = partial(with_copy, zkpnet, used)
    if NODE:
        script = ROOT / "benches/witness/node.js"
        turns[f"Node's generator, then {baseline}"] = partial(then_baseline, [NODE, script, circuit, "--write"])
    if native := shutil.which(circuit / "native"):
        turns[f"C++ generator, then {baseline}"] = partial(then_baseline, [native, inputs])
    return turns


def measure(circuit: Path, zkpnet: str, older: str | None, peers: Peers, plan: Plan) -> Measured:
    versions = {"": zkpnet, OLDER: older} if older else {"": zkpnet}
    keys = {kind: circuit / name for kind, name in KEYS.items() if (circuit / name).exists()}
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
        constraints: int | None = None
        public_signals = json.loads((folder / "key.json").read_text())["nPublic"]
        for (prefix, program), (kind, key) in product(versions.items(), keys.items()):
            turns[prefix + command_with(kind)] = cold([program, "groth16", "prove"], key)
            if public_signals > (PUBLIC_SIGNALS_DEFAULT if prefix == OLDER else PUBLIC_SIGNALS_MAX):
                continue
            service = stack.enter_context(cluster(program, folder / (prefix + key.stem), public_signals))
            constraints = service.add([key, *others], plan.check_inputs if prefix != OLDER else None)
            estimate_mib = service.estimate_and_prove(inputs)
            task = partial(verified, partial(service.task, inputs, folder))
            first_tasks = []
            # The older version restarts too, because a restart resets the worker's peak.
            for _ in range(plan.restarts):
                service.restart()
                first_tasks.append(task().seconds)
            if constraints <= TABLES_CONSTRAINTS_MAX:
                service.warm_up(inputs, plan.warm_up_tasks)
            if prefix != OLDER:
                starts[kind] = Start(median(first_tasks) if first_tasks else None, estimate_mib)
            turns[prefix + task_with(kind)] = task
        if has_generator(circuit):
            for name, turn in from_inputs(circuit, versions, peers, folder).items():
                turns[name] = partial(verified, turn)
        return Measured(constraints, inputs.name, take_turns(turns, plan.rounds), starts)
