"""Compares the processor time of provers for a circuit of circom on BN254, on one thread.

    python3 benches/circom/compare.py FOLDER [--rounds 10] [--svg FILE]
    python3 benches/circom/compare.py FOLDER --rapidsnark PROVER [--zkpnet PROGRAM] [--rounds 10]

FOLDER has `circuit.r1cs`, `circuit.zkey`, `circuit.wtns` and `verification_key.json`.

The first form compares zkpnet with arkworks. Each loads its key before the clock starts. They take
turns, and each makes five proofs in its turn. Every proof is verified.

The second form runs `benches/provers/compare.py` on this circuit and on one core, with rapidsnark's
installed program `prover` as the peer. That script times whole processes. So the times of the two
forms cannot be compared.
"""

import argparse
import os
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
PROOFS = 5


def build(folder, *arguments):
    """Builds a program in this folder, whose settings for cargo count, and returns its path."""
    command = ["cargo", "build", "--release", "--locked", "--quiet", *arguments]
    subprocess.run(command, cwd=folder, check=True)
    return Path(os.environ.get("CARGO_TARGET_DIR", folder / "target")) / "release"


def on_one_core(command):
    """The command, bound to one core. rapidsnark starts a thread for each core that it may use."""
    return ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), *command]


def loaded_turn(command):
    """The times that a program reports for its proofs."""
    environment = {**os.environ, "RAYON_NUM_THREADS": "1"}
    said = subprocess.check_output(on_one_core(command), env=environment, text=True)
    # Our example also tells other times.
    ours = re.findall(r"^prove: .* (\d+) ms of processor time$", said, re.MULTILINE)
    times = [float(time) for time in ours or said.split()]
    assert len(times) == PROOFS, said
    return times


def with_loaded_keys(folder):
    """A function for each prover's turn. The last prover is the baseline."""
    ours = build(ROOT, "-p", "zkpnet-groth16", "--example", "circom") / "examples/circom"
    files = [folder / f"circuit.{kind}" for kind in ("r1cs", "zkey", "wtns")]
    return {
        "zkpnet": partial(loaded_turn, [ours, *files]),
        "zkpnet without vectors": partial(loaded_turn, [ours, *files, "portable"]),
        "arkworks": partial(loaded_turn, [build(HERE) / "circom-peers", folder, str(PROOFS)]),
    }


def against_rapidsnark(options):
    """Runs the comparison of installed provers, and returns its exit code."""
    zkpnet = options.zkpnet or build(ROOT, "--bin", "zkpnet") / "zkpnet"
    peer = f"rapidsnark={shlex.quote(options.rapidsnark)}"
    command = [sys.executable, HERE.parent / "provers/compare.py", "--zkpnet", zkpnet, "--peer", peer]
    command += ["--rounds", str(options.rounds), *(["--picture", options.svg] if options.svg else [])]
    folder = options.folder.resolve()
    with tempfile.TemporaryDirectory() as circuits:
        circuit = Path(circuits, folder.name)
        circuit.mkdir()
        (circuit / "circuit.zkey").symlink_to(folder / "circuit.zkey")
        (circuit / "witness.wtns").symlink_to(folder / "circuit.wtns")
        return subprocess.run(on_one_core([*command, circuits]), check=False).returncode


def installed(program):
    """The path of a program that the command line names."""
    path = shutil.which(program)
    if path is None:
        raise argparse.ArgumentTypeError(f"{program} is not an executable program")
    return path


def picture(medians):
    """Draws a bar for each prover."""
    most, rows = max(medians.values()), []
    for row, (name, median) in enumerate(medians.items()):
        y, width = 44 + 40 * row, 420 * median / most
        ours = ' class="ours"' if name.startswith("zkpnet") else ""
        rows.append(
            f'<text x="196" y="{y + 17}" text-anchor="end">{name}</text>'
            f'<rect{ours} x="208" y="{y}" width="{width:.0f}" height="24" rx="3"/>'
            f'<text x="{width + 218:.0f}" y="{y + 17}">{median:.0f} ms</text>'
        )
    height = 52 + 40 * len(rows)
    style = (
        "text { font: 15px system-ui, sans-serif; fill: #222 } rect { fill: #9aa5b1 } .ours { fill: #1f7a4d }"
        " .paper { fill: #fff }"
    )
    title = "One proof on BN254, one thread: processor time"
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 {height}" width="720" height="{height}"'
        f' role="img" aria-label="{title}">\n<style>{style}</style>\n'
        f'<rect class="paper" width="720" height="{height}"/>\n<text x="16" y="26">{title}</text>\n'
        + "\n".join(rows)
        + "\n</svg>\n"
    )


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--rapidsnark", type=installed, metavar="PROVER", help="rapidsnark's `prover`")
    parser.add_argument("--zkpnet", type=installed, metavar="PROGRAM", help="by default, this tree is built")
    parser.add_argument("--svg", type=Path, help="also draw the medians")
    options = parser.parse_args()

    if options.rapidsnark:
        sys.exit(against_rapidsnark(options))
    provers = with_loaded_keys(options.folder)
    times = {name: [] for name in provers}
    for _ in range(options.rounds):
        for name, turn in provers.items():
            times[name].append(statistics.median(turn()))
    baseline = list(provers)[-1]
    print(f"| prover | median | least and most of the rounds | over {baseline} |\n|---|---|---|---|")
    for name, rounds in times.items():
        ratio = statistics.median(a / b for a, b in zip(rounds, times[baseline], strict=True))
        median = statistics.median(rounds)
        print(f"| {name} | {median:.0f} ms | {min(rounds):.0f} to {max(rounds):.0f} ms | {ratio:.2f} |")
    if options.svg:
        options.svg.write_text(picture({name: statistics.median(rounds) for name, rounds in times.items()}))


main()
