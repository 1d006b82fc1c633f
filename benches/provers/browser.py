"""Compares `groth16.fullProve` of zkpnet and of snarkjs in Chromium. It needs Linux and Node.js.

    python3 benches/provers/browser.py FOLDER THEIR/snarkjs.min.js [--alone CIRCUIT]

FOLDER is as for compare.py. Each circuit needs circuit.zkey, circuit.wasm and input.json.
Run scripts/wasm.sh first.

In each round, every prover gets a new browser for a first call and some warm calls. The provers
take turns, and snarkjs verifies every proof. docs/performance.md says what the figures count.
"""

import argparse
import gzip
import json
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from operator import attrgetter
from pathlib import Path
from select import select
from statistics import median

from circuits import ROOT
from compare import given_circuits, installed
from libraries import HERE, Caller, cpu_seconds, mib
from measure import Turn, take_turns
from programs import run
from results import Cost
from table import markdown

BASELINE, OURS, INTEGERS = "snarkjs", "zkpnet", "zkpnet without relaxed SIMD"
KERNELS = {OURS: "relaxed SIMD", INTEGERS: "integers"}
COLUMNS = ["circuit", "prover", "rounds", "warm, CPU time", "warm, wall time", "first call, wall time", "peak memory"]

Rounds = list[list[Cost]]
"""The calls of one prover in each round, beginning with the first call."""


def descendants(pid: int) -> list[int]:
    children = defaultdict(list)
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            parent = int((process / "stat").read_bytes().rpartition(b")")[2].split()[1])
            children[parent].append(int(process.name))
    found = children[pid]
    for parent in found:
        found += children[parent]
    return found


class Browser:
    def __init__(self, prover: str, script: Path, circuit: Path, folder: Path, stack: ExitStack) -> None:
        settings = json.dumps({"allowTestKeys": True, "relaxedSimd": prover != INTEGERS})
        command = [installed("node"), str(HERE / "browser_caller.cjs"), str(script.absolute()), str(circuit), settings]
        self.prover, self.caller = prover, Caller(command, folder, stack)
        self.peaks: dict[int, float] = defaultdict(float)
        # The caller closes the browser when its input ends. Killing it would leave the browser running.
        stack.callback(self.caller.process.communicate, timeout=60)

    def cpu_when_idle(self) -> dict[int, float]:
        """The CPU time of each process. A browser goes on compiling and collecting garbage after a call."""
        used: dict[int, float] = {}
        for _ in range(600):
            before = sum(used.values())
            for pid in descendants(self.caller.process.pid):
                with suppress(OSError):
                    used[pid] = cpu_seconds(pid)
            if sum(used.values()) - before < 0.005:
                return used
            time.sleep(0.1)
        raise SystemExit(f"the browser of {self.prover} is still busy after a minute")

    def prove(self, results: list[object]) -> Cost:
        before = self.cpu_when_idle()
        print("fullProve", file=self.caller.process.stdin, flush=True)
        has_responded = False
        while not has_responded:
            has_responded = any(select(filter(None, [self.caller.process.stdout]), [], [], 0.1))
            # Chromium sometimes resets the kernel's peak, for its own statistics.
            for pid in before:
                with suppress(OSError, IndexError):
                    self.peaks[pid] = max(self.peaks[pid], mib(pid, "VmHWM"))
        result = json.loads(self.caller.response())
        used = {pid: seconds - before.get(pid, 0) for pid, seconds in self.cpu_when_idle().items()}
        if (kernel := result.get("engine", {}).get("kernel")) != KERNELS.get(self.prover):
            raise SystemExit(f"{self.prover} has an unexpected kernel: {kernel}")
        results.append(result)
        # The page and all of its workers share one process.
        page = max(used, key=used.__getitem__)
        cost = Cost(sum(used.values()), self.peaks[page], result["seconds"])
        figures = f"CPU {cost.seconds:.2f} s, wall {cost.wall_seconds:.2f} s, {cost.peak_mib:.0f} MiB"
        print(f"  {self.prover}: {figures}", file=sys.stderr)
        return cost


