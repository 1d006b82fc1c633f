#!/usr/bin/env bash
# Builds and lints tests/evm, the Ethereum machine in which the tests run our contracts.
set -euo pipefail
cd "$(dirname "$0")/../.."

cargo fmt --check --manifest-path tests/evm/Cargo.toml
# Only this program's own code goes through clippy, so its libraries are compiled once.
RUSTC_WORKSPACE_WRAPPER=clippy-driver \
    cargo build --locked --quiet --manifest-path tests/evm/Cargo.toml --target-dir "${CARGO_TARGET_DIR:-target}"
