"""Compares zkpnet's CPU time and memory with those of installed provers. It needs Linux.

    python3 benches/provers/compare.py [FOLDER] --peer 'rapidsnark 81eddf1=prover' [--peer …] [--prepare]
    python3 benches/provers/compare.py --show RESULTS.json … [--picture FILE.svg]

Each folder in FOLDER is a circuit with these files:

    circuit.wasm, input.json   tasks begin with the JSON inputs
    or witness.wtns            tasks bring this witness
    circuit.zkey               if it is missing, a key for development is made from circuit.r1cs
    circuit.r1cs               optional
    prepared.zkey              optional; --prepare makes it
    native, native.dat         optional: circom's C++ generator

Without FOLDER, circuits are generated. `dense` has large values, like Poseidon. `bits` has 90 % bits,
like RSA and zkEmail. The number in `bits:18` says that the domain has 2^18 elements.

A peer starts cold, and is given the witness. Put its version into its name. Its command gets
rapidsnark's four arguments, unless it places them itself: {zkey} {witness} {proof} {public}.
The first peer is the baseline.

With circuit.wasm, further rows begin with the JSON inputs and use circuit.zkey: `groth16 fullprove`
with an empty cache and with a filled one, and the baseline after the generator in Node or in C++.

A task runs on a coordinator and a worker. Its CPU time is that of both, and its peak is the worker's.
Its wall time is that of `zkpnet task prove --wait`. The first task after a restart of both processes
is the median of --restarts. With --restarts 0, the peak includes the worker's first download of the key.
A circuit with more public signals than the service takes is measured without tasks.
ZKPNET_PROVER__INSTRUCTIONS is the only setting that is passed on to zkpnet.

All provers take turns in shuffled rounds, and every proof is verified. A cell has the median and the
range of the rounds' ratios, the median CPU time, and the peak. Peaks below about 25 MiB show only if
GNU time is installed. A summary has the median and the worst case over the circuits. With more than
four circuits, the picture shows only that summary.
"""

import argparse
import hashlib
import os
import platform
import re
import shlex
import shutil
import sys
import tempfile
from pathlib import Path

from circuits import CARGO_KEY_MAKER, ROOT, ensure_key, ensure_prepared_key, generate, has_generator, lack
from measure import NODE, Peers, Plan, measure
from picture import picture
from programs import GNU_TIME, INSTRUCTIONS, run
from results import OLDER, Results, joined, load, save
from synthetic import SHAPES
from table import tables

SIZES = "dense:16,bits:18,bits:20,bits:21"
POWERS = range(6, 24)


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


def sizes(text: str) -> list[tuple[str, int]]:
    found = []
    for size in dict.fromkeys(text.split(",")):
        shape, _, power = size.partition(":")
        if shape not in SHAPES or not power.isdecimal() or int(power) not in POWERS:
            expected = " or ".join(f"{shape}:N" for shape in SHAPES)
            raise argparse.ArgumentTypeError(f"expected {expected} with N from {POWERS[0]} to {POWERS[-1]}, not {size}")
        found.append((shape, int(power)))
    return found


def output(text: str) -> Path:
    # A wrong path must not show only after an hour of measuring.
    if Path(text).is_dir() or not Path(text).parent.is_dir():
        raise argparse.ArgumentTypeError(f"cannot write {text}")
    return Path(text)


