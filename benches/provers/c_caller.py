"""Calls a C library with rapidsnark's interface, for libraries.py: c_caller.py LIBRARY FOLDER"""

import sys
from collections.abc import Callable
from ctypes import CDLL, byref, c_ulonglong, c_void_p, create_string_buffer
from pathlib import Path

library, folder = CDLL(sys.argv[1]), Path(sys.argv[2])


def content(file: Path) -> tuple[bytes, c_ulonglong]:
    return file.read_bytes(), c_ulonglong(file.stat().st_size)


def call(function: str, *arguments: object) -> None:
    error = create_string_buffer(1024)
    if getattr(library, function)(*arguments, error, c_ulonglong(len(error))) != 0:
        raise SystemExit(f"{function}: {error.value.decode()}")


def proving(function: str, *arguments: object) -> Callable[[], str]:
    proof, public = create_string_buffer(1 << 11), create_string_buffer(1 << 20)

    def prove() -> str:
        call(function, *arguments, proof, byref(c_ulonglong(len(proof))), public, byref(c_ulonglong(len(public))))
        return f"[{proof.value.decode()},{public.value.decode()}]"

    return prove


def main() -> None:
    key, witness, prover = content(folder / "circuit.zkey"), content(Path("witness.wtns")), c_void_p()
    call("groth16_prover_create", byref(prover), *key)
    keys: dict[str, tuple[object, ...]] = {
        "groth16_prover": key,
        "groth16_prover_zkey_file": (bytes(folder / "circuit.zkey"),),
        "groth16_prover_prove": (prover,),
    }
    calls = {function: proving(function, *first, *witness) for function, first in keys.items()}
    if hasattr(library, "zkpnet_prover_create"):
        circuit = c_void_p()
        call("zkpnet_prover_create", byref(circuit), *content(folder / "circuit.wasm"), *key)
        calls["loaded"] = proving("zkpnet_prover_prove_json", circuit, *content(folder / "input.json"))
    print(*calls, flush=True)
    for line in sys.stdin:
        print(calls[line.strip()](), flush=True)


if __name__ == "__main__":
    main()
