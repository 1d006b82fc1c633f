#!/usr/bin/env bash
# Prints this machine's processor, and the CPU time of proofs with each of its sets of instructions.
#
#   scripts/ci/speed.sh ZKPNET [OPTION OF compare.py]…
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 ZKPNET [OPTION]…" >&2; exit 2; }
zkpnet="$(realpath "$1")"
cd "$(dirname "$0")/../.."

kernels="$(scripts/ci/kernels.sh | sed 's/with_//' | xargs)"
echo "Kernels for x86-64: ${kernels:-none}"
echo
peers=()
for instructions in avx2 portable; do
    peers+=(--peer "$instructions=env ZKPNET_PROVER__INSTRUCTIONS=$instructions '$zkpnet' groth16 prove")
done
python3 benches/provers/compare.py --zkpnet "$zkpnet" --sizes dense:13,dense:16,bits:18 --rounds 5 "${peers[@]}" "${@:2}"
