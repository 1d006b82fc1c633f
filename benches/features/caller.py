"""The caller of a C library with rapidsnark's interface, or of the Python client. See callers.py.

    caller.py LIBRARY.so
    caller.py CLIENT_FOLDER [SERVER]
"""

import importlib
import json
import sys
from collections.abc import Callable
from ctypes import CDLL, byref, c_ulonglong, c_void_p, create_string_buffer
from functools import cache
from pathlib import Path
from typing import Any

Calls = dict[str, Callable[[], str]]
VERIFIED = ("key.json", "public.json", "proof.json")


@cache
def content(name: str) -> bytes:
    return Path(name).read_bytes()


@cache
def parsed(name: str) -> Any:
    return json.loads(content(name))


def sized(name: str) -> tuple[bytes, c_ulonglong]:
    return content(name), c_ulonglong(len(content(name)))


def of_library(library: CDLL) -> Calls:
    error, proof, public = (create_string_buffer(1 << bits) for bits in (10, 11, 20))

    def call(function: str, *arguments: object) -> str:
        if getattr(library, function)(*arguments, error, c_ulonglong(len(error))) != 0:
            raise SystemExit(f"{function}: {error.value.decode()}")
        return "true"

    def prove(function: str, *arguments: object) -> str:
        call(function, *arguments, proof, byref(c_ulonglong(len(proof))), public, byref(c_ulonglong(len(public))))
        return f"[{proof.value.decode()},{public.value.decode()}]".replace("\n", "")

    @cache
    def prover(function: str, *files: str) -> c_void_p:
        handle = c_void_p()
        call(function, byref(handle), *(part for file in files for part in sized(file)))
        return handle

    return {
        "groth16_prover": lambda: prove("groth16_prover", *sized("circuit.zkey"), *sized("witness.wtns")),
        "groth16_prover_zkey_file": lambda: prove("groth16_prover_zkey_file", b"circuit.zkey", *sized("witness.wtns")),
        "groth16_prover_prove": lambda: prove(
            "groth16_prover_prove", prover("groth16_prover_create", "circuit.zkey"), *sized("witness.wtns")
        ),
        "zkpnet_prover_prove_json": lambda: prove(
            "zkpnet_prover_prove_json", prover("zkpnet_prover_create", "circuit.wasm", "circuit.zkey"), *sized("input.json")
        ),
        "groth16_verify": lambda: call("groth16_verify", *map(content, reversed(VERIFIED))),
    }


def of_client(folder: str, server: str | None = None) -> Calls:
    sys.path.insert(0, folder)
    zkpnet = importlib.import_module("zkpnet")
    client = zkpnet.Client(server)

    def full_prove() -> str:
        result = client.full_prove(parsed("input.json"), "measured")
        return json.dumps([result["proof"], result["publicSignals"]])

    return {
        "full_prove": full_prove,
        "verify_proof": lambda: json.dumps(zkpnet.verify_proof(*map(parsed, VERIFIED), allow_test_key=True)),
    }


def main() -> None:
    calls = of_library(CDLL(sys.argv[1])) if sys.argv[1].endswith(".so") else of_client(*sys.argv[1:])
    print("ready", flush=True)
    for line in sys.stdin:
        print(calls[line.strip()](), flush=True)


if __name__ == "__main__":
    main()
