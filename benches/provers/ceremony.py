"""Compares the steps of a ceremony with those of an installed program. It needs Linux.

    python3 benches/provers/ceremony.py CIRCUIT.r1cs PREPARED.ptau --peer 'snarkrs 0.1.0=snarkrs'

Phase 2 is measured with these two files. Phase 1 is measured on their curve, with --power. The peer
must take snarkjs' arguments.

Both programs take turns in shuffled rounds, with the same input. Where a step is deterministic, they
must write the same file. Where it is not, each verifies the other's file. The table has the medians,
and the range of the rounds' ratios.
"""

import argparse
import filecmp
import re
import sys
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from compare import installed, peer, setup
from measure import Peers, take_turns
from programs import cost_of, run
from results import Cost

OWN = "zkpnet"


@dataclass(frozen=True)
class Step:
    name: str
    arguments: list[str]
    """A program's own output is {out}."""
    out: str = ""
    """Later steps find zkpnet's output under this name."""
    check: list[str] | None = None
    """Verifies a contribution."""


def steps(power: int, r1cs: str, ptau: str, key_power: int) -> list[Step]:
    first, second = f"phase 1, 2^{power}:", f"phase 2, 2^{key_power}:"
    verify_powers, verify_key = ["powersoftau", "verify"], ["zkey", "verify", r1cs, ptau]
    return [
        Step(f"{first} contribution", ["powersoftau", "contribute", "1.ptau", "{out}", "-e=a"], "2.ptau", verify_powers),
        Step(f"{first} verification", [*verify_powers, "2.ptau"]),
        Step(f"{first} `prepare phase2`", ["powersoftau", "prepare", "phase2", "2.ptau", "{out}"], "3.ptau"),
        Step(f"{first} verification, prepared", [*verify_powers, "3.ptau"]),
        Step(f"{second} setup", ["groth16", "setup", r1cs, ptau, "{out}"], "0.zkey"),
        Step(f"{second} contribution", ["zkey", "contribute", "0.zkey", "{out}", "-e=a"], "1.zkey", verify_key),
        Step(f"{second} verification", [*verify_key, "1.zkey"]),
    ]


def measure(step: Step, programs: Peers, rounds: int, folder: Path) -> dict[str, list[Cost]]:
    print(f"measuring {step.name}", file=sys.stderr)
    outs = {name: step.out if name == OWN else f"peer-{step.out}" for name in programs}
    commands = {
        name: [*program, *(outs[name] if word == "{out}" else word for word in step.arguments)]
        for name, program in programs.items()
    }
    costs = take_turns({name: partial(cost_of, command, folder) for name, command in commands.items()}, rounds)
    own, other = outs.values()
    if step.check:
        for program, file in zip(programs.values(), (other, own), strict=True):
            run([*program, *step.check, file], folder)
    elif step.out and not filecmp.cmp(folder / own, folder / other, shallow=False):
        raise SystemExit(f"{step.name}: the programs wrote different files")
    return costs


def row(name: str, own: list[Cost], other: list[Cost]) -> str:
    def cell(costs: list[Cost]) -> str:
        return f"{median(it.seconds for it in costs):.1f} s, {max(it.peak_mib for it in costs):,.0f} MiB"

    ratios = [ours.seconds / theirs.seconds for ours, theirs in zip(own, other, strict=True)]
    spread = f" ({min(ratios):.2f}–{max(ratios):.2f})" if len(ratios) > 1 else ""
    return f"| {name} | {cell(own)} | {cell(other)} | {median(ratios):.2f}{spread} |"


def command_line() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("r1cs", type=Path)
    add("ptau", type=Path)
    add("--peer", type=peer, required=True, metavar="NAME=COMMAND")
    add("--zkpnet", type=installed, default="zkpnet", metavar="PROGRAM")
    add("--power", type=int, default=16, help="of phase 1 (default: 16)")
    add("--rounds", type=int, default=3)
    add("--prepare-rounds", type=int, default=1, help="`prepare phase2` takes most of the time (default: 1)")
    options = parser.parse_args()
    if min(options.rounds, options.prepare_rounds) < 1 or options.peer[0] == OWN:
        parser.error("expected at least one round, and another name for the peer")
    return options


def main() -> None:
    options = command_line()
    name, program = options.peer
    programs: Peers = {OWN: [options.zkpnet], name: program}
    r1cs, ptau = str(options.r1cs.absolute()), str(options.ptau.absolute())
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        info = run([options.zkpnet, "r1cs", "info", r1cs], folder)
        curve, key_power = re.findall(r"(?:Curve|\.ptau file): (\S+)", info)
        run([options.zkpnet, "powersoftau", "new", curve, str(options.power), "0.ptau"], folder)
        # The first contribution has equal points, which is not typical.
        run([options.zkpnet, "powersoftau", "contribute", "0.ptau", "1.ptau"], folder)
        print(f"| CPU time and peak memory | {OWN} | {name} | ratio |", "|---|---|---|---|", sep="\n")
        for step in steps(options.power, r1cs, ptau, int(key_power)):
            rounds = options.prepare_rounds if "prepare" in step.arguments else options.rounds
            costs = measure(step, programs, rounds, folder)
            print(row(step.name, costs[OWN], costs[name]), flush=True)
    print("", *setup(options.zkpnet, {name: program}), sep="\n")


if __name__ == "__main__":
    main()
