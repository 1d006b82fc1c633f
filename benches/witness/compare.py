"""Compares the processor time of a witness: zkpnet, Node, and circom's native generator.

    python3 benches/witness/compare.py FOLDER [--rounds 10]
    python3 benches/witness/compare.py FOLDER --native GENERATOR [--zkpnet PROGRAM] [--rounds 10]

FOLDER has `input.json`, and what circom makes of `circuit.circom`:

    circom circuit.circom --O1 --r1cs --sym --wasm && cp circuit_js/circuit.wasm .
    node circuit_js/generate_witness.js circuit.wasm input.json circuit.wtns

The generators take turns, and each makes five witnesses in its turn. The first one is not counted,
because Node compiles the code while it runs. Every witness is compared with `circuit.wtns`.

The first form compares zkpnet with Node. Each loads the module before the clock starts.

The second form compares `zkpnet wtns calculate` with an installed native generator of the same
circuit, which has its `.dat` file beside it. Both are timed as whole processes. zkpnet loads the
module in that time, and compiles it unless its cache has it. So the times of the two forms cannot be
compared.
"""

import argparse
import os
import resource
import shutil
import statistics
import subprocess
import tempfile
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
WITNESSES = 5


def build(*arguments):
    """Builds a program of this tree, and returns the folder of the results."""
    subprocess.run(["cargo", "build", "--release", "--quiet", *arguments], cwd=ROOT, check=True)
    return Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "release"


def loaded_turn(command, folder):
    """The times that a program reports for its witnesses."""
    command = [*command, folder, str(WITNESSES)]
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    return [float(line) for line in output.split()]


def children_time():
    """The CPU time of all programs that have ended, in milliseconds."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (usage.ru_utime + usage.ru_stime)


def process_turn(command, folder):
    """The times of whole processes that make one witness each."""
    times, expected = [], (folder / "circuit.wtns").read_bytes()
    for _ in range(WITNESSES):
        with tempfile.TemporaryDirectory() as out:
            witness = Path(out, "witness.wtns")
            before = children_time()
            subprocess.run([*command, folder / "input.json", witness], check=True, stdout=subprocess.DEVNULL)
            times.append(children_time() - before)
            if witness.read_bytes() != expected:
                raise SystemExit(f"the witness of {command[0]} differs from circuit.wtns")
    return times


def generators(options):
    """A function for each generator's turn. The first generator is zkpnet."""
    folder = options.folder
    if options.native:
        zkpnet = options.zkpnet or build("--bin", "zkpnet") / "zkpnet"
        ours = [zkpnet, "wtns", "calculate", folder / "circuit.wasm"]
        return {
            "zkpnet, whole process": partial(process_turn, ours, folder),
            "native, whole process": partial(process_turn, [options.native], folder),
        }
    ours = [build("-p", "zkpnet-witness", "--example", "witness") / "examples" / "witness"]
    return {
        "zkpnet": partial(loaded_turn, ours, folder),
        "Node": partial(loaded_turn, ["node", HERE / "node.js"], folder),
    }


def installed(program):
    """The path of a program that the command line names."""
    path = shutil.which(program)
    if path is None:
        raise argparse.ArgumentTypeError(f"{program} is not an executable program")
    return path


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--native", type=installed, metavar="GENERATOR", help="circom's native generator")
    parser.add_argument("--zkpnet", type=installed, metavar="PROGRAM", help="by default, this tree is built")
    options = parser.parse_args()
    turns = generators(options)
    times = {name: [] for name in turns}
    for _ in range(options.rounds):
        for name, turn in turns.items():
            times[name] += turn()[1:]
    ours = statistics.median(next(iter(times.values())))
    for name, all_times in times.items():
        low, middle, high = statistics.quantiles(all_times, n=4)
        print(f"{name}: {middle:.1f} ms ({low:.1f} to {high:.1f}), {middle / ours:.2f} of zkpnet")


if __name__ == "__main__":
    main()