def measure(circuit: Path, options: argparse.Namespace, folder: Path) -> dict[str, Rounds]:
    scripts = {BASELINE: options.snarkjs, OURS: options.zkpnet, INTEGERS: options.zkpnet}
    measured: dict[str, Rounds] = {prover: [] for prover in ([OURS] if circuit.name in options.alone else scripts)}
    results: list[object] = []
    start = time.monotonic()
    for number in range(1, options.rounds + 1):
        print(f"{circuit.name}, round {number}", file=sys.stderr)
        with ExitStack() as stack:
            browsers = [Browser(prover, scripts[prover], circuit, folder, stack) for prover in measured]
            for browser in browsers:
                browser.cpu_when_idle()
            turns: dict[str, Turn] = {browser.prover: partial(browser.prove, results) for browser in browsers}
            for prover, costs in take_turns(turns, 1 + options.calls).items():
                measured[prover].append(costs)
        if options.seconds and (time.monotonic() - start) / number * (number + 1) > options.seconds:
            break
    (folder / "results.json").write_text(json.dumps(results))
    with ExitStack() as stack:
        if not json.loads(Browser(BASELINE, options.snarkjs, circuit, folder, stack).caller.prove("verify")):
            raise SystemExit(f"a proof of {circuit.name} is invalid, or has other public signals")
    return measured


def row(prover: str, measured: dict[str, Rounds]) -> list[str]:
    def cell(calls: slice, figure: Callable[[Cost], float], form: str) -> str:
        values = {name: [figure(cost) for costs in measured[name] for cost in costs[calls]] for name in measured}
        text = form.format(median(values[prover]))
        if prover == BASELINE or BASELINE not in values:
            return text
        ratios = [own / other for own, other in zip(values[prover], values[BASELINE], strict=True)]
        return f"{text} ({median(ratios):.2f})"

    first, warm, last = slice(1), slice(1, None), slice(-1, None)
    return [
        prover,
        str(len(measured[prover])),
        cell(warm, attrgetter("seconds"), "{:.2f} s"),
        cell(warm, attrgetter("wall_seconds"), "{:.2f} s"),
        cell(first, attrgetter("wall_seconds"), "{:.2f} s"),
        cell(last, attrgetter("peak_mib"), "{:,.0f} MiB"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("folder", type=Path, metavar="FOLDER")
    add("snarkjs", type=Path, metavar="SCRIPT", help="snarkjs' bundle for a script tag")
    add("--zkpnet", type=Path, default=ROOT / "bindings/node/dist/browser.js", metavar="SCRIPT")
    add("--alone", action="append", default=[], metavar="CIRCUIT", help="measure only zkpnet on this circuit")
    add("--rounds", type=int, default=9)
    add("--calls", type=int, default=3, help="the warm calls in each round")
    add("--seconds", type=int, help="start no further round that would take a circuit beyond this time")
    options = parser.parse_args()
    circuits, scripts = given_circuits(options.folder), (options.zkpnet, options.snarkjs)
    if min(options.rounds, options.calls) < 1:
        parser.error("expected at least one round and one warm call")
    for path in (*scripts, *(options.folder / name for name in options.alone)):
        if not path.exists():
            parser.error(f"{path} does not exist")
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        print(run(["chromium", "--version"], Path(folder)), file=sys.stderr)
        for circuit in circuits:
            measured = measure(circuit, options, Path(folder))
            rows += [[circuit.name, *row(prover, measured)] for prover in measured]
    ours, theirs = (len(gzip.compress(script.read_bytes())) / 1000 for script in scripts)
    print(markdown(COLUMNS, rows))
    print(f"\nWith gzip, a page downloads {ours:.0f} kB for zkpnet, and {theirs:.0f} kB for snarkjs.")


if __name__ == "__main__":
    main()
