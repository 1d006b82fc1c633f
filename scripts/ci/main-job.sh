#!/bin/sh
# Does the main job with an installed program, in an empty folder: starts a service, adds a circuit,
# proves from JSON and from a witness, verifies both proofs, and sends a wrong input.
#
#   scripts/ci/main-job.sh PROGRAM CIRCUIT
#
# PROGRAM is an absolute path or on the PATH. CIRCUIT is a copy of tests/fixtures/circom/bn128/age_check.
# The script needs only what the smallest Debian has.
set -eu
[ $# = 2 ] || { echo "usage: $0 PROGRAM CIRCUIT" >&2; exit 2; }
program=$1
circuit=$(cd "$2" && pwd)

fail() { echo "main job: $*" >&2; exit 1; }

folder=$(mktemp -d)
cd "$folder"
: > log
# The caller's settings and contexts would name another service.
env -i PATH="$PATH" HOME="$folder" "$program" dev --http-host 127.0.0.1 --http-port 0 > log 2>&1 &
service=$!
trap 'kill "$service" 2> /dev/null || true; wait "$service" || true; rm -rf "$folder"' EXIT
zkpnet() { env -i PATH="$PATH" HOME="$folder" ZKPNET_SERVER="$server" "$program" "$@"; }

tries=0
until server=$(grep -o 'http://127\.0\.0\.1:[1-9][0-9]*' log | sed -n 1p) && [ -n "$server" ] &&
    zkpnet healthcheck --ready > /dev/null 2>&1; do
    tries=$((tries + 1))
    if [ "$tries" -gt 600 ] || ! kill -0 "$service" 2> /dev/null; then fail "no service: $(cat log)"; fi
    sleep 0.2
done

zkpnet circuit add --name age --wasm "$circuit/own.wasm" --zkey "$circuit/circuit.zkey"
for input in input.json circuit.wtns; do
    zkpnet task prove age "$circuit/$input" --wait 120s --output json > task.json
    task=$(grep -o '"task_id": *"[^"]*' task.json | sed -n '1s/.*"//p')
    zkpnet proof export "$task" --to "$input.proof"
    zkpnet groth16 verify "$circuit/verification_key.json" "$circuit/public.json" "$input.proof/proof.json"
done

status=0
zkpnet task prove age "$circuit/bad_input.json" --wait 120s > refused 2>&1 || status=$?
if [ "$status" != 1 ] || ! grep -q "assertion failed" refused; then fail "a wrong input ended with $status: $(cat refused)"; fi
echo "main job: done"
