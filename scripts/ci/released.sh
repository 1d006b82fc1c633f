#!/usr/bin/env bash
# Builds a release's program from the Git history, once, and prints its path. `scripts/test.sh --long`
# gives it to the tests as ZKPNET_RELEASED.
#
#   scripts/ci/released.sh           the last release
#   scripts/ci/released.sh COMMIT    another one, by its commit or tag
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -le 1 ] || { echo "usage: $0 [COMMIT]" >&2; exit 2; }

last=009496f66eb8d527fb3eb4c5a3e7ca0bfdca7adb
release=${1:-$last}
if ! commit=$(git rev-parse --quiet --verify "$release^{commit}"); then
    echo "the Git history lacks the release $release; in a shallow clone, run: git fetch --unshallow --tags" >&2
    exit 1
fi

program=$(realpath -m "${CARGO_TARGET_DIR:-target}/released/$commit/zkpnet")
if [ ! -x "$program" ]; then
    mkdir -p "${program%/*}"
    temporary=$(mktemp -d "$program.XXXXXX")
    trap 'rm -rf "$temporary"' EXIT
    git archive "$commit" | tar -x --no-same-owner -C "$temporary"
    # In the shared build folder, it would replace the program under test.
    (cd "$temporary" && CARGO_TARGET_DIR=target cargo build --locked --quiet --bin zkpnet) >&2
    mv "$temporary/target/debug/zkpnet" "$program"
fi
echo "$program"
