#!/usr/bin/env python3
"""Times every feature of zkpnet through every interface, beside a peer or a floor. It needs Linux.

    benches/features/run.py [CIRCUIT …] --zkpnet target/release/zkpnet --peers FOLDER

A CIRCUIT is a folder with circuit.zkey, circuit.wasm and input.json. It can also have circuit.r1cs,
witness.wtns and prepared.zkey. Every circuit is proved. The other rows take a small and a large one,
or inputs that are generated with circom.

The folder of peers has rapidsnark's `prover`, `verifier` and `librapidsnark.so`, `snarkjs.min.js`, and
`snarkrs`. A circuit on BLS12-381 needs rapidsnark 0.1.0 or later. The rows on a GPU need snarkrs' CUDA.
`circom` can be there, or on the PATH with `node`, `chromium` and GNU `time`. Beside each zkpnet are its
`libzkpnet_c.so` and `examples/caller`. `bindings/node` and `clients` come from this checkout, unless
they are beside the program too. A side that lacks something is reported as not measured.

All sides take turns in shuffled rounds, and every result is checked. A time is the median CPU time of
all processes of a side, until they are idle again. A ratio is the median of the rounds' ratios. Peak
memory is that of the busiest process. ZKPNET_PROVER__INSTRUCTIONS is the only setting that is passed on.

A warm task begins with JSON inputs, and ends with a verified and stored proof. Warm snarkrs only proves
a witness that it has in memory. The faster peer is chosen for each circuit: rapidsnark, or else warm
snarkrs for a warm task, and `snarkrs groth16 prove` for a command.
"""

import argparse
import json
import os
import platform
import random
import re
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import asdict
from functools import partial
from pathlib import Path

import commands
import gpu
import libraries
import proofs
from circuits import REAL, TINY, Bench, Circuit
from ledger import ledger, submissions
from measure import INSTRUCTIONS, Cost, Missing, Row, digest, installed
from picture import picture
from report import BASELINE, FAILED, NOT_MEASURED, OURS, PEER, Result, line, tables
from verification import verification

Turn = Callable[[], Cost]


def groups(bench: Bench, corpus: list[Circuit], small: Circuit, large: Circuit) -> Iterator[list[Row]]:
    """The rows of a group share their rounds, their peers and their running processes."""
    sizes, both, tiny = bench.sizes, dict.fromkeys([small, large]), bench.chain(1)
    yield from (proofs.proofs(circuit, circuit in both) for circuit in corpus)
    yield from map(gpu.rows, corpus)
    yield proofs.overheads(tiny)
    yield from (proofs.large_inputs(bench, values) for values in sizes.json_values)
    yield proofs.serial_parts(small)
    for group in (proofs.starts, commands.kernels, commands.witnesses):
        yield from map(group, both)
    yield verification(small, small.name)
    yield verification(bench.chain(1, sizes.public_signals), f"{sizes.public_signals + 1:,} public signals")
    yield submissions(tiny)
    yield from (ledger(bench, tiny, tasks, f"{tasks:,} tasks") for tasks in sizes.tasks)
    yield ledger(bench, large, 0, f"files of {large.name}")
    yield from ([row] for circuit in both for row in commands.files(circuit, circuit is small))
    for constraints in sizes.constraints:
        rows = commands.ceremony(bench, constraints, constraints == sizes.constraints[0]) + commands.keys(bench, constraints)
        yield from ([row] for row in rows)
    yield from (commands.graph(bench, nodes) for nodes in sizes.graph_nodes)
    yield from (commands.merkle(bench, leaves) for leaves in sizes.leaves)
    for group in (libraries.native, libraries.node, libraries.browser):
        yield from map(group, both)


def measure(rows: list[Row], programs: dict[str, Path], rounds: int, seconds: float) -> list[Result]:
    sides = [{side: partial(row.turn, program) for side, program in programs.items()} | {PEER: row.peer.turn} for row in rows]
    for row, turns in zip(rows, sides, strict=True):
        turns.update((peer.name, peer.turn) for peer in row.other_peers)
    costs: dict[Turn, list[Cost]] = {turn: [] for turns in sides for turn in turns.values()}
    names = {turn: f"{title(row)}: {side}" for row, turns in zip(rows, sides, strict=True) for side, turn in turns.items()}
    gaps: dict[Turn, str] = {}

    def take(turn: Turn) -> None:
        try:
            costs[turn].append(turn())
        except Missing as lack:
            gaps[turn] = NOT_MEASURED
            print(f"{NOT_MEASURED}: {names[turn]} needs {lack}", file=sys.stderr)
        except Exception as error:  # A long run must not lose its other rows.
            gaps[turn] = FAILED
            print(f"{FAILED}: {names[turn]}: {type(error).__name__}: {error}", file=sys.stderr)

    # The first round sets the sides up. It begins with zkpnet, because no other side is of use
    # without it. Whoever comes first pays for cold caches, so it counts only if no other round fits.
    for turns in sides:
        for turn in turns.values():
            if not costs[turn] and turn not in gaps and turns[OURS] not in gaps:
                take(turn)
    budget = seconds * sum(turns[OURS] not in gaps for turns in sides)
    latest = sum(cost.wall_seconds for first in costs.values() for cost in first)
    for number in range(rounds):
        if latest > budget:
            break
        begin = time.monotonic()
        active = [turn for turn in costs if costs[turn] and turn not in gaps]
        for turn in random.Random(number).sample(active, len(active)):
            if number == 0:
                costs[turn].clear()
            take(turn)
        latest = time.monotonic() - begin
        budget -= latest
    gaps = {turn: NOT_MEASURED for turn in costs if not costs[turn]} | gaps
    return [
        Result(
            row.table,
            row.feature,
            row.input,
            row.peer.name,
            {side: costs[turn] for side, turn in turns.items() if turn not in gaps},
            {side: gaps[turn] for side, turn in turns.items() if turn in gaps},
            row.curve,
            processor(),
        )
        for row, turns in zip(rows, sides, strict=True)
    ]


