#!/usr/bin/env bash
# Runs a command in the checkout, with sccache in front of the compiler. Without sccache or root, it
# only runs the command. `.ci/run` calls it.
#
#   scripts/ci/cached.sh COMMAND…
#
# sccache's keys contain the checkout's path. So the command sees every checkout at the same path,
# in a mount namespace of its own. The tests keep that path, so they are built in target/cached.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || { echo "usage: $0 COMMAND…" >&2; exit 2; }
cache="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet"

if [ "$1" != --mounted ]; then
    if [ -n "${RUSTC_WRAPPER:-}" ] || ! unshare --mount true 2> /dev/null; then exec "$@"; fi
    sccache="$(scripts/install-tools.sh --sccache)"
    if [ -z "$sccache" ]; then exec "$@"; fi
    RUSTC_WRAPPER="$sccache" exec unshare --mount --propagation slave scripts/ci/cached.sh --mounted "$@"
fi

mkdir -p "$cache/checkout" target/cached
mount --bind . "$cache/checkout"
mount --bind target/cached "$cache/checkout/target"
cd "$cache/checkout"

# The server runs the compilers, so it must be in this namespace. `nice` makes them yield to the tests,
# except with the kernel's autogroups, where the server's session gets an equal share. That is left
# so, because tests that submit as fast as they can would otherwise delay all builds to the end.
export SCCACHE_SERVER_UDS="$cache/sccache-$$" SCCACHE_IDLE_TIMEOUT=0 SCCACHE_DIR="${SCCACHE_DIR:-$cache/sccache}"
nice -n 19 "$RUSTC_WRAPPER" --start-server > /dev/null
trap '"$RUSTC_WRAPPER" --stop-server | grep -E "^Cache (hits|misses)  " || true; rm -f "$SCCACHE_SERVER_UDS"' EXIT
"${@:2}"
