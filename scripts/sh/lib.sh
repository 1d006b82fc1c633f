# Shared by the scripts in this folder: runs three coordinators, two workers and a gateway as
# processes on this machine. Source this file, do not run it.
#
# All ports follow from a base B (8000 by default): gateway B+80; HTTP of the coordinators B+90,
# B+91, B+92; their worker ports B+1090…; their Raft ports B-1000…; HTTP of the workers B+70, B+71.

set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
port_base=8000
data=$root/data/cluster
workers=2
prover_slots=

usage() {
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
  echo "Options: --port-base N (default 8000)  --data FOLDER (default data/cluster)  --workers N (default 2)  --slots N"
  echo "ZKP_BINARY names another zkpnet than target/release/zkpnet, which is built when it is not there."
}

while [ $# -gt 0 ]; do
  case $1 in
    --port-base) port_base=${2:?--port-base wants a number}; shift 2 ;;
    --data) data=${2:?--data wants a folder}; shift 2 ;;
    --workers) workers=${2:?--workers wants a number}; shift 2 ;;
    --slots) prover_slots=${2:?--slots wants a number}; shift 2 ;;
    -h|--help) usage; exit 0 ;;
    *) echo "unknown option $1" >&2; usage >&2; exit 2 ;;
  esac
done
case $port_base$workers in *[!0-9]*) echo "--port-base and --workers want whole numbers" >&2; exit 2 ;; esac
if [ "$workers" -gt 10 ]; then
  echo "--workers: at most 10, or their ports would be others'" >&2
  exit 2
fi
if [ "$port_base" -lt 2024 ] || [ "$port_base" -gt 64000 ]; then
  echo "--port-base: $port_base is out of range: allowed is 2024 to 64000" >&2
  exit 2
fi
mkdir -p "$data"
data=$(cd "$data" && pwd)

http_port() { echo $((port_base + 89 + $1)); }
grpc_port() { echo $((port_base + 1089 + $1)); }
raft_port() { echo $((port_base - 1001 + $1)); }
worker_port() { echo $((port_base + 69 + $1)); }
gateway_port=$((port_base + 80))

binary() {
  if [ -n "${ZKP_BINARY:-}" ]; then
    echo "$ZKP_BINARY"
    return
  fi
  local built=${CARGO_TARGET_DIR:-$root/target}/release/zkpnet
  if [ ! -x "$built" ]; then
    echo "building $built, which takes minutes …" >&2
    (cd "$root" && cargo build --release) >&2
  fi
  echo "$built"
}

# is_running NAME: whether the process that an earlier call started under this name still runs.
is_running() {
  local pid_file=$data/run/$1.pid pid
  [ -f "$pid_file" ] && read -r pid <"$pid_file" && kill -0 "$pid" 2>/dev/null
}

# launch NAME COMMAND…: starts a process in the background. Its output goes to the log NAME.log.
launch() {
  local name=$1
  shift
  mkdir -p "$data/run" "$data/log"
  if is_running "$name"; then
    echo "$name runs already"
    return
  fi
  # Start it in its own session. Ctrl-C then only reaches this script, which stops all processes in
  # order.
  setsid "$@" >>"$data/log/$name.log" 2>&1 </dev/null &
  echo $! >"$data/run/$name.pid"
}

# share_token N: gives coordinator N the cluster's one admin token. A coordinator that requires API
# keys would otherwise make its own, which the other two refuse.
share_token() {
  local token=$data/admin.token first=$data/coordinator-1/admin.token
  if [ ! -f "$token" ] && [ -f "$first" ]; then cp "$first" "$token"; fi
  [ -f "$token" ] || "$(binary)" tls token --out "$token" >/dev/null
  (umask 077 && mkdir -p "$data/coordinator-$1" && cp "$token" "$data/coordinator-$1/admin.token")
}

start_coordinator() {
  local n=$1 peers="" other
  for other in 1 2 3; do peers+="${peers:+,}coordinator-$other=127.0.0.1:$(raft_port "$other")"; done
  [ -f "$data/data.key" ] || "$(binary)" tls data-key --out "$data/data.key" >/dev/null
  share_token "$n"
  launch "coordinator-$n" env \
    "ZKPNET_COORDINATOR__ID=coordinator-$n" "ZKPNET_RAFT__NODE_ID=coordinator-$n" \
    "ZKPNET_RAFT__PEERS=$peers" "ZKPNET_RAFT__RAFT_PORT=$(raft_port "$n")" ZKPNET_RAFT__HOST=127.0.0.1 \
    ZKPNET_HTTP__HOST=127.0.0.1 "ZKPNET_HTTP__PORT=$(http_port "$n")" \
    ZKPNET_GRPC__HOST=127.0.0.1 "ZKPNET_GRPC__PORT=$(grpc_port "$n")" \
    "ZKPNET_STORAGE__DATA_DIR=$data/coordinator-$n" "ZKPNET_STORAGE__KEY_FILE=$data/data.key" \
    "$(binary)" coordinator --config "$root/config/coordinator-cluster.yaml"
}

