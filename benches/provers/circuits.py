"""The folders of circuits: which files they need, and how missing ones are made."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from programs import Command, cost_of
from synthetic import PRIMES, SHAPES, blocks_in, write_r1cs, write_witness

ROOT = Path(__file__).resolve().parents[2]
CARGO_KEY_MAKER = ("cargo", "run", "--release", "--quiet", "-p", "zkpnet-groth16", "--example", "circom", "--")


def has_generator(circuit: Path) -> bool:
    return (circuit / "circuit.wasm").exists() and (circuit / "input.json").exists()


def lack(circuit: Path) -> str | None:
    """What the folder needs before it can be measured."""
    if not has_generator(circuit) and not (circuit / "witness.wtns").exists():
        return "witness.wtns, or circuit.wasm and input.json"
    if not (circuit / "circuit.zkey").exists() and not (circuit / "circuit.r1cs").exists():
        return "circuit.zkey or circuit.r1cs"
    return None


@contextmanager
def making(file: Path) -> Iterator[Path]:
    """A temporary name for the file, so that no later run reuses half of it."""
    print(f"making {file}", file=sys.stderr)
    part = file.with_name(f"part-{file.name}")
    try:
        yield part
        part.replace(file)
    finally:
        part.unlink(missing_ok=True)


def generate(shape: str, power: int, parent: Path) -> Path:
    """Returns the folder of a circuit with this shape and domain. Files from earlier runs are reused."""
    circuit = parent / f"{shape}-2^{power}"
    circuit.mkdir(parents=True, exist_ok=True)
    for name, write in (("circuit.r1cs", write_r1cs), ("witness.wtns", write_witness)):
        if not (circuit / name).exists():
            with making(circuit / name) as part:
                write(part, SHAPES[shape][0], blocks_in(shape, power), PRIMES["bn254"])
    return circuit


def ensure_key(circuit: Path, key_maker: Command) -> None:
    if (circuit / "circuit.zkey").exists():
        return
    with making(circuit / "circuit.zkey") as part:
        # cargo needs the user's environment.
        command = [*key_maker, circuit / "circuit.r1cs", part]
        if subprocess.run(command, cwd=ROOT, stdout=sys.stderr, check=False).returncode != 0:
            raise SystemExit(f"{' '.join(map(str, command))} failed")


def ensure_prepared_key(circuit: Path, zkpnet: str) -> None:
    if (circuit / "prepared.zkey").exists():
        return
    r1cs = ["--r1cs", "circuit.r1cs"] if (circuit / "circuit.r1cs").exists() else []
    with making(circuit / "prepared.zkey") as part:
        cost = cost_of([zkpnet, "zkey", "prepare", "circuit.zkey", part, *r1cs], circuit)
    print(f"preparing took {cost.seconds:.1f} s of CPU time and {cost.peak_mib:.0f} MiB", file=sys.stderr)
