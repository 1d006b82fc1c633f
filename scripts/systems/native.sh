#!/usr/bin/env bash
# Builds on a Mac, or on Windows in Git's bash, and tests the libraries there. The workflows call it.
#
#   scripts/systems/native.sh           installs the libraries from the checkout, as users do
#   scripts/systems/native.sh FOLDER    builds for a release, into FOLDER/TARGET, and tries the programs too;
#                                       `scripts/release.sh --systems FOLDER` packs the result
#
# It needs npm, clang and wat2wasm.
set -euo pipefail
[[ $# -le 1 && "${1:-}" != -* ]] || { echo "usage: $0 [FOLDER]" >&2; exit 2; }
root=$(cd "$(dirname "$0")/../.." && pwd)
target=$(rustc --print host-tuple)
case $target in
    *-apple-darwin) exe="" addon=libzkpnet_node.dylib library=librapidsnark.dylib ;;
    *-windows-*) exe=.exe addon=zkpnet_node.dll library=zkpnet_c.dll ;;
    *) echo "$0 is for macOS and Windows; on Linux, use scripts/ci/bindings.sh" >&2; exit 2 ;;
esac
unset ZKPNET_ALLOW_TEST_KEY
temporary=$(mktemp -d)
trap 'cd "$root"; rm -rf "$temporary"' EXIT
cp -R "$root"/tests/fixtures/{circom/.,ceremony} "$root"/bindings/tests/. "$temporary"

from_checkout() {
    cd "$temporary"
    if [ -n "$exe" ]; then "$root/bindings/c/install.bat" c; else "$root/bindings/c/install.sh" c; fi
    echo '{}' > package.json
    # Git's bash converts a path for Windows only if it is a whole argument.
    npm install --offline --no-audit "snarkjs@file:$(node -p 'process.argv[1]' "$root/bindings/node")"
}

# for_release FOLDER
for_release() {
    local out build=${CARGO_TARGET_DIR:-target}/$target/dist package=$temporary/node_modules/snarkjs
    mkdir -p "$1" "$package"
    out=$(cd "$1" && pwd)
    cd "$root"
    # With the static runtime, Windows needs no Visual C++ Redistributable.
    RUSTFLAGS=${exe:+-Ctarget-feature=+crt-static} MACOSX_DEPLOYMENT_TARGET=11.0 ZKPNET_COMMIT=$(git log -1 --format="%h %cs") \
        cargo build --locked --profile dist --target "$target" --package=zkpnet{,-bench,-offline,-c,-node}
    install "$build"/zkpnet{,-bench,-offline}"$exe" "$build/$addon" "$out"
    bindings/c/install.sh "$out/c" "$build"
    cp -R "$out/c" "$temporary"
    cp -R bindings/node/{*.js,wasm,templates,package.json} "$package"
    cp "$out/$addon" "$package/zkpnet.node"

    cd "$temporary"
    "$out/zkpnet$exe" demo
    "$out/zkpnet$exe" bench --version
    "$out/zkpnet-offline$exe" groth16 fullprove bn128/age_check/{input.json,own.wasm,circuit.zkey} proof.json public.json
    "$out/zkpnet-offline$exe" groth16 verify bn128/age_check/{verification_key,public}.json proof.json
}

# in_c SOURCE [OPTION…]: the program is beside the library, where Windows looks for it.
in_c() {
    clang -Wno-deprecated-declarations -Ic/include "$@" -o "c/lib/test$exe"
    "c/lib/test$exe" "$PWD/c/lib/$library"
}

if [ $# = 0 ]; then from_checkout; else for_release "$1/$target"; fi
wat2wasm traps.wat -o traps.wasm
in_c loading.c
if [ -n "$exe" ]; then
    in_c interface.c -Lc/lib -lrapidsnark
else
    in_c interface.c -Lc/lib -lrapidsnark -lgmp -Wl,-rpath,"$PWD/c/lib"
    in_c interface.c c/lib/librapidsnark.a
fi
# With a broken addon, the tests could pass in WebAssembly.
node -e 'require("snarkjs").engine().then((it) => assert.equal(it.name, "addon", it.reason))'
for name in snarkjs commands; do node --test-reporter spec "$name.mjs"; done
