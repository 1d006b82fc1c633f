#!/usr/bin/env bash
# Runs `cargo test`, and then the system tier: the linters, and the tests that are slow or need real
# parts. Run it as root. `.ci/run` calls it.
#
#   scripts/test.sh                  every kind of test, once
#   scripts/test.sh --long           also repetitions, variations and what rarely changes
#   scripts/test.sh --long PART      one part of that; the exit status is 77 if it cannot run here
#   scripts/test.sh --long --list    names the parts
#
# CONTRIBUTING.md describes the tiers. .config/nextest.toml schedules and bounds the system tier.
set -euo pipefail
cd "$(dirname "$0")/.."

parts=(default checks advisories libraries solc peers services scenarios variants kubernetes sanitize aarch64 systems from-git)
usage() { echo "usage: $0 [--long [--list | PART]], where PART is one of: ${parts[*]}" >&2; exit 2; }
long="" part="${2:-}"
case "$#:$*" in
    0:) ;;
    "2:--long --list") printf '%s\n' "${parts[@]}"; exit ;;
    1:--long | "2:--long "?*)
        long=yes
        export ZKPNET_TEST_ROUNDS="${ZKPNET_TEST_ROUNDS:-20}" ZKPNET_LONG=1 NEXTEST_PROFILE=long
        ;;
    *) usage ;;
esac

# wants PART…: whether this run includes any of these parts.
wants() { [ -z "$part" ] || [[ " $* " == *" $part "* ]]; }
wants "${parts[@]}" || usage

# The system tests of each part, as nextest's filters. `services` has all that no other part has.
libraries='package(/^zkpnet-(algebra|ceremony|export|fuzz|witness)$/) | binary(memory) | test(/^(arkworks|builds::libraries|circuits::offline::moving)::/)'
declare -A tests=(
    [checks]='test(/^builds::checks::/)'
    [libraries]="($libraries) - test(with_solc)"
    [solc]='test(with_solc)'
    [scenarios]='test(/^scenarios::/)'
    [variants]='test(/^mutations::/)'
    [kubernetes]='test(/^kubernetes::/)'
    [aarch64]='test(with_aarch64)'
)
tests[services]="all()$(printf ' - (%s)' "${tests[@]}")"

status=0
step() { printf '\n== %s (%d min)\n' "$*" $((SECONDS / 60)); }

# run LIMIT COMMAND…: a failure does not end the run. In the foreground, Ctrl-C reaches the command.
run() {
    step "${*:2}"
    local ended=0
    timeout --foreground --verbose --kill-after 1m "$@" < /dev/null || ended=$?
    case $ended in
        0) ;;
        77) if [ -n "$part" ] && [ "$status" = 0 ]; then status=77; fi ;;
        *) echo "FAILED  ${*:2}"; status=1 ;;
    esac
}

# unless NAME NEED COMMAND…: skips the tests that have NAME in their names, unless COMMAND succeeds.
runnable="all()"
unless() {
    if "${@:3}" > /dev/null 2>&1; then return; fi
    runnable+=" - test($1)"
    echo "skipped: the tests named $1, which need $2"
}

# system_tests FILTER
system_tests() {
    step "system tests: $1"
    cargo nextest run --locked --cargo-quiet --workspace --lib --test '*' --run-ignored only -E "($1) & ($runnable)" || status=1
}

if [ "$part" = solc ] && ! solc --version > /dev/null 2>&1; then
    echo "skipped: the part solc, which needs solc on the PATH"
    exit 77
fi
# This part needs none of the system's parts.
if [ "$part" = peers ]; then
    run 1h tests/peers/run.py
    exit "$status"
fi
scripts/install-tools.sh --check
eval "$(scripts/install-tools.sh --environment)"
target="$(realpath -m "${CARGO_TARGET_DIR:-target}")"
export ZKPNET_EVM="$target/debug/evm"
# For rustc's allocator, jemalloc. With huge pages, large crates compile faster.
export MALLOC_CONF="${MALLOC_CONF-thp:always,metadata_thp:always}"
cargo --version
cargo fetch --locked --quiet

