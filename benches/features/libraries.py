"""The rows of the libraries. They lie beside each program, as in `target/release`."""

from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from callers import Caller, in_node, in_python
from circuits import HERE, ROOT, Bench, Circuit
from measure import Cost, Peer, Row, Words, existing, installed

LIBRARIES = "Libraries"


def of_tree(bench: Bench, zkpnet: Path, folder: str) -> Path:
    """A folder of this checkout. A copy beside the program replaces it, and a baseline needs one."""
    beside = zkpnet.parent / folder
    return ROOT / folder if zkpnet == bench.zkpnet and not beside.exists() else existing(beside)


def c_library(zkpnet: Path) -> Words:
    return in_python(existing(zkpnet.with_name("libzkpnet_c.so")))


def rapidsnarks_library(bench: Bench) -> Words:
    return in_python(bench.peer("librapidsnark.so"))


def addon(bench: Bench, zkpnet: Path) -> Words:
    return in_node(existing(of_tree(bench, zkpnet, "bindings/node") / "zkpnet.node").parent)


def in_browser(script: Path) -> Words:
    installed("chromium")
    return [installed("node"), HERE / "browser.cjs", script]


def bundle(bench: Bench, zkpnet: Path) -> Words:
    return in_browser(existing(of_tree(bench, zkpnet, "bindings/node") / "dist/browser.js"))


def warm(circuit: Circuit, words: Callable[[Path], Words], warm_up_calls: int) -> Callable[[str, Path], Cost]:
    """The turn of a call. Each program has one caller for all calls."""
    caller = cache(lambda zkpnet: Caller(circuit, words(zkpnet)))
    return lambda name, zkpnet: caller(zkpnet).turn(name, warm_up_calls)


def warm_peer(name: str, circuit: Circuit, words: Callable[[], Words]) -> Callable[[str], Peer]:
    caller = cache(lambda: Caller(circuit, words()))
    return cache(lambda call: Peer(name, lambda: caller().turn(call)))


def native(circuit: Circuit) -> list[Row]:
    bench, proofs = circuit.bench, circuit.warm_up_proofs()
    in_c = warm(circuit, c_library, proofs)
    in_rust = warm(circuit, lambda zkpnet: [existing(zkpnet.parent / "examples/caller"), "."], proofs)
    theirs = warm_peer("rapidsnark's library", circuit, partial(rapidsnarks_library, bench))
    loaded = theirs("groth16_prover_prove")
    calls = {name: theirs(name) for name in ("groth16_prover", "groth16_prover_zkey_file", "groth16_prover_prove")}
    calls["zkpnet_prover_prove_json"] = loaded
    return [
        *(Row(LIBRARIES, f"C, `{name}`", circuit.name, partial(in_c, name), peer) for name, peer in calls.items()),
        Row(LIBRARIES, "Rust, `Circuit::prove`", circuit.name, partial(in_rust, "prove"), loaded),
    ]


def node(circuit: Circuit) -> list[Row]:
    ours = warm(circuit, partial(addon, circuit.bench), circuit.warm_up_proofs())
    snarkjs = warm_peer("snarkjs", circuit, lambda: in_node(circuit.bench.peer("snarkjs.min.js")))("groth16.fullProve")
    names = ("groth16.fullProve", "circuit.fullProve")
    return [Row(LIBRARIES, f"Node.js, `{name}`", circuit.name, partial(ours, name), snarkjs) for name in names]


def browser(circuit: Circuit) -> list[Row]:
    bench, call = circuit.bench, "groth16.fullProve"

    def snarkjs() -> Words:
        return in_browser(bench.peer("snarkjs.min.js"))

    def first_call(words: Words) -> Cost:
        caller = Caller(circuit, words)
        cost = caller.turn(call, warm_up_calls=0)
        caller.stop()
        return cost

    ours = warm(circuit, partial(bundle, bench), min(circuit.warm_up_proofs(), 3))
    cold = Peer("snarkjs", lambda: first_call(snarkjs()))
    return [
        Row(LIBRARIES, f"browser, `{call}`", circuit.name, partial(ours, call), warm_peer("snarkjs", circuit, snarkjs)(call)),
        Row(LIBRARIES, "browser, first call", circuit.name, lambda zkpnet: first_call(bundle(bench, zkpnet)), cold),
    ]
