"""Compares the CPU time of warm libraries, through the same calling programs. It needs Linux.

    python3 benches/provers/libraries.py FOLDER NAME=PATH … [--rounds N] [--soak N]

FOLDER is as for compare.py. Each circuit needs circuit.zkey, circuit.wasm and input.json. A PATH is

    FILE.so                         a library with rapidsnark's interface
    a folder, FILE.js or FILE.cjs   a module with snarkjs' interface
    any other program               zkpnet-prover's example `caller`

For each call, the first library that has it is the baseline. The call `loaded` proves from JSON with
a loaded circuit. All take turns in shuffled rounds, and every proof of the rounds is verified.

A caller prints the names of its calls. It then reads a name from each line, and responds with one
line of JSON: the proof and the public signals.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median

from compare import given_circuits, installed
from measure import Turn, take_turns
from programs import ENVIRONMENT, Command, run
from results import Cost, Measured

HERE = Path(__file__).resolve().parent


def library(text: str) -> tuple[str, Command]:
    name, _, place = text.partition("=")
    path = Path(place).absolute()
    if not name or not place or not path.exists():
        raise argparse.ArgumentTypeError(f"expected NAME=PATH with a path that exists, not {text}")
    if path.suffix == ".so":
        return name, [sys.executable, HERE / "c_caller.py", path]
    if path.is_dir() or path.suffix in (".js", ".cjs"):
        return name, [installed("node"), HERE / "node_caller.cjs", path]
    return name, [installed(str(path))]


class Caller:
    def __init__(self, command: Command, folder: Path, stack: ExitStack) -> None:
        pipe = subprocess.PIPE
        started = subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stdin=pipe, stdout=pipe, text=True)
        self.process = stack.enter_context(started)
        stack.callback(started.kill)
        self.calls = self.response().split()

    def response(self) -> str:
        line: str = self.process.stdout.readline() if self.process.stdout else ""
        if not line:
            raise SystemExit(f"{self.process.args!r} has failed")
        return line

    def prove(self, call: str) -> str:
        print(call, file=self.process.stdin, flush=True)
        return self.response()


def cpu_seconds(pid: int) -> float:
    # This is Linux's clock_getcpuclockid. The ticks in /proc are too coarse for a small proof.
    return time.clock_gettime(~pid << 3 | 2)


def mib(pid: int, field: str) -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(re.findall(rf"{field}:\s*(\d+)", status)[0]) / 1024


def verified(caller: Caller, call: str, zkpnet: str, folder: Path) -> Cost:
    pid = caller.process.pid
    before = cpu_seconds(pid)
    response = caller.prove(call)
    for name, value in zip(("proof.json", "public.json"), json.loads(response), strict=True):
        (folder / name).write_text(json.dumps(value))
    run([zkpnet, "groth16", "verify", "key.json", "public.json", "proof.json"], folder)
    # This includes what the library does just after its response.
    return Cost(cpu_seconds(pid) - before, mib(pid, "VmHWM"))


def compare(turns: dict[str, Turn], rounds: int) -> str:
    take_turns(turns, 1)
    measured = Measured(0, "", take_turns(turns, rounds), {})
    baseline, *others = turns
    parts = [f"{baseline} {median(cost.seconds for cost in measured.rounds[baseline]):.3f} s"]
    for name in others:
        ratios = measured.ratios(name, baseline)
        parts.append(f"{name} {median(ratios):.3f} ({min(ratios):.3f}–{max(ratios):.3f})")
    return ", ".join(parts)


def soak(caller: Caller, proofs: int) -> str:
    """The resident memory after each fifth of the proofs. The calls alternate."""
    sizes = []
    for _ in range(5):
        for number in range(proofs // 5):
            caller.prove(caller.calls[number % len(caller.calls)])
        sizes.append(f"{mib(caller.process.pid, 'VmRSS'):.1f}")
    return f"{', '.join(sizes)} MiB"


def measure(circuit: Path, options: argparse.Namespace, stack: ExitStack) -> None:
    folder, zkpnet = Path(stack.enter_context(tempfile.TemporaryDirectory())), options.zkpnet
    run([zkpnet, "zkey", "export", "verificationkey", circuit / "circuit.zkey", "key.json"], folder)
    run([zkpnet, "wtns", "calculate", circuit / "circuit.wasm", circuit / "input.json", "witness.wtns"], folder)
    calls: dict[str, dict[str, Turn]] = {}
    for name, command in options.libraries:
        caller = Caller([*command, circuit], folder, stack)
        for call in caller.calls:
            calls.setdefault(call, {})[name] = partial(verified, caller, call, zkpnet, folder)
        if options.soak:
            print(f"{circuit.name}, {name}: {soak(caller, options.soak)}", flush=True)
    for call, turns in calls.items():
        if len(turns) > 1:
            print(f"{circuit.name}, {call}: {compare(turns, options.rounds)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="FOLDER")
    parser.add_argument("libraries", type=library, nargs="+", metavar="NAME=PATH")
    parser.add_argument("--zkpnet", type=installed, default="zkpnet", metavar="PROGRAM")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--soak", type=int, metavar="N", help="first show the resident memory during N proofs")
    options = parser.parse_args()
    if options.rounds < 1 or len(dict(options.libraries)) < len(options.libraries):
        parser.error("expected at least one round, and a name of its own for each library")
    for circuit in given_circuits(options.folder):
        with ExitStack() as stack:
            measure(circuit, options, stack)


if __name__ == "__main__":
    main()
