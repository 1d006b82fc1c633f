"""Writes circuits of any size and their witnesses, in circom's formats and in constant memory.

A circuit repeats one block of rows, and each row defines one new wire. Wire 0 is the constant 1,
wire 1 the public output, and wire 2 the private input. The last row defines the output.
"""

import random
import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

PRIMES = {
    "bn254": 0x30644E72E131A029B85045B68181585D2833E84879B9709143E1F593F0000001,
    "bls12-381": 0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001,
}
INPUT = 3

# A block numbers its own wires: the constant, the last wire before it, and then one for each row.
ONE, CARRY, FIRST = 0, 1, 2

Sum = dict[int, int]
"""The coefficient of each wire."""


@dataclass(frozen=True)
class Formula:
    """The new wire is a · b + plus."""

    a: Sum
    b: Sum
    plus: Sum


@dataclass(frozen=True)
class Bit:
    """The new wire is a random bit."""


Block = Sequence[Formula | Bit]


def product(a: int, b: int) -> Formula:
    return Formula({a: 1}, {b: 1}, {})


def linear(terms: Sum) -> Formula:
    return Formula({}, {}, terms)


def dense_block() -> Block:
    """Like Poseidon: fifth powers and mixing. All values are large, and 9 of 20 rows are not linear."""
    rows: list[Formula] = []
    for mixings in (4, 4, 3):
        x = CARRY + len(rows)
        rows += [product(x, x), product(x + 1, x + 1), product(x + 2, x)]
        rows += [linear({last - 1: 5, last: 7}) for last in range(x + 3, x + 3 + mixings)]
    return rows


def bits_block() -> Block:
    """Like RSA and zkEmail: of 40 wires, 36 are bits, three are small, and one is large."""
    bits, words = range(FIRST, FIRST + 24), FIRST + 36
    return [
        *(Bit() for _ in bits),
        *(product(bit, bit + 8) for bit in bits[:8]),
        *(linear({bit: 1}) for bit in bits[:4]),
        *(linear({bit: 1 << place for place, bit in enumerate(byte)}) for byte in (bits[8:16], bits[16:])),
        product(words, words + 1),
        Formula({CARRY: 1}, {CARRY: 1}, {words + 2: 1}),
    ]


CHAIN: Block = [product(CARRY, CARRY)]
# Each block comes with the share of the domain that its real models fill.
SHAPES = {"dense": (dense_block(), 0.95), "bits": (bits_block(), 0.75)}


def blocks_in(shape: str, power: int) -> int:
    """How many blocks make a circuit whose domain has 2^power elements."""
    block, share = SHAPES[shape]
    return int(share * 2**power) // len(block)


def encoded(block: Block, wires: Sequence[int], prime: int) -> bytes:
    """The block's constraints. `wires` has the circuit's number for each of the block's wires."""
    sums: list[Sum] = []
    for new, row in enumerate(block, FIRST):
        if isinstance(row, Bit):
            sums += [{ONE: -1, new: 1}, {new: 1}, {}]
        else:
            sums += [row.a, row.b, {**{wire: -factor for wire, factor in row.plus.items()}, new: 1}]
    parts = []
    for terms in sums:
        parts.append(struct.pack("<I", len(terms)))
        for wire, factor in sorted((wires[wire], factor) for wire, factor in terms.items()):
            parts.append(struct.pack("<I", wire) + (factor % prime).to_bytes(32, "little"))
    return b"".join(parts)


def constraints(block: Block, count: int, prime: int) -> Iterator[bytes]:
    def wires(number: int) -> list[int]:
        carry = 2 + number * len(block)
        return [0, *range(carry, carry + len(block) + 1)]

    # Blocks differ only in their wires' numbers, which grow evenly. So one addition of long integers
    # gives the next block, far faster than encoding it.
    first, second = (encoded(block, wires(number), prime) for number in (0, 1))
    current = int.from_bytes(first, "little")
    step = int.from_bytes(second, "little") - current
    for _ in range(count - 1):
        yield current.to_bytes(len(first), "little")
        current += step
    yield encoded(block, [*wires(count - 1)[:-1], 1], prime)


def values(block: Block, count: int, prime: int) -> Iterator[int]:
    """The value of each row's wire."""
    coin, wires = random.Random(0), [1, INPUT]

    def total(terms: Sum) -> int:
        return sum(wires[wire] * factor for wire, factor in terms.items()) if terms else 0

    for _ in range(count):
        for row in block:
            if isinstance(row, Bit):
                wires.append(coin.getrandbits(1))
            else:
                wires.append((total(row.a) * total(row.b) + total(row.plus)) % prime)
        yield from wires[FIRST:]
        del wires[CARRY:-1]


def begin_section(file: BinaryIO, kind: int, size: int) -> None:
    file.write(struct.pack("<IQ", kind, size))


def begin_file(file: BinaryIO, magic: bytes, version: int, sections: int, prime: int, header: bytes) -> None:
    field = struct.pack("<I", 32) + prime.to_bytes(32, "little")
    file.write(magic + struct.pack("<II", version, sections))
    begin_section(file, 1, len(field + header))
    file.write(field + header)


def write_r1cs(path: Path, block: Block, count: int, prime: int) -> None:
    rows = count * len(block)
    wires = rows + 2
    with path.open("wb") as file:
        begin_file(file, b"r1cs", 1, 3, prime, struct.pack("<IIIIQI", wires, 1, 0, 1, wires, rows))
        begin_section(file, 2, count * len(next(constraints(block, 1, prime))))
        file.writelines(constraints(block, count, prime))
        begin_section(file, 3, 8 * wires)
        file.writelines(label.to_bytes(8, "little") for label in range(wires))


def write_witness(path: Path, block: Block, count: int, prime: int) -> None:
    wires = count * len(block) + 2
    with path.open("wb") as file:
        begin_file(file, b"wtns", 2, 2, prime, struct.pack("<I", wires))
        begin_section(file, 2, 32 * wires)
        file.write((1).to_bytes(32, "little"))
        # The output comes first in the file, but is known last.
        output = file.tell()
        file.write(bytes(32))
        last = INPUT
        for value in values(block, count, prime):
            file.write(last.to_bytes(32, "little"))
            last = value
        file.seek(output)
        file.write(last.to_bytes(32, "little"))
