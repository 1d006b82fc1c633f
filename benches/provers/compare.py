"""Compares zkpnet's CPU time and memory with those of installed provers, on real circuits.

    python3 benches/provers/compare.py FOLDER --peer 'rapidsnark 81eddf1=prover' [--peer …] [--rounds 9]

Each folder in FOLDER is a circuit, with `circuit.zkey`, `circuit.wasm` and `input.json`. It may
also have `circuit.r1cs`, and `prepared.zkey` from `zkpnet zkey prepare`.

A peer is any program that takes rapidsnark's four arguments. Put its version into its name. It
starts cold, and is given the witness. The first peer is the baseline.

All provers take turns in shuffled rounds, and every proof is verified. The table has the median and
the range of the rounds' ratios. This script needs Linux.
"""

import argparse
import hashlib
import random
import shlex
import shutil
import statistics
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from contestants import Cost, run, service, whole_process

KEYS = {"key as imported": "circuit.zkey", "prepared key": "prepared.zkey"}
NEEDED = ("circuit.zkey", "circuit.wasm", "input.json")

Peers = dict[str, list[str]]
Costs = dict[str, list[Cost]]


def measure(circuit: Path, zkpnet: str, peers: Peers, rounds: int, folder: Path) -> Costs:
    """The cost of each prover in each round."""
    inputs, witness, original = circuit / "input.json", folder / "witness.wtns", circuit / "circuit.zkey"
    run([zkpnet, "wtns", "calculate", circuit / "circuit.wasm", inputs, witness], folder)
    run([zkpnet, "zkey", "export", "verificationkey", original, "key.json"], folder)
    others = [file for file in (circuit / "circuit.wasm", circuit / "circuit.r1cs") if file.exists()]
    turns: dict[str, Callable[[], Cost]] = {
        name: partial(whole_process, command, original, witness, folder) for name, command in peers.items()
    }

    def verified(turn: Callable[[], Cost]) -> Cost:
        cost = turn()
        run([zkpnet, "groth16", "verify", "key.json", "public.json", "proof.json"], folder)
        (folder / "proof.json").unlink()
        return cost

    with ExitStack() as services:
        for kind, key in ((kind, circuit / name) for kind, name in KEYS.items() if (circuit / name).exists()):
            # A restart keeps the check of the key out of the peak.
            with service(zkpnet, folder / key.stem) as first:
                first.ask("circuit", "add", "--name", "measured", "--allow-test-key", key, *others)
            task = partial(services.enter_context(service(zkpnet, folder / key.stem)).task, inputs, folder)
            verified(task)
            turns[f"warm task from JSON, {kind}"] = task
            cold = partial(whole_process, [zkpnet, "groth16", "prove"], key, witness, folder)
            turns[f"`zkpnet groth16 prove`, {kind}"] = cold
        costs: Costs = {name: [] for name in turns}
        for number in range(rounds):
            for name in random.Random(number).sample(list(turns), len(turns)):
                costs[name].append(verified(turns[name]))
    return costs


def cell(costs: Costs, name: str, baseline: str) -> str:
    if name not in costs:
        return ""
    peak = max(cost.peak_mib for cost in costs[name])
    if name == baseline:
        return f"{statistics.median(cost.seconds for cost in costs[name]):.2f} s, {peak:.0f} MiB"
    ratios = [own.seconds / other.seconds for own, other in zip(costs[name], costs[baseline], strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f}), {peak:.0f} MiB"


def table(circuits: dict[str, Costs], baseline: str) -> str:
    names = dict.fromkeys(name for costs in circuits.values() for name in costs)
    rows = [[f"CPU time over {baseline}, and peak memory", *circuits], ["---"] * (1 + len(circuits))]
    rows += [[name, *(cell(costs, name, baseline) for costs in circuits.values())] for name in names]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def installed(program: str) -> str:
    path = shutil.which(program)
    if path is None:
        raise argparse.ArgumentTypeError(f"{program} is not an executable program")
    return str(Path(path).absolute())


def peer(text: str) -> tuple[str, list[str]]:
    name, _, command = text.partition("=")
    words = shlex.split(command)
    if not name or not words:
        raise argparse.ArgumentTypeError(f"expected NAME=COMMAND, not {text}")
    return name, [installed(words[0]), *words[1:]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--peer", type=peer, action="append", required=True, metavar="NAME=COMMAND")
    parser.add_argument("--zkpnet", type=installed, default="zkpnet", metavar="PROGRAM")
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    peers: Peers = dict(options.peer)
    circuits = sorted(path for path in options.folder.absolute().glob("*") if path.is_dir())
    if not circuits or options.rounds < 1:
        parser.error(f"expected at least one round, and a folder for each circuit in {options.folder}")
    for missing in (circuit / name for circuit in circuits for name in NEEDED if not (circuit / name).exists()):
        parser.error(f"{missing} is missing")

    results = {}
    for circuit in circuits:
        with tempfile.TemporaryDirectory() as folder:
            results[circuit.name] = measure(circuit, options.zkpnet, peers, options.rounds, Path(folder))
    print(table(results, next(iter(peers))), end="\n\n")
    print(run([options.zkpnet, "--version"], options.folder).splitlines()[0])
    for name, command in peers.items():
        print(f"{name}: SHA-256 {hashlib.sha256(Path(command[0]).read_bytes()).hexdigest()}")


if __name__ == "__main__":
    main()
