#!/usr/bin/env bash
# Collects the licence notices of what these packages link on this machine, or on CARGO_BUILD_TARGET.
#
#   scripts/notices.sh FOLDER PACKAGE…
#   scripts/notices.sh FOLDER zkpnet-wasm    for the module of scripts/wasm.sh, which has its own target
#
# FOLDER gets THIRD-PARTY-NOTICES.txt for the crates, and THIRD-PARTY-NOTICES-rust.html for Rust's
# standard library. docker/Dockerfile runs this script in an image that has neither jq nor Python.
set -euo pipefail
[[ $# -ge 2 && "$1" == [^-]* ]] || { echo "usage: $0 FOLDER PACKAGE…" >&2; exit 2; }
mkdir -p "$1"
out=$(realpath "$1")
shift
cd "$(dirname "$0")/.."
export LC_ALL=C

fail() { echo "notices: $*" >&2; exit 1; }

# Prints NAME vVERSION|LICENCE|REPOSITORY for each foreign crate below the packages. A release builds
# the five native ones at once, so one package's features can add a crate to another.
crates() {
    local build=(--package=zkpnet{,-bench,-offline,-c,-node})
    if [ "$*" = zkpnet-wasm ]; then build=(--package=zkpnet-wasm --target=wasm32-unknown-unknown); fi
    cargo tree --locked --quiet --color never "${build[@]}" \
        --edges normal,no-proc-macro --prefix depth --format ' {p}|{l}|{r}' |
        awk -v packages=" $* " '
            function visit(crate, i) {
                if (seen[crate]++) return
                if (crate !~ / \(\//) print crate
                for (i = 0; i < count[crate]; i++) visit(child[crate, i])
            }
            NF {
                depth = $1
                gsub(/^[0-9]+ | \(\*\)$/, "")
                path[depth] = $0
                if (depth) child[path[depth - 1], count[path[depth - 1]]++] = $0
                else if (index(packages, " " $1 " ")) roots[$0]
            }
            END { for (root in roots) visit(root) }' | sort
}

# describe CRATE LICENCE REPOSITORY: prints a crate's section, with a line "include PATH" for each file.
describe() {
    local folders=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"${1/ v/-}") files
    local folder=${folders[0]}
    [ -d "$folder" ] || fail "cargo's registry has no source of $1"
    printf '\n======== %s\nLicence: %s\nSource: %s\n' "$1" "$2" "${3:-https://crates.io/crates/${1% *}}"
    # Bundled code, such as mimalloc, has its notices deep in the crate.
    files=$(find "$folder" -regextype posix-extended -type f ! -name '*.rs' -iregex \
        '.*/(((un)?licen[cs]e|notice|copying|copyright|patents)[^/]*|authors|\.?licenses/[^/]*)' \
        -printf 'include %p\n' | sort)
    if [ -n "$files" ]; then echo "$files"; return; fi

    [[ "$2" =~ (^|OR\ )(MIT|Apache-2\.0) && "$2" != *' AND '* ]] || fail "$1 lacks the text of its licence, $2"
    echo "This crate has no licence file. The standard texts are at the end."
    awk -F '"' '/^authors = /, /\]$/ { if (NF > 1) print "Author: " $2 }' "$folder/Cargo.toml"
    grep -rhoIE '\bCopyright .*' "$folder" | sort -u || true
}

# Replaces each line "include PATH" with that file. Many crates have the same text, which appears once.
include_files() {
    awk '!sub(/^include /, "") { print; next }
        {
            name = $0
            sub(/.*\/registry\/src\/[^\/]*\//, "", name)
            text = ""
            while ((status = getline line < $0) > 0) text = text line "\n"
            if (status < 0) { print "notices: cannot read " $0 > "/dev/stderr"; exit 1 }
            close($0)
            print "\n-------- " name
            if (text in first) print "The text is that of " first[text] ", above."
            else { first[text] = name; printf "%s", text }
        }'
}

list=$(crates "$@")
[ -n "$list" ] || fail "no released package is named $*"
sections=$(while IFS='|' read -r -a crate; do describe "${crate[@]}"; done <<< "$list" | include_files)
cat > "$out/THIRD-PARTY-NOTICES.txt" << END
This software contains the following Rust crates, and the code that they bundle.
$sections

======== The standard text of MIT

$(sed -n '/^Permission/,$p' LICENSE-MIT)

======== The standard text of Apache-2.0

$(< LICENSE-APACHE)
END

# rustup's toolchains have this file, but a distribution's may not. scripts/release.sh insists on it.
cp "$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html" "$out/THIRD-PARTY-NOTICES-rust.html" ||
    echo "notices: this Rust has none for its standard library" >&2