start_worker() {
  local n=$1
  launch "worker-$n" env "ZKPNET_WORKER__ID=worker-$n" \
    "ZKPNET_WORKER__COORDINATOR_ADDRESS=127.0.0.1:$(grpc_port 1),127.0.0.1:$(grpc_port 2),127.0.0.1:$(grpc_port 3)" \
    ZKPNET_HTTP__HOST=127.0.0.1 "ZKPNET_HTTP__PORT=$(worker_port "$n")" \
    "ZKPNET_STORAGE__DATA_DIR=$data/worker-$n" ${prover_slots:+"ZKPNET_PROVER__SLOTS=$prover_slots"} \
    "$(binary)" worker --config "$root/config/worker.yaml"
}

start_gateway() {
  launch gateway env ZKPNET_HTTP__HOST=127.0.0.1 "ZKPNET_HTTP__PORT=$gateway_port" \
    "ZKPNET_GATEWAY__COORDINATORS=127.0.0.1:$(http_port 1),127.0.0.1:$(http_port 2),127.0.0.1:$(http_port 3)" \
    "$(binary)" gateway --config "$root/config/gateway.yaml"
}

start_all() {
  local n
  # Build it here: a failure in an argument of `launch` would not end the script.
  binary >/dev/null
  for n in 1 2 3; do start_coordinator "$n"; done
  for n in $(seq 1 "$workers"); do start_worker "$n"; done
  start_gateway
}

# stop_together PID_FILE…: sends SIGTERM to all, then SIGKILL to those that still run after 30
# seconds. It polls, because in a trap bash's `wait` may return at once for the trap's own signal.
stop_together() {
  local pid_file pid tries=0
  for pid_file; do
    pid=$(cat "$pid_file" 2>/dev/null) || continue
    kill "$pid" 2>/dev/null || true
  done
  for pid_file; do
    pid=$(cat "$pid_file" 2>/dev/null) || continue
    while kill -0 "$pid" 2>/dev/null; do
      tries=$((tries + 1))
      if [ $tries -gt 300 ]; then
        echo "$(basename "$pid_file" .pid) does not end: killed" >&2
        kill -9 "$pid" 2>/dev/null || true
      fi
      sleep 0.1
    done
    rm -f "$pid_file"
  done
}

# stop_all: stops the gateway, then the workers, which return their tasks, then the coordinators.
stop_all() {
  stop_together "$data/run/gateway.pid"
  stop_together "$data"/run/worker-*.pid
  stop_together "$data"/run/coordinator-*.pid
}

# wait_until_ready: returns when the gateway accepts tasks, or prints the end of a log and exits. It
# runs commands in the background and waits for them: bash misses a Ctrl-C that arrives just as a
# command in the foreground ends.
wait_until_ready() {
  local tries=0 name program
  program=$(binary)
  until { "$program" healthcheck --ready --server "http://127.0.0.1:$gateway_port" >/dev/null 2>&1 & wait $!; }; do
    for name in coordinator-1 coordinator-2 coordinator-3 gateway; do
      if ! is_running "$name"; then
        echo "$name has ended; the end of its log:" >&2
        tail -n 5 "$data/log/$name.log" >&2
        exit 1
      fi
    done
    tries=$((tries + 1))
    if [ $tries -gt 600 ]; then
      echo "the cluster did not become ready in time; see $data/log" >&2
      exit 1
    fi
    sleep 0.1 & wait $!
  done
}

print_addresses() {
  local n
  echo "gateway        http://127.0.0.1:$gateway_port/api/v1/tasks"
  for n in 1 2 3; do
    echo "coordinator-$n  http://127.0.0.1:$(http_port "$n")/health   workers 127.0.0.1:$(grpc_port "$n")   raft 127.0.0.1:$(raft_port "$n")"
  done
  for n in $(seq 1 "$workers"); do echo "worker-$n       http://127.0.0.1:$(worker_port "$n")/health"; done
  echo "admin token    $data/admin.token"
  echo "logs           $data/log"
}