def command_line() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("circuits", type=Path, nargs="*", metavar="CIRCUIT")
    add("--zkpnet", default="zkpnet", metavar="PROGRAM")
    add("--baseline", metavar="PROGRAM", help="another zkpnet, to measure in the same rounds")
    add("--peers", type=Path, default=Path("peers"), metavar="FOLDER")
    add("--small", type=Path, metavar="CIRCUIT", help="default: the one with the fewest constraints")
    add("--large", type=Path, metavar="CIRCUIT", help="default: the one with the most")
    add("--rows", type=re.compile, default="", metavar="PATTERN", help="only rows whose line of --list matches")
    add("--skip", type=re.compile, default="^$", metavar="PATTERN", help="no rows whose line of --list matches")
    add("--list", action="store_true", help="only list the rows")
    add("--rounds", type=int, default=9, help="at most (default: 9)")
    add("--seconds", type=float, default=10, help="a row's budget for its rounds; it gets at least one (default: 10)")
    add("--tiny", action="store_true", help="generate tiny inputs, to test the benchmark")
    add("--keep", type=Path, metavar="FOLDER", help="keep generated inputs here, and reuse them")
    add("--results", type=Path, metavar="FILE", help="append each finished row, and show all rows of this file")
    add("--show", action="store_true", help="only show the rows of --results")
    add("--picture", type=Path, metavar="FILE.svg", help="draw the proofs of one curve beside the peers'")
    options = parser.parse_args()
    for folder in filter(None, [*options.circuits, options.small, options.large]):
        if not (folder / "circuit.zkey").exists():
            parser.error(f"{folder} has no circuit.zkey")
    if options.show and not options.results:
        parser.error("--show needs --results")
    return options


def title(row: Row | Result) -> str:
    return f"{row.table}: {row.feature}: {row.input}".replace("`", "")


def is_selected(options: argparse.Namespace, row: Row | Result) -> bool:
    return bool(options.rows.search(title(row)) and not options.skip.search(title(row)))


def selected_groups(options: argparse.Namespace, bench: Bench) -> Iterator[list[Row]]:
    folders = filter(None, [*options.circuits, options.small, options.large])
    given = {folder: bench.given(folder.absolute()) for folder in folders}
    corpus = sorted(given.values(), key=lambda circuit: circuit.constraints) or list(map(bench.chain, bench.sizes.constraints))
    for group in groups(bench, corpus, given.get(options.small, corpus[0]), given.get(options.large, corpus[-1])):
        if rows := [row for row in group if is_selected(options, row)]:
            yield rows


def processor() -> str:
    cpu = Path("/proc/cpuinfo").read_text()
    model = [*re.findall(r"^model name\s*: (.*)", cpu, re.MULTILINE), platform.machine()][0]
    vectors = ", ".join(sorted(set(re.findall(r"\b(?:avx2|avx512f|avx512ifma|asimd)\b", cpu))))
    return f"{model}, with {len(os.sched_getaffinity(0))} cores and {vectors or 'no vector instructions'}"


def machine(programs: dict[str, Path]) -> str:
    lines = [processor(), *(f"{name}={value}" for name, value in INSTRUCTIONS.items())]
    return "\n".join(f"- {text}" for text in lines + [f"{side}: SHA-256 {digest(file)}" for side, file in programs.items()])


def measure_all(options: argparse.Namespace, scratch: Path, results: Path) -> None:
    named = {OURS: options.zkpnet, BASELINE: options.baseline}
    try:
        programs = {side: installed(program) for side, program in named.items() if program}
    except Missing as lack:
        raise SystemExit(f"{lack} is not an executable program") from None
    kept = (options.keep or scratch).absolute()
    kept.mkdir(parents=True, exist_ok=True)
    bench = Bench(programs[OURS], options.peers.absolute(), kept, TINY if options.tiny else REAL)
    if options.list:
        print(*(title(row) for rows in selected_groups(options, bench) for row in rows), sep="\n")
        raise SystemExit
    print(machine(programs), end="\n\n", flush=True)
    for rows in selected_groups(options, bench):
        with bench.stack, results.open("a") as file:
            for result in measure(rows, programs, options.rounds, options.seconds):
                print(json.dumps(asdict(result)), file=file, flush=True)
                print(time.strftime("%X"), line(result.cells()), file=sys.stderr)


def main() -> None:
    options = command_line()
    # The nodes and callers must end too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    with tempfile.TemporaryDirectory() as scratch:
        tempfile.tempdir = scratch
        file = options.results or Path(scratch, "results")
        if not options.show:
            measure_all(options, Path(scratch), file)
        # A row that was measured again replaces the earlier one.
        stored = map(Result.read, file.read_text().splitlines() if file.exists() else [])
        latest = {(title(result), result.curve): result for result in stored}
    results = [result for result in latest.values() if is_selected(options, result)]
    if not results:
        raise SystemExit("no row matches")
    print(tables(results))
    if options.picture:
        options.picture.write_text(picture(results), encoding="utf-8")
    if failed := [title(result) for result in results if FAILED in result.gaps.values()]:
        raise SystemExit("\n".join([f"These rows have {FAILED}:", *failed]))


if __name__ == "__main__":
    main()
