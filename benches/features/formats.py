"""Reads circom's binary files, and writes the two inputs that no installed program makes."""

import struct
from pathlib import Path

SCALAR_MODULUS = 0x30644E72E131A029B85045B68181585D2833E84879B9709143E1F593F0000001
BASE_MODULUS = 0x30644E72E131A029B85045B68181585D97816A916871CA8D3C208C16D87CFD47


def section(path: Path, number: int, part: slice = slice(None)) -> bytes:
    """A section of a .wtns or .zkey file."""
    with path.open("rb") as file:
        file.seek(12)
        while True:
            kind, size = struct.unpack("<IQ", file.read(12))
            if kind == number:
                start, stop, _ = part.indices(size)
                file.seek(start, 1)
                return file.read(stop - start)
            file.seek(size, 1)


def numbers(content: bytes) -> list[int]:
    return [int.from_bytes(content[start : start + 32], "little") for start in range(0, len(content), 32)]


def constraints_in(zkey: Path) -> int:
    """The last term of a key is that of the last public signal, whose row follows the constraints."""
    row, wire = struct.unpack_from("<4xII", section(zkey, 4, slice(-44, None)))
    return int(row - wire)


def curve_in(zkey: Path) -> str:
    """The header begins with the bytes of a coordinate."""
    return "bls12381" if section(zkey, 2, slice(1))[0] == 48 else "bn128"


def public_signals_in(witness: Path, count: int) -> list[int]:
    return numbers(section(witness, 2, slice(32, 32 * (1 + count))))


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def sized(content: bytes) -> bytes:
    return varint(len(content)) + content


def write_graph(path: Path, squarings: int) -> None:
    """A witness graph of circom-witnesscalc. Its wires are 1, the input `x` squared so often, and `x`."""
    with path.open("wb") as file:
        file.write(b"wtns.graph.001" + struct.pack("<Q", 2 + squarings))
        file.writelines(sized(b"\x0a" + sized(b"\x08" + varint(value))) for value in (0, 1))
        operands = map(varint, range(1, 1 + squarings))
        file.writelines(sized(b"\x22" + sized(b"\x10" + node + b"\x18" + node)) for node in operands)
        offset = file.tell()
        wires = b"\x0a" + sized(b"".join(map(varint, (0, 1 + squarings, 1))))
        inputs = b"\x12" + sized(b"\x0a\x01x\x12" + sized(b"\x08\x01\x10\x01"))
        file.write(sized(wires + inputs) + struct.pack("<Q", offset))


def compressed(points: bytes, degree: int) -> list[bytes]:
    """A .zkey's points in arkworks' form: x, with flags for infinity and for the larger y."""
    factor = pow(2, -256, BASE_MODULUS)
    coordinates = [number * factor % BASE_MODULUS for number in numbers(points)]
    result = []
    for start in range(0, len(coordinates), 2 * degree):
        *x, x_last = coordinates[start : start + degree]
        y = coordinates[start + degree : start + 2 * degree][::-1]
        flags = 0x40 if not any(y) else 0x80 if y > [-part % BASE_MODULUS for part in y] else 0
        result.append(b"".join(part.to_bytes(32, "little") for part in (*x, x_last | flags << 248)))
    return result


def listed(items: list[bytes]) -> bytes:
    return struct.pack("<Q", len(items)) + b"".join(items)


def write_arkzkey(path: Path, zkey: Path, constraints: int) -> None:
    """A key on BN254, as the crate ark-zkey writes it."""
    header = section(zkey, 2)
    wires, signals = struct.unpack_from("<II", header, 72)
    alpha1, beta1 = compressed(header[84:212], 1)
    beta2, gamma2 = compressed(header[212:468], 2)
    delta1, delta2 = compressed(header[468:532], 1) + compressed(header[532:], 2)
    public, *others = (listed(compressed(section(zkey, part), 2 if part == 7 else 1)) for part in (3, 5, 6, 7, 9, 8))
    matrices: list[list[list[bytes]]] = [[[] for _ in range(constraints)] for _ in "ABC"]
    factor = pow(2, -512, SCALAR_MODULUS)
    for matrix, row, wire, value in struct.iter_unpack("<III32s", section(zkey, 4)[4:]):
        if row < constraints:
            coefficient = numbers(value)[0] * factor % SCALAR_MODULUS
            matrices[matrix][row].append(coefficient.to_bytes(32, "little") + struct.pack("<Q", wire))
    terms = (sum(map(len, matrix)) for matrix in matrices)
    sizes = struct.pack("<6Q", signals + 1, wires - signals - 1, constraints, *terms)
    parts = [alpha1, beta2, gamma2, delta2, public, beta1, delta1, *others, sizes]
    path.write_bytes(b"".join(parts + [listed(list(map(listed, matrix))) for matrix in matrices]))
