"""Checks the claims in `claims.json` with `clients/python`."""

import json
from pathlib import Path

from zkpnet import verify_proof


def verdict(files: list[str], allow: bool) -> str:
    try:
        return "valid" if verify_proof(*map(str.encode, files), allow_test_key=allow) else "invalid"
    except TypeError as error:
        assert str(error).startswith(("the proof must", "the public signals must"))
        return "invalid"
    except ValueError as error:
        assert str(error).startswith("the verifying key")
        return "test-key" if "allow_test_key" in str(error) else "bad-key"


for claim in json.loads(Path("claims.json").read_bytes()):
    found = verdict(claim["files"], claim["allows_test_key"])
    assert found == claim["verdict"], (claim["name"], found)
