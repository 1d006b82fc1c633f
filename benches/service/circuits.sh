#!/usr/bin/env bash
# Measures proofs per second through a running `zkpnet dev` on this machine, and prints a table.
#
#   benches/service/circuits.sh [FOLDER…]
#
# Measures the built-in circuits, and the circuit of circom in each FOLDER. By default, these are the folders of
# tests/fixtures/circom. A folder has circuit.r1cs, circuit.sym and circuit.zkey, and either own.wasm and input.json or circuit.wtns.
# The circuits are added to the service and stay there.
#
# ZKPNET_SERVER names another address than http://127.0.0.1:8080. Needs jq.
set -euo pipefail
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
programs="${CARGO_TARGET_DIR:-$root/target}/release"
export ZKPNET_SERVER="${ZKPNET_SERVER:-http://127.0.0.1:8080}"
[ $# -gt 0 ] || set -- "$root"/tests/fixtures/circom/{bn128,bls12381}/*
inputs="$(mktemp -d)"
trap 'rm -rf "$inputs"' EXIT

tasks() { # tasks COUNT CIRCUIT [FILE]
    local report
    report="$("$programs/zkpnet-bench" tasks --count "$1" --circuit "$2" ${3:+--input "$3"} \
        --concurrency "$((8 * $(nproc)))" --output json)" || { echo "$2: $report" >&2; return 1; }
    echo "$report"
}

measure() { # measure CIRCUIT [FILE]
    local count
    # For the first tasks, the service makes or loads the key. They also tell how many tasks take about 20 seconds.
    count="$(tasks 50 "$@" | jq '.per_second * 20 | ceil')"
    # When no task waits, the service makes tables for the key of a Merkle circuit.
    [[ $1 != merkle-* ]] || sleep 15
    tasks "$count" "$@" | jq -r --arg circuit "$1" 'def short: . * 10 | round / 10;
        "| \($circuit) | \(.per_second_per_core | short) | \(.per_second | short) | \(.whole_ms.p50 | round) ms | \(.whole_ms.p95 | round) ms |"'
}

echo '{"min": 18, "max": 150, "message": 1, "value": 34, "blinding": 5}' > "$inputs/range"
echo "{\"scope\": 1, \"message\": 2, \"secret\": 3, \"index\": 0, \"path\": [$(seq -s, 20)]}" > "$inputs/membership"
echo "| circuit | proofs/s per core | proofs/s | latency, p50 | p95 |"
echo "|---|---|---|---|---|"
measure merkle-poseidon-20
measure membership "$inputs/membership"
measure range "$inputs/range"
for folder in "$@"; do
    folder="$(realpath "$folder")"
    name="$(basename "$folder")-$(basename "$(dirname "$folder")")"
    files=("$folder/circuit.r1cs" --sym "$folder/circuit.sym" --zkey "$folder/circuit.zkey")
    input="$folder/circuit.wtns"
    if [ -e "$folder/own.wasm" ]; then
        files+=(--wasm "$folder/own.wasm")
        input="$folder/input.json"
    fi
    "$programs/zkpnet" circuit add --name "$name" "${files[@]}" > /dev/null
    measure "$name" "$input"
done
