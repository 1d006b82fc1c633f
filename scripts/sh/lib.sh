# Shared by the scripts in this folder, which call `zkpnet cluster local`. Source this file, do not
# run it.

set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

usage() {
  sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
  echo "Options: --port-base N (default 8000)  --data FOLDER (default data/cluster)  --workers N (default 2)  --slots N"
  echo "ZKP_BINARY names another zkpnet than target/release/zkpnet, which is built when it is not there."
}

# local_cluster COMMAND OPTION…: becomes the program, which thus gets the script's signals.
local_cluster() {
  local command=$1 program=${ZKP_BINARY:-}
  shift
  case ${1:-} in -h|--help) usage; exit 0 ;; esac
  if [ -z "$program" ]; then
    program=${CARGO_TARGET_DIR:-$root/target}/release/zkpnet
    if [ ! -x "$program" ]; then
      echo "building $program, which takes minutes …" >&2
      (cd "$root" && cargo build --release) >&2
    fi
  fi
  exec "$program" cluster local "$command" --program "$program" \
    --config-dir "$root/config" --data "$root/data/cluster" "$@"
}
