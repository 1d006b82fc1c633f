"""The multi-scalar multiplication (MSM) of a verifying key's points by the public signals."""

from __future__ import annotations

from collections.abc import Sequence

from .curves import Curve, Point

_Homogeneous = tuple[int, int, int]
_INFINITY = (0, 1, 0)


def _add(curve: Curve, first: _Homogeneous, second: _Homogeneous) -> _Homogeneous:
    """Adds two points of G1 in homogeneous coordinates, which need no inversion.

    These formulas of Renes, Costello and Batina are complete: they also hold for equal points and
    for infinity.
    """
    p = curve.p
    x, y, z = first
    u, v, w = second
    xx = 3 * x * u % p
    yy = y * v % p
    zz = 3 * curve.b[0] * z * w % p
    xy = (x * v + y * u) % p
    yz = (y * w + z * v) % p
    xz = 3 * curve.b[0] * (x * w + z * u) % p
    return (
        (xy * (yy - zz) - yz * xz) % p,
        ((yy + zz) * (yy - zz) + xx * xz) % p,
        (yz * (yy + zz) + xx * xy) % p,
    )


def msm(curve: Curve, points: Sequence[Point | None], factors: Sequence[int]) -> Point | None:
    """The sum of each point of G1 times its factor, by Pippenger's method. None is infinity."""
    width = max(len(points).bit_length() - 3, 1)
    total = _INFINITY
    for shift in reversed(range(0, max(factors).bit_length(), width)):
        for _ in range(width):
            total = _add(curve, total, total)
        buckets = [_INFINITY] * 2**width
        for point, factor in zip(points, factors, strict=True):
            digit = (factor >> shift) % len(buckets)
            if point and digit:
                buckets[digit] = _add(curve, buckets[digit], (point[0][0], point[1][0], 1))
        above = _INFINITY
        for bucket in reversed(buckets[1:]):
            above = _add(curve, above, bucket)
            total = _add(curve, total, above)
    x, y, z = total
    jacobian = [str(value % curve.p) for value in (x * z, y * z * z, z)]
    return curve.point_or_infinity(jacobian, curve.b)
