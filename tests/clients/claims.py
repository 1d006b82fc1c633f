"""Checks the claims in `claims.json` with `clients/python`."""

import json
from pathlib import Path

from zkpnet import verify_proof
from zkpnet.curves import BLS12_381, BN254
from zkpnet.msm import msm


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

# The claims have few signals, so their MSM has narrow windows.
for curve in (BN254, BLS12_381):
    secrets = [place % 5 for place in range(100)]
    factors = [pow(7, 1000 + place, curve.r) for place in range(100)]
    points = [curve.multiply(curve.g1, secret) for secret in secrets]
    total = sum(map(int.__mul__, secrets, factors)) % curve.r
    assert msm(curve, points, factors) == curve.multiply(curve.g1, total)
    assert msm(curve, [*points, curve.g1], [*factors, curve.r - total]) is None
