#!/usr/bin/env bash
# Runs a command in a copy of this checkout, so that a fresh clone builds only what it changes.
#
#   ./scripts/in-kept-tree.sh ./scripts/test.sh
#
# cargo compares the times of files, which are all new in a clone, and the tests contain the path of
# their sources. So the copy is always in the same place, and a file that equals the last copy's
# keeps its time. That place is $ZKPNET_KEPT, or /var/cache/zkpnet-ci.
set -euo pipefail
cd "$(dirname "$0")/.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/target}"
kept="${ZKPNET_KEPT:-/var/cache/zkpnet-ci}"
stamp="$CARGO_TARGET_DIR/kept-tree-built"

# cargo does not tell checkouts apart. It would take another one's newer build for that of the copy.
is_last_builder() {
    [ -e "$stamp" ] &&
        [ -z "$(find "$CARGO_TARGET_DIR" -maxdepth 5 -path '*/.fingerprint/zkpnet*' -newer "$stamp" -print -quit)" ]
}

rm -rf "$kept/next"
mkdir -p "$kept/next" "$CARGO_TARGET_DIR"
tar --create --exclude=./target . | tar --extract --touch --directory "$kept/next"
if is_last_builder; then
    while IFS= read -r -d '' file; do
        if cmp --silent "$kept/tree/$file" "$kept/next/$file"; then
            touch --reference "$kept/tree/$file" "$kept/next/$file"
        fi
    done < <(find . \( -path ./.git -o -path ./target \) -prune -o -type f -print0)
fi
rm -rf "$kept/tree"
mv "$kept/next" "$kept/tree"

cd "$kept/tree"
trap 'touch "$stamp"' EXIT
"$@"
