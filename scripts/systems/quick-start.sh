#!/usr/bin/env bash
# Starts a cluster with the batch files under Wine, proves tasks, kills the leader, and stops it.
#
#   scripts/systems/quick-start.sh PROGRAM.exe [PORT_BASE]
set -euo pipefail
[ -f "${1:-}" ] || { echo "usage: $0 PROGRAM.exe [PORT_BASE]" >&2; exit 2; }
root=$(realpath "$(dirname "$0")/../..") base=${2:-6400}
wine=$root/scripts/systems/wine.sh
export LC_ALL=C.UTF-8
# A node refuses variables that it does not know, such as those of scripts/test.sh.
unset "${!ZKPNET_@}" ZKP_BINARY CARGO_TARGET_DIR

# A checkout as Windows has it, with CRLF.
folder=$(mktemp -d --tmpdir 'zkpnet für Łukasz.XXXXXX')
mkdir -p "$folder"/{scripts,config,target/release}
cp -r "$root/scripts/bat" "$folder/scripts"
cp "$1" "$folder/target/release/zkpnet.exe"
cp "$root"/config/*.yaml "$folder/config"
cd "$folder"
sed -i 's/$/\r/' config/*.yaml
data=data/cluster

fail() { echo "FAILED: $*" >&2; exit 1; }

# bat NAME [OPTION…]: runs a batch file, with its output in the file `said`.
bat() {
    timeout 300 "$wine" cmd /c "scripts\\bat\\$1.bat" "${@:2}" --port-base "$base" </dev/null >said 2>&1
}

finish() {
    local status=$?
    if [ $status != 0 ]; then
        tail -n 12 said "$data"/log/*.log >&2 || true
        bat stop-cluster || cat said >&2
    fi
    rm -rf "$folder"
}
trap finish EXIT

# ask OFFSET PATH [OPTION…]: a request to the node whose port is that far from the base.
ask() { curl --silent --noproxy '*' --max-time 30 "http://127.0.0.1:$((base + $1))$2" "${@:3}"; }
holds() { ask "$1" "$2" | jq -en "input | $3" >/dev/null 2>&1; }

eventually() {
    local end=$((SECONDS + 300))
    until "$@"; do
        [ $SECONDS -lt $end ] || fail "waited in vain for: $*"
        sleep 0.5
    done
}

# agree COUNT: whether that many coordinators answer, and all follow one of them. Sets `leader`.
agree() {
    leader=$(for offset in 90 91 92; do ask $offset /health || true; done | jq -ers --argjson count "$1" '
        map(.raft) | select(map(.state) | sort == [range($count - 1) | "Follower"] + ["Leader"])
        | select(map(.leader_address) | unique | length == 1) | .[] | select(.is_leader).node_id')
}

# prove INDEX: has a leaf proved through the gateway. Sets `task` to the task's path.
prove() {
    ask 80 /api/v1/tasks/merkle --header 'Content-Type: application/json' --retry 5 --output said \
        --data "{\"leaves\": [\"0x1234\", \"0xfedc\"], \"leaf_index\": $1}"
    task=/api/v1/tasks/$(jq -er .task_id said) || fail "the task was refused"
    eventually holds 80 "$task" '.status == "completed"'
}

bat start-cluster || fail start-cluster.bat
eventually agree 3
prove 0
echo "ok: start-cluster.bat gives a leader and two followers, and a task is proved"

! bat bootstrap-raft || fail "bootstrap-raft.bat went on without an answer"
eventually holds 80 "$task" '.status == "completed"'
bat bootstrap-raft --yes || fail bootstrap-raft.bat
eventually agree 3
eventually holds 80 "$task" '.status == 404'
prove 0
echo "ok: bootstrap-raft.bat gives a new cluster"

eventually agree 3
killed=$leader
"$wine" taskkill /f /pid "$(cat "$data/run/$killed.pid")" >said 2>&1
eventually agree 2
eventually holds 80 "$task" '.status == "completed"'
prove 1
echo "ok: $leader follows the killed $killed, keeps the tasks, and has another one proved"

bat start-cluster || fail "start-cluster.bat after the kill"
[ "$(grep -c 'runs already' said)" = 5 ] || fail "start-cluster.bat must start only $killed"
eventually agree 3
for offset in 90 91 92; do eventually holds $offset /health '.workers.active == 2'; done
echo "ok: $killed is back, and all coordinators see both workers"

stops() { cat "$data"/log/*.log | grep -c 'stop file'; }
before=$(stops)
bat stop-cluster || fail stop-cluster.bat
! grep killed said || fail "a node did not stop by itself"
[ "$(stops)" = $((before + 6)) ] || fail "not every node has logged its shutdown"
for offset in 70 71 80 90 91 92; do ! ask $offset /livez || fail "port $((base + offset)) still answers"; done
rmdir "$data/run"
echo "ok: stop-cluster.bat stops all six cleanly"
