"""The inputs of the rows: given circuits, and generated files. Each is made when a row first needs it."""

import json
import random
import shutil
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from formats import constraints_in, curve_in, public_signals_in
from measure import Words, existing, installed, require, run

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CURVES = {"bls12381": "BLS12-381", "bn128": "BN254"}


@dataclass(frozen=True)
class Sizes:
    """The generated inputs. A list has the small one, and then the large one."""

    constraints: list[int]
    json_values: list[int]
    graph_nodes: list[int]
    tasks: list[int]
    leaves: list[int]
    public_signals: int
    warm_up_proofs: int
    """A key earns its tables with 32 proofs."""


REAL = Sizes([1000, 16_000], [10_000, 100_000], [23_000, 2_300_000], [2700, 30_000], [1000, 100_000], 2000, 33)
TINY = Sizes([4], [10], [10], [100], [4], 3, 1)


def power_for(rows: int) -> int:
    """The power of the smallest .ptau for so many constraints and public signals."""
    return max(rows.bit_length(), 3)


@dataclass
class Bench:
    zkpnet: Path
    """It also makes the inputs, and verifies the proofs."""
    peers: Path
    kept: Path
    sizes: Sizes
    stack: ExitStack = field(default_factory=ExitStack)
    """It is closed after each group of rows."""

    def peer(self, name: str) -> Path:
        return existing(self.peers / name)

    def snarkjs(self) -> Words:
        return [installed("node"), HERE / "snarkjs.cjs", self.peer("snarkjs.min.js")]

    def folder(self) -> Path:
        return Path(self.stack.enter_context(tempfile.TemporaryDirectory()))

    def made(self, name: str, make: Callable[[Path], object]) -> Path:
        """A kept file or folder. It gets its name last, so that no later run reuses half of it."""
        if not (self.kept / name).exists():
            print(f"making {name}", file=sys.stderr)
            with tempfile.TemporaryDirectory(dir=self.kept) as folder:
                make(Path(folder, name))
                Path(folder, name).rename(self.kept / name)
        return self.kept / name

    def output(self, name: str, words: Callable[[], Words]) -> Path:
        """What a command of zkpnet writes to its last argument."""
        return self.made(name, lambda file: run([self.zkpnet, *words(), file], file.parent))

    def powers(self, power: int, step: int, curve: str = "bn128") -> Path:
        """A .ptau that is new, has one or two contributions, or after step 3 is prepared."""

        def words() -> Words:
            if step == 0:
                return ["powersoftau", "new", curve, str(power)]
            return ["powersoftau", *(["prepare", "phase2"] if step == 3 else ["contribute"]), self.powers(power, step - 1, curve)]

        return self.output(f"{curve}-{power}-{step}.ptau", words)

    def chain(self, constraints: int, signals: int = 1, inputs: int = 1, curve: str = "bn128") -> "Circuit":
        """chain.circom with these sizes, and a key from a ceremony."""

        def make(folder: Path) -> None:
            circom = installed(str(self.peers / "circom")) if (self.peers / "circom").exists() else installed("circom")
            folder.mkdir()
            main = f"component main {{public [shown]}} = Chain({constraints}, {signals}, {inputs});\n"
            (folder / "circuit.circom").write_text((HERE / "chain.circom").read_text() + main)
            run([circom, "circuit.circom", "--O1", "--r1cs", "--wasm", "--prime", curve], folder)
            shutil.copy(folder / "circuit_js/circuit.wasm", folder)
            generator = random.Random(0)
            values = [str(generator.getrandbits(252) | 1 << 252) for _ in range(signals + inputs)]
            (folder / "input.json").write_text(json.dumps({"shown": values[:signals], "hidden": values[signals:]}))
            powers = self.powers(power_for(constraints + signals + 1), 3, curve)
            run([self.zkpnet, "groth16", "setup", "circuit.r1cs", powers, "initial.zkey"], folder)
            run([self.zkpnet, "zkey", "contribute", "initial.zkey", "circuit.zkey"], folder)

        name = f"chain-{constraints}-{signals}-{inputs}-{curve}"
        return Circuit(self, f"chain, {constraints:,}", constraints, CURVES[curve], lambda: self.made(name, make))

    def given(self, folder: Path) -> "Circuit":
        constraints, curve = constraints_in(folder / "circuit.zkey"), curve_in(folder / "circuit.zkey")
        return Circuit(self, f"{folder.name}, {constraints:,}", constraints, CURVES[curve], lambda: folder)


@dataclass(eq=False)
class Circuit:
    bench: Bench
    name: str
    constraints: int
    curve: str
    source: Callable[[], Path]

    def file(self, name: str) -> Path:
        return existing(self.source() / name)

    def files(self) -> list[Path]:
        """What `circuit add` gets."""
        optional = [self.source() / f"circuit.{kind}" for kind in ("wasm", "r1cs")]
        return [self.file("circuit.zkey"), *filter(Path.exists, optional)]

    @cached_property
    def folder(self) -> Path:
        """It has links to the circuit's files, `witness.wtns` and `key.json`."""
        folder = Path(tempfile.mkdtemp())
        for name in ("circuit.zkey", "circuit.wasm", "input.json", "witness.wtns"):
            if (self.source() / name).exists():
                (folder / name).symlink_to(self.file(name))
        if not (folder / "witness.wtns").exists():
            run([self.bench.zkpnet, "wtns", "calculate", self.file("circuit.wasm"), self.file("input.json")], folder)
        run([self.bench.zkpnet, "zkey", "export", "verificationkey", self.file("circuit.zkey"), "key.json"], folder)
        return folder

    @cached_property
    def proved(self) -> list[Path]:
        """The three files of `groth16 verify`."""
        run([self.bench.zkpnet, "groth16", "prove", "circuit.zkey", "witness.wtns"], self.folder)
        return [self.folder / name for name in ("key.json", "public.json", "proof.json")]

    def warm_up_proofs(self) -> int:
        """Larger circuits get no tables."""
        proofs = self.bench.sizes.warm_up_proofs
        return min(proofs, 3) if self.constraints > 1 << 16 else proofs

    def check_files(self, folder: Path, key: Path | None = None) -> None:
        """`proof.json` must be valid for `public.json`, which must have the witness's public signals."""
        run([self.bench.zkpnet, "groth16", "verify", key or self.folder / "key.json"], folder)
        signals = list(map(int, json.loads((folder / "public.json").read_text())))
        require(signals == public_signals_in(self.folder / "witness.wtns", len(signals)), "the public signals are wrong")

    def check(self, proof: object, signals: object, key: Path | None = None) -> None:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "proof.json").write_text(json.dumps(proof))
            Path(folder, "public.json").write_text(json.dumps(signals))
            self.check_files(Path(folder), key)
