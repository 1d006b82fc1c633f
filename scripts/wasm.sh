#!/usr/bin/env bash
# Builds the npm package's WebAssembly engine and its bundles for browsers, in bindings/node/dist.
# It needs clang, esbuild, Node.js, and Rust's target wasm32-unknown-unknown. The exit status is 77
# if that target cannot be installed.
#
#   scripts/wasm.sh
#   scripts/wasm.sh --clippy    also lints our crates for that target
set -euo pipefail
cd "$(dirname "$0")/.."
target=wasm32-unknown-unknown
[[ "$*" =~ ^(--clippy)?$ ]] || { echo "usage: $0 [--clippy]" >&2; exit 2; }

if ! scripts/install-tools.sh --target "$target"; then
    echo "skipped: the build for $target, which needs that target of Rust"
    exit 77
fi
for tool in clang esbuild node; do
    command -v "$tool" > /dev/null || { echo "$0 needs $tool on the PATH" >&2; exit 1; }
done

# A folder of its own, so that it does not wait for the lock of another build.
build="${CARGO_TARGET_DIR:-target}/wasm"
options=(--locked --quiet --package zkpnet-wasm --target "$target" --profile wasm --target-dir "$build")
# Relaxed SIMD is on only in the functions of its kernel.
export RUSTFLAGS='-Ctarget-feature=+simd128 --cfg getrandom_backend="custom"' CC_wasm32_unknown_unknown=clang
if [ $# = 1 ]; then cargo clippy "${options[@]}" -- -Dwarnings; fi
cargo rustc "${options[@]}" -- -Cstrip=symbols -Clink-arg=--compress-relocations
node bindings/wasm/bundle.mjs "$build/$target/wasm/zkpnet_wasm.wasm"
