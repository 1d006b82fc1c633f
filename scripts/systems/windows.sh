#!/usr/bin/env bash
# Builds zkpnet for Windows with MinGW. Under Wine, it then runs the main tests, the batch files and
# the libraries.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=x86_64-pc-windows-gnu
build=$(realpath -m "${CARGO_TARGET_DIR:-target}/systems/$target/debug")
cross() { scripts/systems/cargo.sh "$target" "$@"; }

# Without a test among the targets, cargo would compile every dependency again for the tests.
cross build --workspace --lib --bins --test default
# One server thread of Wine loads programs and handles sockets. Other tests would make a cluster lose
# its leader again and again.
export RUST_TEST_THREADS=1
cross test --package zkpnet --test default -- circuits::main_job:: durability::demo:: durability::shutdown:: circuits::offline::
unfit=a_sound_copy_does_not_stay_set_aside
echo "skipped under Wine, which cannot replace an open file: $unfit"
cross test --lib --package=zkpnet-{system,store,config} -- --skip $unfit
scripts/systems/quick-start.sh "$build/zkpnet.exe"
scripts/systems/windows-libraries.sh "$build"
