"""Computes the root of a Merkle tree as zkpnet does. `hash_pair` is H in docs/built-in.md."""

# The order of BLS12-381's scalar field.
R = 0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001

# Poseidon takes its constants from a shift register (Grain). The first bits stand for a prime
# field, the S-box x^5, 255 bits, 3 elements, 8 full rounds and 57 partial rounds. Ones follow.
start = "01" + "0000" + "000011111111" + "000000000011" + "0000001000" + "0000111001"
bits = [int(bit) for bit in start.ljust(80, "1")]


def step() -> int:
    bits.append(bits[-18] ^ bits[-29] ^ bits[-42] ^ bits[-57] ^ bits[-67] ^ bits[-80])
    return bits[-1]


def draw() -> int:
    value = 0
    for _ in range(255):
        while not step():  # A bit counts only if the one before it is 1.
            step()
        value = 2 * value + step()
    return value


def element() -> int:
    value = draw()
    return value if value < R else element()


for _ in range(160):
    step()
CONSTANTS = [[element() for _ in range(3)] for _ in range(65)]
X, Y = [[draw() % R for _ in range(3)] for _ in range(2)]
MATRIX = [[pow(x + y, -1, R) for y in Y] for x in X]


def hash_pair(tag: int, left: int, right: int) -> int:
    state = [tag, left, right]
    for i, constants in enumerate(CONSTANTS):
        state = [x + constant for x, constant in zip(state, constants, strict=True)]
        powers = 3 if i < 4 or i >= 61 else 1  # A partial round has one S-box.
        state = [pow(x, 5, R) for x in state[:powers]] + state[powers:]
        state = [sum(m * x for m, x in zip(row, state, strict=True)) % R for row in MATRIX]
    return state[1]


def merkle_root(leaves: list[int]) -> int:
    nodes = [hash_pair(1, leaf >> 128, leaf % 2**128) for leaf in leaves]
    absent = 0
    while len(nodes) > 1:
        if len(nodes) % 2:
            nodes.append(absent)
        nodes = [hash_pair(2, nodes[i], nodes[i + 1]) for i in range(0, len(nodes), 2)]
        absent = hash_pair(2, absent, absent)
    return nodes[0]


print(f"0x{merkle_root([0x1234, 0x5678, 0x9abc]):064x}")
