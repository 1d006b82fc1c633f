"""The arithmetic and the pairings of BN254 and BLS12-381.

Nothing here is secret, so the running time may depend on the values.

Numbers of Fp2 are pairs (a, b) for a + b·i, with i² = -1. Numbers of Fp12 are lists of six such
pairs: the coefficients of a polynomial in w, with w⁶ = xi + i.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

Fp2 = tuple[int, int]
Point = tuple[Fp2, Fp2]


def number(text: object, modulus: int) -> int:
    """Reads decimal digits, or hex digits after `0x`."""
    if isinstance(text, str) and re.fullmatch("0x[0-9a-fA-F]+|[0-9]+", text):
        # Python converts only 4,300 decimal digits, and counts the leading zeros.
        value = int(text, 16) if "x" in text else int(text.lstrip("0") or "0")
        if value < modulus:
            return value
    raise ValueError("not a number below the modulus, as text")


class Curve(NamedTuple):
    """A curve y² = x³ + b, and its twist over Fp2, where the second group is."""

    p: int
    """The modulus of the coordinates."""
    r: int
    """The order of both groups, and the modulus of the public signals."""
    loop: int
    """The trace of the Frobenius map minus 1, without its sign: the length of the Miller loop."""
    b: Fp2
    twisted_b: Fp2
    xi: int
    line: tuple[int, int, int]
    """The powers of w that a line has, which depend on the kind of the twist."""
    g1: Point
    g2: Point
    """The standard generators of both groups."""

    def point(self, coordinates: Sequence[Any], b: Fp2) -> Point:
        """Reads [x, y] or the Jacobian [x, y, z]. Raises ValueError unless y² = x³ + b."""
        point = self.point_or_infinity(coordinates, b)
        if point is None:
            raise ValueError("a point is at infinity")
        return point

    def point_or_infinity(self, coordinates: Sequence[Any], b: Fp2) -> Point | None:
        if not isinstance(coordinates, list) or len(coordinates) not in (2, 3):
            raise ValueError("a point is not a list of 2 or 3 coordinates")
        pairs = [*([it, "0"] if b == self.b else it for it in coordinates), ["1", "0"]][:3]
        if not all(isinstance(it, list) and len(it) == 2 for it in pairs):
            raise ValueError("a coordinate in G2 is not a pair")
        x, y, z = ((number(c0, self.p), number(c1, self.p)) for c0, c1 in pairs)
        # The point at infinity becomes (0, 0), which is on no curve.
        inverse = self.inverse(z) or (0, 0)
        square = self.times(inverse, inverse)
        x, y = self.times(x, square), self.times(y, self.times(inverse, square))
        if x == y == (0, 0):
            return None
        if self.minus(self.times(y, y), self.times(x, self.times(x, x))) != b:
            raise ValueError("a point is not on its curve")
        return x, y

    def times(self, s: Fp2, t: Fp2) -> Fp2:
        (a, b), (c, d) = s, t
        return (a * c - b * d) % self.p, (a * d + b * c) % self.p

    def minus(self, s: Fp2, t: Fp2) -> Fp2:
        return (s[0] - t[0]) % self.p, (s[1] - t[1]) % self.p

    def inverse(self, s: Fp2) -> Fp2 | None:
        norm = (s[0] ** 2 + s[1] ** 2) % self.p
        return self.times((s[0], -s[1]), (pow(norm, -1, self.p), 0)) if norm else None

    def slope(self, s: Point, t: Point) -> Fp2 | None:
        """The slope of the line through two points. None if it is vertical."""
        (x, y), (x2, y2) = s, t
        if s == t:
            square = self.times(x, x)
            above, below = (3 * square[0], 3 * square[1]), (2 * y[0], 2 * y[1])
        else:
            above, below = self.minus(y2, y), self.minus(x2, x)
        inverse = self.inverse(below)
        return None if inverse is None else self.times(above, inverse)

    def add(self, s: Point | None, t: Point | None) -> Point | None:
        """Adds two points. None is the point at infinity."""
        if s is None or t is None:
            return s or t
        slope = self.slope(s, t)
        return None if slope is None else self.third(s, t, slope)

    def third(self, s: Point, t: Point, slope: Fp2) -> Point:
        """The sum of two points, which the line with this slope goes through."""
        x = self.minus(self.minus(self.times(slope, slope), s[0]), t[0])
        return x, self.minus(self.times(slope, self.minus(s[0], x)), s[1])

    def multiply(self, point: Point | None, factor: int) -> Point | None:
        total: Point | None = None
        for bit in f"{factor:b}":
            total = self.add(total, total)
            if bit == "1":
                total = self.add(total, point)
        return total

    def opposite(self, point: Point) -> Point:
        return point[0], self.minus((0, 0), point[1])

    def is_in_group(self, point: Point, b: Fp2) -> bool:
        """Whether a point of y² = x³ + b has the order r."""
        if self is BN254:
            return b == self.b or self.multiply(point, self.r) is None
        # Points with the same y differ by a cube root of 1. So this shows that k² + k + 1 times the
        # point is at infinity, for k = -loop². That factor is r.
        other = self.multiply(self.opposite(point), self.loop**2)
        return other is not None and other[1] == point[1] and other[0] != point[0]

    def product(self, f: list[Fp2], g: list[Fp2]) -> list[Fp2]:
        """The product of two numbers of Fp12."""
        real, imaginary = [0] * 12, [0] * 12
        for i, (a, b) in enumerate(f):
            if a or b:
                for j, (c, d) in enumerate(g, i):
                    real[j] += a * c - b * d
                    imaginary[j] += a * d + b * c
        # w⁶⁺ᵏ is (xi + i)·wᵏ.
        return [
            (
                (real[k] + self.xi * real[k + 6] - imaginary[k + 6]) % self.p,
                (imaginary[k] + self.xi * imaginary[k + 6] + real[k + 6]) % self.p,
            )
            for k in range(6)
        ]

    def is_one(self, pairs: Sequence[tuple[Point, Point]]) -> bool:
        """Whether the product of the ate pairings of these pairs is 1."""
        one = [(1, 0)] + [(0, 0)] * 5
        f, sums = one, [q for _, q in pairs]
        for bit in f"{self.loop:b}"[1:]:
            f = self.product(f, f)
            for step in "01"[: int(bit) + 1]:
                for n, (((x, _), (y, _)), q) in enumerate(pairs):
                    s = sums[n]
                    t = s if step == "0" else q
                    slope = self.slope(s, t)
                    if slope is None:
                        return False  # Only points outside of the group lead here.
                    # The line through s and t on the curve over Fp12, at the point (x, y).
                    line = [(0, 0)] * 6
                    line[self.line[0]] = (y, 0)
                    line[self.line[1]] = (-slope[0] * x, -slope[1] * x)
                    line[self.line[2]] = self.minus(self.times(slope, s[0]), s[1])
                    f = self.product(line, f)
                    sums[n] = self.third(s, t, slope)
        # The pairing is f to the power of (p¹² - 1) / r. With g as f to the power of (p⁶ + 1) / r,
        # it is 1 if g to the power of p⁶ is g. That power only changes the signs of w, w³ and w⁵.
        g = one
        for bit in f"{(self.p**6 + 1) // self.r:b}":
            g = self.product(g, g)
            if bit == "1":
                g = self.product(g, f)
        return g[1] == g[3] == g[5] == (0, 0)


_X = 4965661367192848881
BN254 = Curve(
    p=36 * _X**4 + 36 * _X**3 + 24 * _X**2 + 6 * _X + 1,
    r=36 * _X**4 + 36 * _X**3 + 18 * _X**2 + 6 * _X + 1,
    loop=6 * _X**2,
    b=(3, 0),
    twisted_b=(
        19485874751759354771024239261021720505790618469301721065564631296452457478373,
        266929791119991161246907387137283842545076965332900288569378510910307636690,
    ),
    xi=9,
    line=(0, 1, 3),
    g1=((1, 0), (2, 0)),
    g2=(
        (
            0x1800DEEF121F1E76426A00665E5C4479674322D4F75EDADD46DEBD5CD992F6ED,
            0x198E9393920D483A7260BFB731FB5D25F1AA493335A9E71297E485B7AEF312C2,
        ),
        (
            0x12C85EA5DB8C6DEB4AAB71808DCB408FE3D1E7690C43D37B4CE6CC0166FA7DAA,
            0x90689D0585FF075EC9E99AD690C3395BC4B313370B38EF355ACDADCD122975B,
        ),
    ),
)
_Z = -0xD201000000010000
BLS12_381 = Curve(
    p=(_Z - 1) ** 2 * (_Z**4 - _Z**2 + 1) // 3 + _Z,
    r=_Z**4 - _Z**2 + 1,
    loop=-_Z,
    b=(4, 0),
    twisted_b=(4, 4),
    xi=1,
    line=(3, 2, 0),
    g1=(
        (
            0x17F1D3A73197D7942695638C4FA9AC0FC3688C4F9774B905A14E3A3F171BAC586C55E83FF97A1AEFFB3AF00ADB22C6BB,
            0,
        ),
        (
            0x8B3F481E3AAA0F1A09E30ED741D8AE4FCF5E095D5D00AF600DB18CB2C04B3EDD03CC744A2888AE40CAA232946C5E7E1,
            0,
        ),
    ),
    g2=(
        (
            0x24AA2B2F08F0A91260805272DC51051C6E47AD4FA403B02B4510B647AE3D1770BAC0326A805BBEFD48056C8C121BDB8,
            0x13E02B6052719F607DACD3A088274F65596BD0D09920B61AB5DA61BBDC7F5049334CF11213945D57E5AC7D055D042B7E,
        ),
        (
            0xCE5D527727D6E118CC9CDC6DA2E351AADFD9BAA8CBDD3A76D429A695160D12C923AC9CC3BACA289E193548608B82801,
            0x606C4A02EA734CC32ACD2B02BC28B99CB3E287E85A763AF267492AB572E99AB3F370D275CEC1DA1AAA9075FF05F79BE,
        ),
    ),
)