def command_line() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("folder", type=Path, nargs="?", metavar="FOLDER")
    add("--peer", type=peer, action="append", metavar="NAME=COMMAND")
    add("--zkpnet", default="zkpnet", metavar="PROGRAM")
    add("--older", type=installed, metavar="PROGRAM", help="an older zkpnet, to measure in the same rounds")
    add("--rounds", type=int, default=9)
    add("--restarts", type=int, default=3, help="how often to time the first task after a restart (default: 3)")
    add("--warm-up", type=int, default=32, metavar="TASKS", help="tasks that earn a worker its tables (default: 32)")
    add("--check-inputs", choices=("auto", "coordinator", "worker"), help="as in `circuit add`; --older is not given it")
    add("--sizes", type=sizes, metavar="SHAPE:N,…", help=f"the circuits to generate (default: {SIZES})")
    add("--keep", type=Path, metavar="FOLDER", help="keep generated circuits and their keys here, and reuse them")
    add("--key-maker", type=installed, metavar="PROGRAM", help="zkpnet-groth16's example `circom`, if it is built")
    add("--prepare", action="store_true", help="make the missing prepared keys, which takes long")
    add("--json", type=output, metavar="FILE", help="write the raw results")
    add("--picture", type=output, metavar="FILE.svg", help="draw the medians")
    add("--show", type=Path, nargs="+", metavar="FILE", help="show the results of --json, without measuring")
    options = parser.parse_args()
    if options.show:
        measuring = ("folder", "peer", "older", "sizes", "keep", "prepare", "json")
        if any(getattr(options, name) for name in measuring):
            parser.error("--show measures nothing, and only goes with --picture")
        return options
    if not options.peer or options.rounds < 1:
        parser.error("expected at least one --peer and one round")
    if len(dict(options.peer)) < len(options.peer):
        parser.error("each peer needs a name of its own")
    if options.folder and (options.sizes or options.keep):
        parser.error("--sizes and --keep are for generated circuits, without FOLDER")
    try:
        options.zkpnet = installed(options.zkpnet)
    except argparse.ArgumentTypeError as error:
        parser.error(str(error))
    return options


def given_circuits(folder: Path) -> list[Path]:
    circuits = sorted(path for path in folder.absolute().glob("*") if path.is_dir())
    if not circuits:
        raise SystemExit(f"expected a folder for each circuit in {folder}")
    for circuit in circuits:
        if missing := lack(circuit):
            raise SystemExit(f"{circuit} needs {missing}")
    return circuits


def setup(zkpnet: str, peers: Peers) -> list[str]:
    models = re.findall(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    lines = [f"{models[0] if models else platform.machine()}, cores: {len(os.sched_getaffinity(0))}"]
    lines += [f"{name}={value}" for name, value in INSTRUCTIONS.items()]
    version = run([zkpnet, "--version"], ROOT).splitlines()[0]
    for name, command in {version: [zkpnet], **peers}.items():
        with open(command[0], "rb") as program:
            lines.append(f"{name}: SHA-256 {hashlib.file_digest(program, 'sha256').hexdigest()}")
    if not GNU_TIME:
        lines.append("GNU time is not installed, so peaks below about 25 MiB may be this script's own.")
    return lines


def compare(options: argparse.Namespace, scratch: Path) -> Results:
    peers: Peers = dict(options.peer)
    if options.folder:
        circuits = given_circuits(options.folder)
    else:
        parent = (options.keep or scratch).absolute()
        circuits = [generate(shape, power, parent) for shape, power in options.sizes or sizes(SIZES)]
    older = {f"{OLDER}zkpnet": [options.older]} if options.older else {}
    results = Results(next(iter(peers)), setup(options.zkpnet, older | peers), {})
    if NODE and any(map(has_generator, circuits)):
        results.setup.append(f"Node {run([NODE, '--version'], ROOT).strip()}")
    plan = Plan(options.rounds, options.restarts, options.warm_up, options.check_inputs)
    for circuit in circuits:
        ensure_key(circuit, [options.key_maker] if options.key_maker else CARGO_KEY_MAKER)
        if options.prepare:
            ensure_prepared_key(circuit, options.zkpnet)
        print(f"measuring {circuit.name}", file=sys.stderr)
        measured = measure(circuit, options.zkpnet, options.older, peers, plan)
        results.circuits[circuit.name] = measured
        # A failure on a later circuit then loses nothing.
        if options.json:
            save(results, options.json)
    return results


def main() -> None:
    options = command_line()
    if options.show:
        results = joined([load(file) for file in options.show])
    else:
        with tempfile.TemporaryDirectory() as scratch:
            results = compare(options, Path(scratch))
    print(tables(results), "", *results.setup, sep="\n")
    if options.picture:
        options.picture.write_text(picture(results), encoding="utf-8")


if __name__ == "__main__":
    main()
