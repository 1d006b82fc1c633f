#!/usr/bin/env bash
# Compares two zkpnet binaries (release builds): durable submissions per second, and the latency
# from submission to proof.
#
#   compare.sh OLD NEW [ROUNDS [WASM ZKEY INPUT]]
#
# It proves a Merkle circuit. With the three files it also proves that circom circuit.
# The load comes from target/release/zkpnet-bench, or from the program that ZKP_BENCH names.
#
# Each round starts two new clusters of three coordinators and a worker on loopback, one with each
# binary. They get the load in alternating turns of at most a second. A machine's speed drifts by
# a fifth within a minute, so longer turns would hide a difference of some percent.
# The script prints the median and the quartiles of the ratios NEW / OLD of adjacent turns. Above 1
# is better for submissions, below 1 for latencies. Run it on a quiet machine. Ports 2101x to 2114x
# must be free. If something fails, the script keeps the logs and prints their folder.
set -euo pipefail
declare -A binary=([old]="$(realpath "$1")" [new]="$(realpath "$2")") ports=([old]=210 [new]=211) worker=()
rounds="${3:-3}"; wasm="${4:-}"; zkey="${5:-}"; input="${6:-}"
if [ $# -gt 3 ] && [ $# != 6 ]; then echo "usage: $0 OLD NEW [ROUNDS [WASM ZKEY INPUT]]" >&2; exit 2; fi
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
bench="${ZKP_BENCH:-${CARGO_TARGET_DIR:-$root/target}/release/zkpnet-bench}"
[ -x "$bench" ] || (cd "$root" && cargo build --release --quiet -p zkpnet-bench)
work="$(mktemp -d)"; pids=()
stop() { if [ ${#pids[@]} -gt 0 ]; then kill "${pids[@]}" 2>/dev/null || true; wait "${pids[@]}" 2>/dev/null || true; pids=(); fi; }
trap 'status=$?; stop; if [ $status = 0 ]; then rm -rf "$work"; else echo "failed; logs are in $work" >&2; fi' EXIT
head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' > "$work/data.key"; chmod 600 "$work/data.key"

load() { # load NAME ARGUMENT…
    local url="http://127.0.0.1:${ports[$1]}2"
    "$bench" "${@:2}" --server "${url}1,${url}2,${url}3" --output json
}

start() { # start NAME
    local folder="$work/$1" at="127.0.0.1:${ports[$1]}" port="${ports[$1]}" n
    rm -rf "$folder"; mkdir -p "$folder"
    for n in 1 2 3; do
        env -i PATH="$PATH" ZKPNET_COORDINATOR__ID=c$n ZKPNET_RAFT__NODE_ID=c$n ZKPNET_RAFT__PEERS="c1=${at}11,c2=${at}12,c3=${at}13" \
            ZKPNET_RAFT__BOOTSTRAP="$([ $n = 1 ] && echo true || echo false)" ZKPNET_RAFT__HOST=127.0.0.1 ZKPNET_RAFT__RAFT_PORT="${port}1$n" \
            ZKPNET_HTTP__HOST=127.0.0.1 ZKPNET_HTTP__PORT="${port}2$n" ZKPNET_GRPC__HOST=127.0.0.1 ZKPNET_GRPC__PORT="${port}3$n" \
            ZKPNET_CLUSTER__INSECURE=true ZKPNET_STORAGE__DATA_DIR="$folder/c$n" ZKPNET_STORAGE__KEY_FILE="$work/data.key" \
            "${binary[$1]}" coordinator > "$folder/c$n.log" 2>&1 &
        pids+=($!)
    done
    env -i PATH="$PATH" ZKPNET_WORKER__ID=w1 ZKPNET_CLUSTER__INSECURE=true ZKPNET_STORAGE__DATA_DIR="$folder/w1" \
        ZKPNET_WORKER__COORDINATOR_ADDRESS="${at}31,${at}32,${at}33" ZKPNET_HTTP__HOST=127.0.0.1 ZKPNET_HTTP__PORT="${port}41" \
        "${binary[$1]}" worker > "$folder/w1.log" 2>&1 &
    pids+=($!); worker[$1]=$!
}

# The first proofs wait until the worker has the keys and their tables.
warm_up() { # warm_up NAME
    local tries=0
    until load "$1" tasks --count 40 --concurrency 1 > /dev/null 2>&1; do
        if ((++tries == 60)); then echo "the cluster of ${binary[$1]} did not prove anything within a minute" >&2; exit 1; fi
        sleep 1
    done
    if [ -z "$wasm" ]; then return; fi
    "${binary[$1]}" circuit add --server "127.0.0.1:${ports[$1]}21" --name compared --wasm "$wasm" --zkey "$zkey" --allow-test-key > "$work/add.log" 2>&1
    load "$1" tasks --circuit compared --input "$input" --count 1 --concurrency 1 > /dev/null
}

# FIGURES is a filter of jq that takes the named figures from the output of zkpnet-bench.
interleave() { # interleave TURNS FIGURES ARGUMENT…
    local turn name order
    for ((turn = 0; turn < $1; turn++)); do
        if ((turn % 2)); then order="old new"; else order="new old"; fi
        for name in $order; do load "$name" "${@:3}" > "$work/$name.json"; done
        jq -cs "map($2)"' | . as [$old, $new] | $old | keys_unsorted[] | {what: ., old: $old[.], new: $new[.]}' \
            "$work/old.json" "$work/new.json" >> "$work/results"
    done
}

for ((round = 1; round <= rounds; round++)); do
    echo "round $round of $rounds" >&2
    start old; start new; warm_up old; warm_up new
    interleave 30 '{"submission to proof, p50": .whole_ms.p50, "the same without proving, p50": .without_proving_ms.p50}' \
        tasks --count 5 --concurrency 1
    if [ -n "$wasm" ]; then
        interleave 30 '{"submission to proof, circom circuit": .whole_ms.p50}' tasks --circuit compared --input "$input" --count 1 --concurrency 1
    fi
    # The workers would take CPU time from the submissions, and a faster one would take more.
    kill "${worker[@]}"; wait "${worker[@]}" || true
    interleave 40 '{"durable submissions a second": .per_second, "p99 of a submission": .latency_ms.p99}' submit --concurrency 64 --duration 300ms
    stop
done
jq -rs 'def at($part): sort | .[length * $part | floor] * 1000 | round / 1000;
    group_by(.what)[] | map(.new / .old) as $ratios
    | "\(.[0].what): old \(map(.old) | at(0.5)), new \(map(.new) | at(0.5)), new/old \($ratios | at(0.5)) (quartiles \($ratios | at(0.25)) and \($ratios | at(0.75)), \(length) pairs)"' "$work/results"
