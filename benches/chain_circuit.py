"""Writes a circuit of any size and its witness, to measure how large circuits can be.

    python3 benches/chain_circuit.py CURVE CONSTRAINTS FOLDER

CURVE is bn254 or bls12-381. Each constraint says that a wire is the square of the one before it.
The last wire is public.
"""

import argparse
from pathlib import Path

from provers.synthetic import CHAIN, PRIMES, write_r1cs, write_witness


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("curve", choices=PRIMES)
    parser.add_argument("constraints", type=int)
    parser.add_argument("folder", type=Path)
    options = parser.parse_args()
    if options.constraints < 1:
        parser.error("expected at least one constraint")
    write_r1cs(options.folder / "chain.r1cs", CHAIN, options.constraints, PRIMES[options.curve])
    write_witness(options.folder / "chain.wtns", CHAIN, options.constraints, PRIMES[options.curve])


if __name__ == "__main__":
    main()
