"""Compares the processor time of provers for a circuit of circom on BN254, on one thread.

    python3 benches/circom/compare.py FOLDER [--rounds 10] [--svg FILE]
    python3 benches/circom/compare.py FOLDER --rapidsnark PROVER [--zkpnet PROGRAM] [--rounds 10]

FOLDER has `circuit.r1cs`, `circuit.zkey`, `circuit.wtns` and `verification_key.json`. The provers
take turns, and each makes five proofs in its turn. Every proof is verified.

The first form compares zkpnet with arkworks. Each loads its key before the clock starts.

The second form compares `zkpnet groth16 prove` with rapidsnark's installed program `prover`. Both
are timed as whole processes: they start, load the key, prove, and write the files. zkpnet also
verifies its proof in that time. So the times of the two forms cannot be compared.
"""

import argparse
import os
import re
import resource
import shutil
import statistics
import subprocess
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
    """Runs a program, and returns its output and its CPU time in milliseconds."""
    # rapidsnark starts as many threads as there are processors for it.
    command = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), *command]
    environment = {**os.environ, "RAYON_NUM_THREADS": "1"}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    said = subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return said, 1000 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


def loaded_turn(command):
    """The times that a program reports for its proofs."""
    said, _ = on_one_core(command)
    # Our example also tells other times.
    ours = re.findall(r"^prove: .* (\d+) ms of processor time$", said, re.MULTILINE)
    times = [float(time) for time in ours or said.split()]
    assert len(times) == PROOFS, said
    return times


def process_turn(command, folder, zkpnet):
    """The times of whole processes that make one proof each."""
    times = []
    for _ in range(PROOFS):
        with tempfile.TemporaryDirectory() as out:
            proof, public = Path(out, "proof.json"), Path(out, "public.json")
            _, time = on_one_core([*command, folder / "circuit.zkey", folder / "circuit.wtns", proof, public])
            verify = [zkpnet, "groth16", "verify", folder / "verification_key.json", public, proof]
            subprocess.run(verify, check=True, stdout=subprocess.DEVNULL)
        times.append(time)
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


def as_whole_processes(folder, rapidsnark, zkpnet):
    """Like `with_loaded_keys`."""
    zkpnet = zkpnet or build(ROOT, "--bin", "zkpnet") / "zkpnet"
    return {
        "zkpnet, whole process": partial(process_turn, [zkpnet, "groth16", "prove"], folder, zkpnet),
        "rapidsnark, whole process": partial(process_turn, [rapidsnark], folder, zkpnet),
    }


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
        provers = as_whole_processes(options.folder, options.rapidsnark, options.zkpnet)
    else:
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
