"""The commands that both sides run. run.py compiles the circuits, and the kept outputs supply the other files."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from edits import Curve, Edit, cut, flip, in_json, in_section, jacobian, outside_subgroup, remove, rewrite, swap, write


@dataclass(frozen=True)
class Case:
    name: str
    line: str
    # The peer's exit code. Without it, a broken case would pass because both sides fail.
    exit: int = 0
    given: Edit | None = None
    stdin: str = ""
    # These outputs are compared only by their length, or by the shape of their JSON.
    random: tuple[str, ...] = ()
    # Both sides must accept our outputs with these commands, and we must accept the peer's.
    then: tuple[str, ...] = ()
    # We must print each match that the peer prints, in the same order.
    prints: str | None = None
    # Later cases get the peer's outputs.
    keep: bool = False


HASHES = r"(?:[0-9a-f]{8} ){3}[0-9a-f]{8}"
# Each contribution's two hashes. snarkjs then repeats the previous challenge, under a wrong label.
CONTRIBUTIONS = rf"Next Challenge:\s+((?:{HASHES}\s+){{4}}).+Response Hash:\s+({HASHES})"
MESSAGES = r"(?:snarkJS|zkpnet): (.+)"
CALLDATA = r"\[.+\]"
BEACON = "0102030405060708090a0b0c0d0e0f10"
PROOF = "verification_key.json public.json proof.json"
VERIFY_PTAU = "snarkjs powersoftau verify"
VERIFY_ZKEY = "snarkjs zkey verify circuit.r1cs powersoftau.ptau"

refused = partial(Case, exit=1)
kept = partial(Case, keep=True)


def circuits() -> Iterator[Case]:
    yield Case("r1cs info", "snarkjs r1cs info", prints=MESSAGES)
    yield Case("r1cs info: additions", "snarkjs r1cs info circuit.r1cs -ca", prints=MESSAGES)
    yield Case("r1cs print", "snarkjs r1cs print", prints=MESSAGES)
    yield Case("r1cs print: constant", "snarkjs r1cs print silent.r1cs", prints=MESSAGES)
    yield Case("r1cs export json", "snarkjs r1cs export json")
    yield Case("r1cs export json: named", "snarkjs r1cs export json bus.r1cs out.json")
    yield refused("r1cs print: no symbols", "snarkjs r1cs print circuit.r1cs missing.sym")
    for command in "info", "print", "export json":
        yield refused(f"r1cs {command}: missing", f"snarkjs r1cs {command} missing.r1cs")
        yield refused(f"r1cs {command}: cut", f"snarkjs r1cs {command}", given=cut("circuit.r1cs"))


def witnesses(curve: Curve) -> Iterator[Case]:
    yield kept("wtns calculate", "snarkjs wtns calculate")
    for name in "silent", "bus", "empty", "other":
        yield kept(f"wtns calculate: {name}", f"snarkjs wtns calculate {name}.wasm {name}_input.json {name}.wtns")
    line = "snarkjs wtns calculate circuit.wasm input.json out.wtns"
    inputs: list[tuple[str, int, str, object]] = [
        ("negative", 0, "fee", "-1"),
        ("negative number", 0, "fee", -1),
        ("above the modulus", 0, "fee", str(curve.r + 5)),
        ("rounded number", 0, "fee", 2**53 + 1),
        ("number above the modulus", 0, "fee", curve.r + 5),
        ("boolean", 0, "fee", True),
        ("empty text", 0, "fee", ""),
        ("spaces", 0, "fee", " 15 "),
        ("list of one", 0, "fee", ["15"]),
        ("nested", 0, "price", [["1"], ["2"]]),
        ("fraction", 1, "fee", 1.5),
        ("word", 1, "fee", "ten"),
        ("absent", 1, "fee", None),
        ("too few", 1, "price", ["1"]),
        ("too many", 1, "price", ["1", "2", "3"]),
    ]
    for name, code, signal, value in inputs:
        yield Case(f"wtns calculate: {name}", line, code, in_json("input.json", signal, to=constant(value)))
    yield refused("wtns calculate: unknown", line, given=in_json("input.json", to=lambda it: it | {"tip": "1"}))
    yield refused("wtns calculate: no JSON", line, given=cut("input.json"))
    yield refused("wtns calculate: byte order mark", line, given=rewrite("input.json", b"\xef\xbb\xbf".__add__))
    yield refused("wtns calculate: cut", line, given=cut("circuit.wasm"))
    violated = write("silent_input.json", '{"mine": 1, "yours": 2}')
    for command in "calculate", "debug":
        line = f"snarkjs wtns {command} silent.wasm silent_input.json out.wtns"
        yield refused(f"wtns {command}: assertion", line, given=violated)
    yield Case("wtns debug", "snarkjs wtns debug circuit.wasm input.json out.wtns circuit.sym -g -s -t")
    yield refused("wtns debug: no symbols", "snarkjs wtns debug circuit.wasm input.json out.wtns missing.sym")
    yield Case("wtns export json", "snarkjs wtns export json")
    yield refused("wtns export json: cut", "snarkjs wtns export json", given=cut("witness.wtns"))
    yield Case("wtns check", "snarkjs wtns check", prints="WITNESS IS.+")
    yield refused("wtns check: wrong", "snarkjs wtns check", given=in_section("witness.wtns", 2, flip(32)))
    yield refused("wtns check: other curve", "snarkjs wtns check circuit.r1cs other.wtns")
    yield refused("wtns check: other circuit", "snarkjs wtns check circuit.r1cs bus.wtns")


def constant(value: object) -> Callable[[object], object]:
    return lambda _: value


def phase_1(curve: Curve) -> Iterator[Case]:
    tau = "snarkjs powersoftau"

    def contribution(name: str, line: str, output: str, **rest: Any) -> Case:
        return Case(name, f"{tau} {line}", random=(output,), then=(f"{VERIFY_PTAU} {output}",), **rest)

    yield kept("powersoftau new", f"{tau} new {curve.name} 4 0.ptau", prints=HASHES)
    yield Case("powersoftau new: default name", f"{tau} new {curve.name.upper()} 1")
    for name, arguments in ("power 0", f"{curve.name} 0"), ("power 29", f"{curve.name} 29"), ("curve", "p256 4"):
        yield refused(f"powersoftau new: {name}", f"{tau} new {arguments} out.ptau")
    yield contribution("powersoftau contribute", "contribute 0.ptau 1.ptau --name=Ann -e=a -v", "1.ptau", keep=True)
    yield contribution("powersoftau contribute: prompt", "contribute 1.ptau out.ptau", "out.ptau", stdin="text\n")
    yield kept("powersoftau export challenge", f"{tau} export challenge 1.ptau", prints=HASHES)
    yield kept(
        "powersoftau challenge contribute",
        f"{tau} challenge contribute {curve.name} challenge -e=a",
        random=("challenge.response",),
        then=(f"{tau} import response 1.ptau challenge.response out.ptau", f"{VERIFY_PTAU} out.ptau"),
    )
    imports = f"{tau} import response 1.ptau challenge.response"
    yield kept("powersoftau import response", f"{imports} 2.ptau -n=Ben", prints=HASHES)
    yield Case("powersoftau import response: no points", f"{imports} out.ptau -nopoints")
    yield kept("powersoftau beacon", f"{tau} beacon 2.ptau 3.ptau {BEACON} 10 -n=Beacon", prints=HASHES)
    yield kept("powersoftau beacon: alone", f"{tau} beacon 0.ptau beacon.ptau {BEACON} 10")
    yield Case("powersoftau beacon: 0x", f"{tau} beacon 1.ptau out.ptau 0x{BEACON} 10")
    yield kept("powersoftau prepare phase2", f"{tau} prepare phase2 3.ptau powersoftau.ptau")
    yield kept("powersoftau prepare phase2: beacon alone", f"{tau} prepare phase2 beacon.ptau known.ptau")
    line = f"{tau} convert powersoftau.ptau out.ptau"
    # An early snarkjs prepared 31 of these 63 points.
    early = in_section("powersoftau.ptau", 12, lambda points: points[: len(points) // 63 * 31])
    yield Case("powersoftau convert", line, given=early)
    yield Case("powersoftau convert: complete", line)
    yield kept("powersoftau truncate", f"{tau} truncate powersoftau.ptau")
    yield Case("powersoftau verify", f"{VERIFY_PTAU} powersoftau.ptau", prints=f"{CONTRIBUTIONS}|Powers of Tau Ok!")
    yield Case("powersoftau verify: truncated", f"{VERIFY_PTAU} powersoftau_03.ptau")
    yield Case("powersoftau verify: beacon alone", f"{VERIFY_PTAU} beacon.ptau")
    yield Case("powersoftau export json", f"{tau} export json powersoftau.ptau out.json")
    yield Case("powersoftau export json: new", f"{tau} export json 0.ptau out.json")


def wrong_phase_1(curve: Curve) -> Iterator[Case]:
    tau = "snarkjs powersoftau"
    swapped = in_section("powersoftau.ptau", 4, swap(curve))
    yield refused("powersoftau verify: no contribution", f"{VERIFY_PTAU} 0.ptau")
    yield refused("powersoftau verify: swapped", f"{VERIFY_PTAU} powersoftau.ptau", given=swapped)
    lagrange = in_section("powersoftau.ptau", 12, swap(curve))
    yield refused("powersoftau verify: Lagrange", f"{VERIFY_PTAU} powersoftau.ptau", given=lagrange)
    yield Case("powersoftau export json: swapped", f"{tau} export json powersoftau.ptau out.json", given=swapped)
    for command, rest in [
        ("verify", ""),
        ("contribute", "out.ptau -e=a"),
        ("beacon", f"out.ptau {BEACON} 10"),
        ("prepare phase2", "out.ptau"),
        ("convert", "out.ptau"),
        ("truncate", ""),
        ("export challenge", "out"),
        ("export json", "out.json"),
    ]:
        line = f"{tau} {command} powersoftau.ptau {rest}"
        yield refused(f"powersoftau {command}: cut", line, given=cut("powersoftau.ptau"))
    line = f"{tau} contribute 1.ptau out.ptau -e=a"
    yield refused("powersoftau contribute: off the curve", line, given=in_section("1.ptau", 2, flip(-40)))
    yield refused("powersoftau contribute: truncated", f"{tau} contribute powersoftau_03.ptau out.ptau -e=a")
    yield refused("powersoftau beacon: no hex", f"{tau} beacon 1.ptau out.ptau xyz 10")
    yield Case("powersoftau beacon: few rounds", f"{tau} beacon 1.ptau out.ptau {BEACON} 9")
    line = f"{tau} challenge contribute {curve.other} challenge out -e=a"
    yield refused("powersoftau challenge contribute: other curve", line)
    yield refused("powersoftau import response: other file", f"{tau} import response 2.ptau challenge.response out.ptau")
    line = f"{tau} import response 1.ptau challenge.response out.ptau"
    yield refused("powersoftau import response: cut", line, given=cut("challenge.response"))
    # The response ends in the proofs of knowledge.
    forged = rewrite("challenge.response", flip(-1))
    yield Case("powersoftau import response: wrong proof", f"{line} -nocheck", given=forged)


def phase_2(curve: Curve) -> Iterator[Case]:
    zkey = "snarkjs zkey"

    def contribution(name: str, arguments: str, output: str, **rest: Any) -> Case:
        return Case(name, f"{zkey} contribute {arguments}", random=(output,), then=(f"{VERIFY_ZKEY} {output}",), **rest)

    yield kept("groth16 setup", "snarkjs groth16 setup", prints=HASHES)
    yield kept("groth16 setup: silent", "snarkjs groth16 setup silent.r1cs powersoftau_03.ptau silent_0.zkey")
    yield contribution("zkey contribute", "circuit_0000.zkey 1.zkey --name=Ann -e=a -v", "1.zkey", keep=True)
    yield contribution("zkey contribute: prompt", "1.zkey out.zkey", "out.zkey", stdin="text\n")
    line = f"{zkey} contribute silent_0.zkey silent.zkey -e=a"
    yield kept("zkey contribute: silent", line, random=("silent.zkey",))
    yield kept("zkey export bellman", f"{zkey} export bellman 1.zkey")
    yield kept(
        "zkey bellman contribute",
        # snarkjs ignores an option that it does not know.
        f"{zkey} bellman contribute {curve.name} circuit.mpcparams response.mpcparams -e=a --unchecked",
        random=("response.mpcparams",),
        then=(f"{zkey} import bellman 1.zkey response.mpcparams out.zkey", f"{VERIFY_ZKEY} out.zkey --allow-test-key"),
    )
    yield kept("zkey import bellman", f"{zkey} import bellman 1.zkey response.mpcparams bellman.zkey -n=Ben")
    yield kept("zkey beacon", f"{zkey} beacon 1.zkey circuit_final.zkey {BEACON} 10 -n=Beacon", prints=HASHES)
    yield kept("zkey beacon: alone", f"{zkey} beacon circuit_0000.zkey beacon.zkey {BEACON} 10")
    yield Case("zkey beacon: after bellman", f"{zkey} beacon bellman.zkey out.zkey {BEACON} 10")
    yield Case("zkey verify", f"{zkey} verify", prints=f"{HASHES}|ZKey Ok!")
    yield Case("zkvi", "snarkjs zkvi", prints=f"{HASHES}|ZKey Ok!")
    for word in "r1cs", "init":
        yield refused(f"zkey verify {word}", f"{zkey} verify {word}")
    yield Case("zkey verify: bellman", f"{VERIFY_ZKEY} bellman.zkey")
    yield Case("zkey export verificationkey: default name", f"{zkey} export verificationkey")
    for name, key in ("verification_key", "circuit_final"), ("silent_key", "silent"):
        line = f"{zkey} export verificationkey {key}.zkey {name}.json"
        yield kept(f"zkey export verificationkey: {key}", line)
    yield Case("zkey export json", f"{zkey} export json")
    yield Case("zkey export solidityverifier", f"{zkey} export solidityverifier")
    yield Case("zkey export solidityverifier: silent", f"{zkey} export solidityverifier silent.zkey out.sol")


def wrong_phase_2(curve: Curve) -> Iterator[Case]:
    zkey, setup = "snarkjs zkey", "snarkjs groth16 setup"
    yield refused("groth16 setup: not prepared", f"{setup} circuit.r1cs 3.ptau out.zkey")
    yield refused("groth16 setup: too small", f"{setup} circuit.r1cs powersoftau_01.ptau out.zkey")
    yield refused("groth16 setup: other curve", f"{setup} other.r1cs powersoftau.ptau out.zkey")
    yield Case("groth16 setup: beacon alone", f"{setup} circuit.r1cs known.ptau out.zkey")
    yield Case("groth16 setup: beacon alone, allowed", f"{setup} circuit.r1cs known.ptau out.zkey --allow-test-key")
    line = f"{zkey} contribute 1.zkey out.zkey -e=a"
    yield Case("zkey contribute: no circuit", line, given=remove("*.r1cs"))
    yield Case("zkey contribute: swapped", line, given=in_section("1.zkey", 9, swap(curve)))
    yield refused("zkey contribute: off the curve", line, given=in_section("1.zkey", 9, flip(1)))
    line = f"{zkey} bellman contribute {curve.name} circuit.mpcparams out -e=a"
    yield Case("zkey bellman contribute: not checked", line)
    yield Case("zkey bellman contribute: cut", f"{line} --unchecked", given=cut("circuit.mpcparams"))
    line = f"{zkey} import bellman beacon.zkey response.mpcparams out.zkey"
    yield refused("zkey import bellman: other key", line)
    line = f"{zkey} import bellman 1.zkey response.mpcparams out.zkey"
    yield Case("zkey import bellman: wrong proof", line, given=rewrite("response.mpcparams", flip(-1)))
    yield Case("zkey beacon: few rounds", f"{zkey} beacon 1.zkey out.zkey {BEACON} 9")
    yield refused("zkey verify: other circuit", f"{VERIFY_ZKEY} silent.zkey")
    yield refused("zkey verify: other powers", f"{zkey} verify circuit.r1cs known.ptau circuit_final.zkey")
    yield Case("zkey verify: no contribution", f"{VERIFY_ZKEY} circuit_0000.zkey")
    yield Case("zkey verify: beacon alone", f"{VERIFY_ZKEY} beacon.zkey")
    for command in "zkey verify", "zkvi":
        swapped = in_section("circuit_final.zkey", 9, swap(curve))
        yield refused(f"{command}: swapped", f"snarkjs {command}", given=swapped)
    for command in "verificationkey", "solidityverifier":
        yield refused(f"zkey export {command}: no contribution", f"{zkey} export {command} circuit_0000.zkey out")
        yield Case(f"zkey export {command}: beacon alone", f"{zkey} export {command} beacon.zkey out")
    yield Case("zkey export json: no contribution", f"{zkey} export json circuit_0000.zkey out.json")
    for command in "verificationkey", "json", "bellman":
        yield refused(f"zkey export {command}: no key", f"{zkey} export {command} circuit.r1cs out")
        yield refused(f"zkey export {command}: cut", f"{zkey} export {command} 1.zkey out", given=cut("1.zkey"))


def proofs() -> Iterator[Case]:
    def proved(name: str, line: str, silent: bool = False) -> Case:
        files = f"{'silent' if silent else 'verification'}_key.json out_public.json out.json"
        # rapidsnark cannot verify a proof without public signals.
        then = (f"snarkjs groth16 verify {files}", *([] if silent else [f"verifier {files}"]))
        return Case(name, f"{line} out.json out_public.json", random=("out.json",), then=then)

    yield proved("groth16 prove", "snarkjs groth16 prove circuit_final.zkey witness.wtns")
    yield proved("prover", "prover circuit_final.zkey witness.wtns")
    yield kept("groth16 prove: default names", "snarkjs groth16 prove", random=("proof.json",))
    line = "snarkjs groth16 prove silent.zkey silent.wtns silent_proof.json silent_public.json"
    yield kept("groth16 prove: kept silent", line, random=("silent_proof.json",))
    line = "prover circuit_final.zkey witness.wtns rapid_proof.json rapid_public.json"
    yield kept("prover: kept", line, random=("rapid_proof.json",))
    full = "snarkjs groth16 fullprove"
    yield proved("groth16 fullprove", f"{full} input.json circuit.wasm circuit_final.zkey")
    without_proof = remove("proof.json", "public.json")
    yield Case("groth16 fullprove: default names", full, given=without_proof, random=("proof.json",))
    yield refused("groth16 fullprove: other curve", f"{full} input.json other.wasm circuit_final.zkey out.json out2.json")
    yield refused("groth16 fullprove: wrong input", f"{full} bus_input.json circuit.wasm circuit_final.zkey out.json out2.json")
    for name, prove in ("groth16 prove", "snarkjs groth16 prove"), ("prover", "prover"):
        yield proved(f"{name}: silent", f"{prove} silent.zkey silent.wtns", silent=True)
        outputs = "out.json out_public.json"
        yield Case(f"{name}: bellman", f"{prove} bellman.zkey witness.wtns {outputs}", random=("out.json",))
        yield Case(f"{name}: no contribution", f"{prove} circuit_0000.zkey witness.wtns {outputs}")
        line = f"{prove} circuit_final.zkey witness.wtns {outputs}"
        yield Case(f"{name}: wrong witness", line, given=in_section("witness.wtns", 2, flip(32)))
        yield Case(f"{name}: off the curve", line, given=in_section("circuit_final.zkey", 9, flip(1)))
        yield refused(f"{name}: cut key", line, given=cut("circuit_final.zkey"))
        yield refused(f"{name}: cut witness", line, given=cut("witness.wtns"))
        for fault, witness in ("other curve", "other"), ("other circuit", "bus"), ("missing", "missing"):
            yield refused(f"{name}: {fault}", f"{prove} circuit_final.zkey {witness}.wtns {outputs}")
        yield Case(f"{name}: over a key", f"{prove} circuit_final.zkey witness.wtns 1.zkey out_public.json")
    calldata = "snarkjs zkey export soliditycalldata"
    yield Case("zkey export soliditycalldata", calldata, prints=CALLDATA)
    yield Case("zkey export soliditycalldata: silent", f"{calldata} silent_public.json silent_proof.json", prints=CALLDATA)
    yield Case("zkey export soliditycalldata: rapidsnark's", f"{calldata} rapid_public.json rapid_proof.json", prints=CALLDATA)
    yield refused("zkey export soliditycalldata: no JSON", calldata, given=cut("proof.json"))


def verifiers(curve: Curve) -> Iterator[Case]:
    signal = partial(in_json, "public.json", 1)
    proof = partial(in_json, "proof.json")
    key = partial(in_json, "verification_key.json")
    # The numbers are the exit codes of snarkjs and of rapidsnark.
    table: list[tuple[str, int, int, Edit | None]] = [
        ("valid", 0, 0, None),
        ("wrong signal", 1, 1, signal(to=lambda it: str(int(it) + 1))),
        ("signal plus the modulus", 1, 1, signal(to=lambda it: str(int(it) + curve.r))),
        ("signal minus the modulus", 1, 1, signal(to=lambda it: str(int(it) - curve.r))),
        ("signal as a number", 1, 1, signal(to=int)),
        ("signal with a space", 1, 1, signal(to=" ".__add__)),
        ("signal with a plus", 1, 1, signal(to="+".__add__)),
        ("signal with a leading zero", 0, 0, signal(to="0".__add__)),
        ("signal in hex", 0, 1, signal(to=lambda it: hex(int(it)))),
        ("too few signals", 1, 1, signal(to=constant(None))),
        ("too many signals", 1, 1, in_json("public.json", to=lambda it: [*it, "0"])),
        ("swapped points", 1, 1, proof(to=lambda it: it | {"pi_a": it["pi_c"], "pi_c": it["pi_a"]})),
        ("off the curve", 1, 1, proof("pi_a", 0, to=lambda it: str(int(it) + 1))),
        ("infinity", 1, 1, proof("pi_a", to=constant(["0", "1", "0"]))),
        ("Jacobian point", 1, 1, proof("pi_a", to=jacobian(curve))),
        ("point without z", 1, 1, proof("pi_a", 2, to=constant(None))),
        ("z as a number", 0, 1, proof("pi_a", 2, to=int)),
        ("coordinate plus the modulus", 1, 1, proof("pi_b", 0, 0, to=lambda it: str(int(it) + curve.q))),
        ("coordinate with a leading zero", 0, 0, proof("pi_a", 0, to="0".__add__)),
        ("coordinate in hex", 0, 1, proof("pi_a", 0, to=lambda it: hex(int(it)))),
        ("proof without a curve", 0, 0, proof("curve", to=constant(None))),
        ("proof of another curve", 0, 0, proof("curve", to=constant(curve.other))),
        ("proof without a protocol", 0, 1, proof("protocol", to=constant(None))),
        ("proof of another protocol", 0, 1, proof("protocol", to=constant("plonk"))),
        ("cut proof", 1, 1, cut("proof.json")),
        ("proof with NUL bytes", 1, 0, rewrite("proof.json", lambda it: it + bytes(9))),
        ("proof with a byte order mark", 1, 0, rewrite("proof.json", b"\xef\xbb\xbf".__add__)),
        ("key of another curve", 1, 1, key("curve", to=constant(curve.other))),
        ("key without a curve", 1, 1, key("curve", to=constant(None))),
        ("key without nPublic", 0, 1, key("nPublic", to=constant(None))),
        ("key with a wrong nPublic", 0, 0, key("nPublic", to=constant(7))),
        ("key without the pairing", 0, 0, key("vk_alphabeta_12", to=constant(None))),
        ("key with a Jacobian point", 0, 1, key("vk_alpha_1", to=jacobian(curve))),
        ("no key", 1, 1, remove("verification_key.json")),
    ]
    if curve.name == "bls12381":
        table.append(("outside the subgroup", 1, 1, proof("pi_a", to=outside_subgroup(curve))))
    for name, snarkjs, rapidsnark, given in table:
        yield Case(f"groth16 verify: {name}", "snarkjs groth16 verify", snarkjs, given, prints="OK!")
        yield Case(f"verifier: {name}", f"verifier {PROOF}", rapidsnark, given, prints="Result: .+")
    yield refused("verifier: silent", "verifier silent_key.json silent_public.json silent_proof.json")


def usage(curve: Curve) -> Iterator[Case]:
    for name, line in [
        ("no command", ""),
        ("unknown command", "groth16 explain"),
        ("too few arguments", "powersoftau verify"),
        ("too many arguments", "r1cs info circuit.r1cs circuit.sym"),
        ("help", "--help"),
    ]:
        yield Case(f"snarkjs: {name}", f"snarkjs {line}", 99)
    yield Case("snarkjs: help of a command", "snarkjs groth16 prove --help")
    yield Case("snarkjs: unknown option", "snarkjs r1cs info --colour")
    yield Case("snarkjs: capitals", f"snarkjs powersOfTau NEW {curve.name} 1 out.ptau")
    yield Case("snarkjs: proof alone", "snarkjs proof")
    yield Case("snarkjs: option first", "snarkjs -v r1cs info")
    yield Case("file info", "snarkjs file info circuit.r1cs")
    yield Case("plonk setup", "snarkjs plonk setup circuit.r1cs powersoftau.ptau out.zkey")
    yield refused("prover: too few arguments", "prover circuit_final.zkey witness.wtns")
    yield refused("verifier: too few arguments", "verifier verification_key.json")


# For each command, the case that is repeated under its other names.
ALIASES = {
    "r1cs info": "ri, info",
    "r1cs print": "rp, print",
    "r1cs export json": "rej",
    "wtns calculate": "wc, calculatewitness",
    "wtns debug": "wd",
    "wtns export json": "wej",
    "wtns check": "wchk",
    "powersoftau new": "ptn",
    "powersoftau contribute": "ptc",
    "powersoftau export challenge": "ptec",
    "powersoftau challenge contribute": "ptcc",
    "powersoftau import response": "ptir",
    "powersoftau beacon": "ptb",
    "powersoftau prepare phase2": "pt2",
    "powersoftau convert": "ptcv",
    "powersoftau truncate": "ptt",
    "powersoftau verify": "ptv",
    "powersoftau export json": "ptej",
    "groth16 setup": "g16s, zkn, zkey new",
    "zkey contribute": "zkc",
    "zkey export bellman": "zkeb",
    "zkey bellman contribute": "zkbc",
    "zkey import bellman": "zkib",
    "zkey beacon": "zkb",
    "zkey verify": "zkv, zkvr",
    "zkey export verificationkey": "zkev",
    "zkey export json": "zkej",
    "zkey export solidityverifier": "zkesv, generateverifier",
    "zkey export soliditycalldata": "zkesc, generatecall",
    "groth16 prove": "g16p, zpw, zksnark proof, proof",
    "groth16 fullprove": "g16f, g16i",
    "groth16 verify": "g16v, verify",
}


def cases(curve: Curve) -> Iterator[Case]:
    """All cases, in the order in which they need each other's files."""
    groups = [circuits(), witnesses(curve), phase_1(curve), wrong_phase_1(curve), phase_2(curve), wrong_phase_2(curve)]
    # Names do not depend on the curve, so one curve is enough for the aliases.
    aliases = dict(ALIASES) if curve.name == "bls12381" else {}
    for group in *groups, proofs(), verifiers(curve), usage(curve):
        for case in group:
            command = case.name.partition(":")[0]
            # An alias comes first, because the case may add its outputs to the folder.
            for alias in filter(None, aliases.pop(command, "").split(", ")):
                yield replace(case, line=case.line.replace(command, alias, 1), then=(), keep=False)
            yield case
