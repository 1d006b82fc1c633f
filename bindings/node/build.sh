#!/bin/sh
# Builds the addon. npm runs this when it installs the package from a checkout.
set -eu
cd "$(dirname "$0")"
command -v cargo > /dev/null ||
    { echo "zkpnet-prover: a checkout needs Rust (cargo) and a C compiler; a release's .tgz needs neither" >&2; exit 1; }
target=${CARGO_TARGET_DIR:-../../target}
cargo build --locked --release --target-dir "$target"
install "$target/release/libzkpnet_node.so" zkpnet.node
