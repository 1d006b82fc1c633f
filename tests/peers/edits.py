"""Makes wrong or unusual input files from right ones."""

import json
import struct
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Curve:
    name: str
    other: str
    r: int
    q: int


CURVES = [
    Curve(
        "bls12381",
        "bn128",
        0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001,
        0x1A0111EA397FE69A4B1BA7B6434BACD764774B84F38512BF6730D2A0F6B0F6241EABFFFEB153FFFFB9FEFFFFFFFFAAAB,
    ),
    Curve(
        "bn128",
        "bls12381",
        0x30644E72E131A029B85045B68181585D2833E84879B9709143E1F593F0000001,
        0x30644E72E131A029B85045B68181585D97816A916871CA8D3C208C16D87CFD47,
    ),
]

# Changes the files in a case's folder, before its command runs.
Edit = Callable[[Path], object]


def remove(*patterns: str) -> Edit:
    def removed(folder: Path) -> None:
        for file in [file for pattern in patterns for file in folder.glob(pattern)]:
            file.unlink()

    return removed


def write(name: str, text: str) -> Edit:
    return lambda folder: (folder / name).write_text(text)


def rewrite(name: str, change: Callable[[bytes], bytes]) -> Edit:
    return lambda folder: (folder / name).write_bytes(change((folder / name).read_bytes()))


def cut(name: str) -> Edit:
    return rewrite(name, lambda data: data[: len(data) * 3 // 5])


def in_json(name: str, *path: str | int, to: Callable[[Any], object]) -> Edit:
    """Replaces the value at this path. None removes it."""

    def changed(value: Any, rest: tuple[str | int, ...]) -> object:
        if not rest:
            return to(value)
        value[rest[0]] = changed(value[rest[0]], rest[1:])
        if value[rest[0]] is None:
            del value[rest[0]]
        return value

    return rewrite(name, lambda data: json.dumps(changed(json.loads(data), path)).encode())


def in_section(name: str, number: int, change: Callable[[bytes], bytes]) -> Edit:
    """Changes one section of an .r1cs, .wtns, .ptau or .zkey."""

    def changed(data: bytes) -> bytes:
        end = 12
        while True:
            found, length = struct.unpack_from("<IQ", data, end)
            start, end = end + 12, end + 12 + length
            if found == number:
                section = change(data[start:end])
                return data[: start - 8] + struct.pack("<Q", len(section)) + section + data[end:]

    return rewrite(name, changed)


def flip(at: int) -> Callable[[bytes], bytes]:
    """Flips a bit, which takes a point off its curve."""
    return lambda data: data[:at] + bytes([data[at] ^ 1]) + data[at:][1:]


def swap(curve: Curve, at: int = 0) -> Callable[[bytes], bytes]:
    """Swaps the two points of G1 that begin at this byte. Both stay valid, so only a pairing shows it."""
    size = 2 * ((curve.q.bit_length() + 7) // 8)
    middle, end = at + size, at + 2 * size
    return lambda data: data[:at] + data[middle:end] + data[at:middle] + data[end:]


def jacobian(curve: Curve) -> Callable[[list[str]], list[str]]:
    """The same point of G1, with z = 2."""
    return lambda point: [str(int(point[0]) * 4 % curve.q), str(int(point[1]) * 8 % curve.q), "2"]


def outside_subgroup(curve: Curve) -> Callable[[list[str]], list[str]]:
    """Adds (0, 2), which has the order 3 on BLS12-381. The proof still passes the pairing check."""

    def added(point: list[str]) -> list[str]:
        x, y = int(point[0]), int(point[1])
        slope = (y - 2) * pow(x, -1, curve.q)
        new_x = (slope * slope - x) % curve.q
        return [str(new_x), str((slope * (x - new_x) - y) % curve.q), "1"]

    return added
