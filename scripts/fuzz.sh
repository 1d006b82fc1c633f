#!/usr/bin/env bash
# Searches for files that break a decoder, or that cost it far more memory or time than others
# (crates/fuzz). libFuzzer changes the files of the tests, and keeps those that reach new code.
#
#   ./scripts/fuzz.sh [SECONDS [TARGET ...]]    every target for 4 seconds, or these. 0 only builds
#
# What it keeps is in target/fuzz, and the next run continues with it. So a file that breaks a
# decoder fails every run until the defect is corrected.
set -euo pipefail

# cargo calls this script for each crate of the workspace, with the compiler and its arguments. Only
# these crates report which code they reach: with wasmtime, there would be far too much of it.
if [[ "${1:-}" == *rustc ]]; then
    # A build script is not linked with libFuzzer.
    if [ "${CARGO_CRATE_NAME:-}" = build_script_build ]; then exec "$@"; fi
    report="-sanitizer-coverage-level=4 -sanitizer-coverage-inline-8bit-counters"
    report+=" -sanitizer-coverage-pc-table -sanitizer-coverage-trace-compares"
    exec "$@" -C passes=sancov-module -C llvm-args="$report"
fi

cd "$(dirname "$0")/.."

# The interpreter takes only modules that circom has made.
CIRCOM_MODULES="$(scripts/install-tools.sh --generators)"

# The files with which each target begins.
declare -A seeds=(
    [r1cs]="crates/groth16/fixtures/ceremony/*/circuit.r1cs"
    [wtns]="crates/groth16/fixtures/ceremony/*/circuit.wtns"
    [zkey]="crates/groth16/fixtures/ceremony/*/circuit.zkey"
    [arkzkey]="crates/fuzz/seeds/*.arkzkey"
    [ptau]="crates/groth16/fixtures/ceremony/*/powers.ptau"
    [sym]="tests/fixtures/circom/bn128/*/circuit.sym"
    [inputs]="tests/fixtures/circom/bn128/*/input.json crates/fuzz/seeds/buses.json"
    [wasm]="crates/fuzz/seeds/witness.wasm"
    [interpreter]="$CIRCOM_MODULES/mycircuit.wasm $CIRCOM_MODULES/circuit2.wasm"
    [graph]="crates/fuzz/seeds/*.graph"
)
time="${1:-4}"
targets=("${@:2}")
if [ ${#targets[@]} = 0 ]; then targets=("${!seeds[@]}"); fi

# `cargo test` selects the same features as the build of the tests, so both share most libraries.
# sccache would start this script as if it were a compiler, and so without end.
program="$(RUSTC_WRAPPER="" RUSTC_WORKSPACE_WRAPPER="$PWD/scripts/fuzz.sh" cargo test --locked --quiet \
    --features zkpnet-fuzz/libfuzzer --bin zkpnet-fuzz --no-run \
    --message-format json-render-diagnostics | jq -r '.executable // empty')"
if [ "$time" = 0 ]; then exit; fi

failed=0
for target in "${targets[@]}"; do
    files=(${seeds[$target]})
    kept="${CARGO_TARGET_DIR:-target}/fuzz/$target"
    mkdir -p "$kept"
    if ZKPNET_FUZZ="$target" "$program" -seed_inputs="$(IFS=,; echo "${files[*]}")" \
        -max_total_time="$time" -timeout=600 -rss_limit_mb=1024 -artifact_prefix="$kept/" "$kept" \
        > "$kept.log" 2>&1; then
        echo "ok      $target $(sed -n 's/.*DONE *//p' "$kept.log")"
    else
        # Lines with `#` tell the progress.
        grep -v '^#' "$kept.log"
        echo "FAILED  $target, by the file $(sed -n 's/.*Test unit written to //p' "$kept.log")"
        failed=1
    fi
done
exit "$failed"
