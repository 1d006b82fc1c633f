"""The rows of the offline commands."""

import json
import re
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from circuits import Bench, Circuit, power_for
from formats import SCALAR_MODULUS, public_signals_in, write_arkzkey, write_graph
from measure import Check, Cost, Missing, Peer, Row, Words, command, cost_of, digest, hashing, installed, require, run
from report import SNARKRS, WARM_SNARKRS

FILES, CEREMONIES = "Witnesses and files", "Ceremonies"


def proving(circuit: Circuit, prover: Words, key: str = "circuit.zkey", **variables: str) -> Cost:
    words = [*prover, circuit.file(key), circuit.folder / "witness.wtns", "proof.json", "public.json"]
    return command(words, circuit.check_files, **variables)


def prove(circuit: Circuit, zkpnet: Path, key: str = "circuit.zkey", **variables: str) -> Cost:
    return proving(circuit, [zkpnet, "groth16", "prove"], key, **variables)


def rapidsnark(circuit: Circuit) -> Peer:
    return Peer("rapidsnark", lambda: proving(circuit, [circuit.bench.peer("prover")]))


def snarkrs(circuit: Circuit) -> Peer:
    return Peer(SNARKRS, lambda: proving(circuit, [circuit.bench.peer("snarkrs"), "groth16", "prove"]))


def snarkrs_bench(circuit: Circuit, backend: str, proofs: int) -> tuple[Words, Path]:
    """A command that loads the key once, and fails unless all its proofs are valid, and the folder to run it in."""
    program, folder = circuit.bench.peer("snarkrs"), circuit.bench.folder()
    (folder / "circuit").mkdir()
    key, public, _ = circuit.proved
    files = {"circuit.zkey": circuit.file("circuit.zkey"), "circuit.wtns": circuit.folder / "witness.wtns"}
    for name, file in (files | {"vkey.json": key, "public.json": public}).items():
        (folder / "circuit" / name).symlink_to(file)
    return [program, "bench", "--artifacts", ".", "--backend", backend, "--mode", "warm", "--reps", str(proofs)], folder


def warm_snarkrs_on_cpu(circuit: Circuit) -> Peer:
    """Its own clocks time the second proof, without the key's loading, the witness's parsing and the verification."""

    def turn() -> Cost:
        words, folder = snarkrs_bench(circuit, "cpu", 2)
        # Our warm worker has tables, so snarkrs gets the ones that it offers for a key with many proofs.
        process = cost_of(words, folder, G16_BENCH_CPU="1", G16_MSM_SHIFTED="auto", G16_BLS_MSM_SHIFTED="auto")
        times = re.findall(r" rep=2 .* prove_ms=(\S+) cpu_ms=(\S+)", (folder / "stderr").read_text())
        require(len(times) == 1, "snarkrs does not print the CPU time of its second proof")
        wall_ms, cpu_ms = map(float, times[0])
        return Cost(cpu_ms / 1e3, wall_ms / 1e3, process.peak_mib)

    return Peer(WARM_SNARKRS, turn)


def first_and_second(bench: Bench, words: Callable[[], Words], check: Check) -> dict[str, Callable[[Path], Cost]]:
    """The turns of a command with an empty cache of generators, and with the cache of one run."""

    @cache
    def used_home(zkpnet: Path) -> Path:
        home = bench.folder()
        cost_of([zkpnet, *words()], bench.folder(), HOME=str(home))
        return home

    def second(zkpnet: Path) -> Cost:
        # A cache counts its runs, so each round needs the same one anew.
        with tempfile.TemporaryDirectory() as home:
            shutil.copytree(used_home(zkpnet), home, dirs_exist_ok=True)
            return command([zkpnet, *words()], check, HOME=home)

    return {"first run": lambda zkpnet: command([zkpnet, *words()], check), "second run": second}


def kernels(circuit: Circuit) -> list[Row]:
    def turn(instructions: str, zkpnet: Path) -> Cost:
        if instructions == "avx2" and not re.search(r"\bavx2\b", Path("/proc/cpuinfo").read_text()):
            raise Missing("AVX2")
        return prove(circuit, zkpnet, ZKPNET_PROVER__INSTRUCTIONS=instructions)

    best = Peer("the best kernel", partial(turn, "auto", circuit.bench.zkpnet))
    return [
        Row("Kernels and curves", f"`groth16 prove`, kernel `{name}`", circuit.name, partial(turn, name), best)
        for name in ("avx2", "portable")
    ]


def witnesses(circuit: Circuit) -> list[Row]:
    def files() -> Words:
        return [circuit.file("circuit.wasm"), circuit.file("input.json"), "out.wtns"]

    def check(folder: Path) -> None:
        require(digest(folder / "out.wtns") == digest(circuit.folder / "witness.wtns"), "the witness is wrong")

    def in_node() -> Cost:
        # circom writes the same calculator beside every .wasm, but its first versions lack this function.
        if b"getInputSignalSize" not in circuit.file("circuit.wasm").read_bytes():
            raise Missing("a .wasm of a newer circom")
        return command([installed("node"), circuit.bench.chain(1).file("circuit_js/generate_witness.js"), *files()], check)

    node = Peer("circom's calculator in Node.js", in_node)
    turns = first_and_second(circuit.bench, lambda: ["wtns", "calculate", *files()], check)
    return [Row(FILES, f"`wtns calculate`, {name}", circuit.name, turn, node) for name, turn in turns.items()]


def same(read: Callable[[Path], object]) -> Check:
    """All sides must write the same file `out`, in every round."""
    seen: dict[str, object] = {}

    def check(folder: Path) -> None:
        content = read(folder / "out")
        require(seen.setdefault("first", content) == content, "the sides wrote different files")

    return check


