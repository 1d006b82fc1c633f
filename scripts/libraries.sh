#!/usr/bin/env bash
# Packs the libraries and the offline program of a finished build. scripts/release.sh lists the files.
#
#   scripts/libraries.sh BUILD FOLDER           BUILD is a folder such as target/release
#   scripts/libraries.sh BUILD FOLDER TARGET    the build is for this target of Rust, not for this machine
#
# Run scripts/wasm.sh first. Without its files, the npm package works only where its addon loads.
set -euo pipefail
[[ $# = [23] ]] || { echo "usage: $0 BUILD FOLDER [TARGET]" >&2; exit 2; }
mkdir -p "$2"
build=$(realpath "$1") out=$(realpath "$2") root=$(realpath "$(dirname "$0")/..")
version=$(sed -n 's/^  "version": "\(.*\)",/\1/p' "$root/bindings/node/package.json")
addon=libzkpnet_node.so exe=""
# bindings/node/system.js has these names, too.
case ${3:-$(uname -sm)} in
    "Linux x86_64") system=linux ;;
    "Linux aarch64") system=linux-arm64 ;;
    x86_64-*-musl) system=musl-x64 ;;
    x86_64-apple-darwin) system=macos-x64 addon=libzkpnet_node.dylib ;;
    aarch64-apple-darwin) system=macos-arm64 addon=libzkpnet_node.dylib ;;
    x86_64-pc-windows-*) system=windows-x64 addon=zkpnet_node.dll exe=.exe ;;
    *) echo "$0 cannot pack for ${3:-this machine}" >&2; exit 2 ;;
esac
if [ $# = 3 ]; then export CARGO_BUILD_TARGET=$3; fi

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
cd "$temporary"

# page PAGE: prints it without its links, because the manual's other pages are not in the archive.
page() { sed -E 's/\[([^]]+)\]\([^):]+\)/\1/g' "$root/$1"; }

# pack FOLDER PAGE FILE [PACKAGE]: PACKAGE is the one whose binary the folder holds.
pack() {
    if [ $# = 4 ]; then "$root/scripts/notices.sh" "$1" "$4"; fi
    if [ "$system" = musl-x64 ]; then cat "$build/runtime-notices.txt" >> "$1/THIRD-PARTY-NOTICES.txt"; fi
    cat "$root"/LICENSE-{MIT,APACHE} > "$1/LICENSE"
    page "$2" > "$1/README.md"
    tar --owner 0 --group 0 --mode u=rwX,go=rX -czf "$out/$3" "$1"
}

# Only a Mac can make its static library, so scripts/systems/native.sh brings this folder.
if [ -d "$build/c" ]; then
    cp -r "$build/c" "zkpnet-c-$version"
else
    "$root/bindings/c/install.sh" "zkpnet-c-$version" "$build"
fi
pack "zkpnet-c-$version" docs/libraries.md "zkpnet-c-$version-$system.tar.gz" zkpnet-c

install -D -t "zkpnet-offline-$version" "$build/zkpnet-offline$exe"
pack "zkpnet-offline-$version" docs/offline.md "zkpnet-offline-$version-$system.tar.gz" zkpnet-offline

install -D "$build/$addon" package/zkpnet.node
cp -r "$root"/bindings/node/{*.js,index.d.ts,templates} package/
install -D -m 644 -t package/wasm "$root"/bindings/node/wasm/*.js
if [ -d "$root/bindings/node/dist" ]; then
    install -D -m 644 -t package/dist "$root"/bindings/node/dist/{module.js,browser.js,browser.mjs}
    "$root/scripts/notices.sh" package/dist zkpnet-wasm
    page docs/browser.md > package/dist/README.md
else
    echo "libraries: scripts/wasm.sh has not run, so the npm package has no WebAssembly and fails in browsers" >&2
fi
sed '/"scripts":/d' "$root/bindings/node/package.json" > package/package.json
page docs/node-install.md > package/INSTALL.md
pack package docs/snarkjs.md "zkpnet-prover-$version-$system.tgz" zkpnet-node

# The source is the same for every system. scripts/ci/from-git.sh compiles it.
if [ "$system" = linux ]; then
    "$root/scripts/release/crates.sh" "zkpnet-rust-$version" --no-verify
    pack "zkpnet-rust-$version" crates/prover/README.md "zkpnet-rust-$version.tar.gz"
fi
