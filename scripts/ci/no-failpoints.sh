#!/usr/bin/env bash
# Fails if a program obeys PLANTED_BUG (src/failpoints), as a build with debug assertions does.
# With the defect `forgotten-key`, a restarted node makes a second task for a repeated request.
#
#   scripts/ci/no-failpoints.sh PROGRAM
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 PROGRAM" >&2; exit 2; }
program=$(realpath "$1")
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2> /dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
# The caller's settings and contexts would name another service.
zkpnet=(env -i HOME="$folder" PLANTED_BUG=forgotten-key "$program")
echo '{"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"}' > input.json

# submit FILE: starts a node, sends the request, writes the task's id to the file, and stops the node.
submit() {
    local server
    touch refusal && : > log
    "${zkpnet[@]}" dev --http-host 127.0.0.1 --http-port 0 > log 2>&1 &
    for _ in {1..1200}; do
        if server=$(grep -om1 'http://127\.0\.0\.1:[1-9][0-9]*' log) &&
            "${zkpnet[@]}" task prove range input.json --idempotency-key once --server "$server" --output json > response 2> refusal; then
            grep -om1 '"task_id": *"[^"]*' response > "$1"
            kill $! && wait $!
            return
        fi
        kill -0 $! 2> /dev/null || break
        sleep 0.1
    done
    echo "no task was accepted: $(cat log refusal)" >&2
    exit 2
}

submit first
submit second
cmp --silent first second || { echo "$program has planted defects" >&2; exit 1; }
echo "planted defects: ignored"