if [ -n "${ZKPNET_RELEASED:-}" ]; then
    released="$(command -v "$ZKPNET_RELEASED")" || { echo "ZKPNET_RELEASED names no program: $ZKPNET_RELEASED" >&2; exit 2; }
    # The tests of each crate run in its own folder.
    ZKPNET_RELEASED="$(realpath "$released")"
elif [ -n "$long" ] && wants services kubernetes; then
    ZKPNET_RELEASED="$(scripts/ci/released.sh)"
fi
if [ -n "$long${ZKPNET_SOLAR:-}" ] && wants libraries; then ZKPNET_SOLAR="$(scripts/contracts.sh --compiler)"; fi
export ZKPNET_RELEASED ZKPNET_SOLAR

# The installation mostly waits for downloads, so it runs beside the build.
if wants "${!tests[@]}" sanitize from-git; then timeout --foreground --verbose 1h scripts/install-tools.sh < /dev/null & else true & fi
installation=$!
if wants default; then run "$([ -n "$long" ] && echo 4h || echo 1h)" cargo test --quiet --no-fail-fast; fi
wait "$installation" || { echo "FAILED  scripts/install-tools.sh, so the system tests cannot run" >&2; exit 1; }

if wants libraries; then run 30m scripts/ci/evm.sh; fi
if [ -n "$long" ] && wants aarch64; then
    ZKPNET_AARCH64="$(scripts/aarch64.sh --program)"
    export ZKPNET_AARCH64
fi

if wants "${!tests[@]}"; then
    unless with_circom "circom on the PATH" command -v circom
    unless with_snarkjs "snarkjs on the PATH" command -v snarkjs
    unless with_solc "solc on the PATH" solc --version
    unless with_targets "Rust's targets for macOS and Windows" scripts/install-tools.sh --target x86_64-pc-windows-msvc
    unless with_release "--long, or a release's program in ZKPNET_RELEASED" test -n "${ZKPNET_RELEASED:-}"
    unless with_solar "--long, or the Solidity compiler in ZKPNET_SOLAR" test -n "${ZKPNET_SOLAR:-}"
    unless with_aarch64 "--long" test -n "$long"
    unless with_kubernetes "--long" test -n "$long"
    unless with_avx2 "a processor with AVX2 and FMA" grep with_avx2 <(scripts/ci/kernels.sh)
    unless with_avx512 "a processor with AVX-512" grep with_avx512 <(scripts/ci/kernels.sh)
    unless with_ifma "a processor with AVX-512 IFMA" grep with_ifma <(scripts/ci/kernels.sh)
    unless with_public_ptau "the paths of published .ptau files in PUBLIC_PTAU" test -n "${PUBLIC_PTAU:-}"
    unless mutations:: "--long" test -n "$long"
    unless the_fuzzer "--long" test -n "$long"
    # It is no test, but a process that tests start.
    runnable+=" - test(=raft::kill::child_process)"
    if [ -z "$part" ]; then system_tests "all()"; else system_tests "${tests[$part]}"; fi
fi

if [ -n "$long" ] && wants variants; then
    ZKPNET_SCENARIO_ARCHIVE=1 system_tests "${tests[scenarios]} - test(/database_|::support::|::history::|_a_bucket$/)"
    # The faults of processes and links. Most other scenarios look for every file on every disk.
    faults='_killed|_cut_off|_frozen|_restarted|leader_lost|power_lost|rolling_restart|member_replaced'
    ZKPNET_SCENARIO_EXTRAS=1 system_tests "test(/^scenarios::\\w*($faults)::/) - test(database_)"
fi
if wants advisories; then run 30m scripts/ci/deny.sh --advisories; fi
if [ -n "$long" ]; then
    if wants peers; then run 1h tests/peers/run.py; fi
    if wants sanitize; then run 4h scripts/sanitize.sh; fi
    if wants aarch64; then run 4h scripts/aarch64.sh --crates; fi
    if wants systems; then run 4h scripts/systems.sh; fi
    if wants from-git; then run 4h scripts/ci/from-git.sh; fi
fi
step "$([ "$status" = 1 ] && echo FAILED || echo "done")"
exit "$status"
