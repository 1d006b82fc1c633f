#!/usr/bin/env bash
# Makes a searchable book of the documentation, which works offline: target/book/index.html.
#
#   scripts/book.sh                   the book
#   scripts/book.sh --pages FOLDER    only copies its pages, as Markdown
set -euo pipefail

# pages FOLDER: the copy has the folders of the repository. So links between pages work in both.
pages() {
    mkdir -p "$1"
    (cd "$root" && tar -c -- *.md LICENSE-* docs clients/*/README.md crates/*/README.md) |
        tar -x --no-same-owner -C "$1"
}

root=$(cd "$(dirname "$0")/.." && pwd)
if [ "${1:-}" = --pages ]; then
    pages "${2:?--pages wants a folder}"
    exit
fi
cd "$root"
tools="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/mdbook-0.5.2"

if [ ! -x "$tools/bin/mdbook" ]; then
    echo "installing mdbook (once)"
    if command -v micromamba > /dev/null; then
        micromamba create -y -q -p "$tools" -c conda-forge mdbook=0.5.2
    else
        # Without the variable, cargo builds in a temporary folder.
        env -u CARGO_TARGET_DIR cargo install --locked --quiet mdbook@0.5.2 --root "$tools"
    fi
fi

source=target/book-source
rm -rf "$source"
pages "$source"
# mdbook looks for the list of pages in the root. It takes only titles of parts, and bare links.
awk '/^# / { print "[" substr($0, 3) "](README.md)" }
    /^## / { print "\n" substr($0, 2) "\n" }
    match($0, /^ *- \[[^]]*\]\([^)]*\)/) { print substr($0, 1, RLENGTH) }' docs/README.md |
    sed 's,](,](docs/,; s,docs/\.\./,,' > "$source/SUMMARY.md"
"$tools/bin/mdbook" build docs
# mdbook puts a copy of the first page here, in which links do not work.
echo '<!doctype html><meta http-equiv="refresh" content="0; url=docs/README.html">' > target/book/index.html