def parsed(file: Path) -> object:
    return json.loads(file.read_bytes())


def prints(text: str) -> Check:
    return lambda folder: require(text in (folder / "stdout").read_text(), f"the output lacks {text}")


def succeeds(_: Path) -> None:
    """The exit code is the result."""


def offline(
    bench: Bench, table: str, size: str, has_snarkjs: bool, name: str, arguments: Callable[[], Words], check: Check
) -> Row:
    """snarkjs would need minutes for a large input, which therefore gets a floor."""

    def turn(*program: str | Path) -> Cost:
        # snarkjs does not check a key before a contribution.
        return command([*program, *name.split(), *arguments()], check, ZKPNET_ALLOW_UNCHECKED_KEY="1")

    snarkjs = Peer("snarkjs", lambda: turn(*bench.snarkjs()))
    floor = hashing(lambda: [word for word in arguments() if isinstance(word, Path)])
    return Row(table, f"`{name}`", size, turn, snarkjs if has_snarkjs else floor)


def files(circuit: Circuit, is_small: bool) -> list[Row]:
    row = partial(offline, circuit.bench, FILES, circuit.name, is_small)
    r1cs = partial(circuit.file, "circuit.r1cs")
    return [
        row("wtns check", lambda: [r1cs(), circuit.folder / "witness.wtns"], succeeds),
        row("wtns export json", lambda: [circuit.folder / "witness.wtns", "out"], same(parsed)),
        row("r1cs info", lambda: [r1cs()], prints(f"Constraints: {circuit.constraints}")),
        row("zkey export verificationkey", lambda: [circuit.file("circuit.zkey"), "out"], same(parsed)),
    ]


def ceremony(bench: Bench, constraints: int, is_small: bool) -> list[Row]:
    circuit, power = bench.chain(constraints), power_for(constraints + 2)
    powers = partial(bench.powers, power)
    key, initial = (partial(circuit.file, name) for name in ("circuit.zkey", "initial.zkey"))
    first = partial(offline, bench, CEREMONIES, f"power {power}", is_small)
    second = partial(offline, bench, CEREMONIES, circuit.name, is_small)

    def origin() -> Words:
        return [circuit.file("circuit.r1cs"), powers(3)]

    def check_key(folder: Path) -> None:
        run([bench.zkpnet, "zkey", "verify", *origin(), "out"], folder)

    check_powers = partial(run, [bench.zkpnet, "powersoftau", "verify", "out"])
    fresh = first("powersoftau new", lambda: ["bn128", str(power), "out"], same(digest))
    return [
        fresh if is_small else replace(fresh, peer=hashing(lambda: [powers(0)])),
        # The first contribution has equal points, which is not typical.
        first("powersoftau contribute", lambda: [powers(1), "out"], check_powers),
        first("powersoftau verify", lambda: [powers(2)], succeeds),
        first("powersoftau prepare phase2", lambda: [powers(2), "out"], same(digest)),
        second("groth16 setup", lambda: [*origin(), "out"], same(digest)),
        second("zkey contribute", lambda: [initial(), "out"], check_key),
        second("zkey verify", lambda: [*origin(), key()], succeeds),
        offline(bench, FILES, circuit.name, is_small, "zkey export json", lambda: [key(), "out"], same(parsed)),
    ]


def keys(bench: Bench, constraints: int) -> list[Row]:
    circuit = bench.chain(constraints)
    key = partial(circuit.file, "circuit.zkey")

    def proves(folder: Path) -> None:
        run([bench.zkpnet, "groth16", "prove", "out", circuit.folder / "witness.wtns"], folder)
        circuit.check_files(folder)

    def arkzkey() -> Path:
        return bench.made(f"{constraints}.arkzkey", lambda file: write_arkzkey(file, key(), constraints))

    on_bls12_381 = bench.chain(constraints, curve="bls12381")
    on_bn254 = Peer("the same on BN254", partial(prove, circuit, bench.zkpnet))
    row = partial(offline, bench, FILES, circuit.name, False)
    return [
        row("zkey convert", lambda: [arkzkey(), "out"], proves),
        row("zkey prepare", lambda: [key(), "out", "--r1cs", circuit.file("circuit.r1cs")], proves),
        Row("Kernels and curves", "`groth16 prove`, BLS12-381", circuit.name, partial(prove, on_bls12_381), on_bn254),
    ]


def graph(bench: Bench, nodes: int) -> list[Row]:
    def arguments() -> Words:
        inputs = bench.made("x.json", lambda file: file.write_text('{"x": 3}'))
        return [bench.made(f"{nodes}.graph", lambda file: write_graph(file, nodes)), inputs, "out"]

    def check(folder: Path) -> None:
        expected = pow(3, pow(2, nodes, SCALAR_MODULUS - 1), SCALAR_MODULUS)
        require(public_signals_in(folder / "out", 1) == [expected], "the witness is wrong")

    row = offline(bench, FILES, f"{nodes:,} nodes", False, "wtns calculate", arguments, check)
    return [replace(row, feature="`wtns calculate`, graph")]


def merkle(bench: Bench, leaves: int) -> list[Row]:
    def arguments() -> Words:
        return [bench.made(f"{leaves}.leaves", lambda file: file.write_text(json.dumps(list(map(hex, range(leaves))))))]

    check = same(lambda file: file.with_name("stdout").read_text())
    return [offline(bench, FILES, f"{leaves:,} leaves", False, "merkle root", arguments, check)]
