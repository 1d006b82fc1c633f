"""Refuses the verifying keys that zkpnet's other verifiers refuse."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from .curves import Curve, Fp2, Point

_FRACTION_MAX = 64
"""The largest numerator and denominator of a fraction that counts as small."""
_INTEGER_MAX = 1 << 14
"""The largest integer that counts as small."""


class Key(NamedTuple):
    """The points of a verifying key. None is the point at infinity."""

    alpha: Point
    beta: Point
    gamma: Point
    delta: Point
    bases: tuple[Point | None, ...]
    in_g1: tuple[Point | None, ...]
    """Beta and delta in G1, which only the service's own encoding has."""


def checked_key(curve: Curve, given: Mapping[str, Any], allow_test_key: bool) -> Key:
    """Reads the result of `snarkjs_key`. Raises ValueError if its proofs would mean nothing."""
    try:
        names = ("vk_beta_2", "vk_gamma_2", "vk_delta_2")
        beta, gamma, delta = (curve.point(given[it], curve.twisted_b) for it in names)
        bases, in_g1 = (
            tuple(curve.point_or_infinity(it, curve.b) for it in given[name])
            for name in ("IC", "in_g1")
        )
        if any(int(z, 16 if "x" in z else 10) > 1 for it in given["IC"][1:] for z in it[2:]):
            raise ValueError("the point of a signal is not in affine form")
        key = Key(curve.point(given["vk_alpha_1"], curve.b), beta, gamma, delta, bases, in_g1)
        _check(curve, key, allow_test_key)
    except ValueError as error:
        raise ValueError(f"the verifying key is refused: {error}") from None
    return key


# These checks take longer than that of a proof.
@lru_cache(maxsize=64)
def _check(curve: Curve, key: Key, allow_test_key: bool) -> None:
    # A signal whose point is at infinity could have any value. If two points are equal or opposite,
    # their signals could be changed together. A test key whose alpha is 1 has such points.
    if key.alpha != curve.g1 and len({it[0] for it in key.bases if it}) != len(key.bases):
        raise ValueError("points of `IC` are equal, opposite or at infinity")
    first = (curve.is_in_group(it, curve.b) for it in (key.alpha, *key.bases, *key.in_g1) if it)
    second = (curve.is_in_group(it, curve.twisted_b) for it in (key.beta, key.gamma, key.delta))
    if not (all(first) and all(second)):
        raise ValueError("a point is not in its group")
    if not allow_test_key and _is_forgeable(curve, key):
        raise ValueError("anyone can forge proofs for it; in tests, pass allow_test_key=True")


def _is_forgeable(curve: Curve, key: Key) -> bool:
    """A known ratio of two secrets merges two pairings. Anyone can then solve the equation."""
    ratios = [(base, it) for it in (key.delta, key.beta) for base in {curve.g2, key.gamma}]
    ratios += [(key.beta, key.delta), (curve.g1, key.alpha)]
    if any(_is_small_multiple(curve, *it) for it in ratios):
        return True
    return any(
        _is_small_multiple(curve, key.alpha, in_g1)
        if in_g1
        else curve.is_one([(curve.opposite(key.alpha), curve.g2), (curve.g1, in_g2)])
        for in_g1, in_g2 in zip(key.in_g1, (key.beta, key.delta), strict=True)
    )


def _is_small_multiple(curve: Curve, base: Point, point: Point) -> bool:
    """Whether `point` is `base` times a small integer or a small fraction, with either sign."""

    def walk(total: Point | None, step: Point | None, count: int) -> Iterator[Fp2 | None]:
        for _ in range(count):
            # Opposite points have the same x.
            yield total[0] if total else None
            total = curve.add(total, step)

    small = set(walk(None, base, _FRACTION_MAX + 1))
    # Baby-step giant-step: one of these strides ends among the small multiples.
    first = curve.add(point, curve.multiply(curve.opposite(base), _INTEGER_MAX))
    stride = curve.multiply(base, 2 * _FRACTION_MAX)
    strides = walk(first, stride, _INTEGER_MAX // _FRACTION_MAX + 1)
    return not (small.isdisjoint(walk(point, point, _FRACTION_MAX)) and small.isdisjoint(strides))
