#!/usr/bin/env bash
# Runs `cargo test`, the linters, and the system tests: those that `cargo test` reports as ignored,
# because they need real parts. Run it as root. `.ci/run` calls it.
#
#   scripts/test.sh                  every kind of test, once
#   scripts/test.sh --long           also repetitions, variations and what rarely changes
#   scripts/test.sh --long PART      one part of that; the exit status is 77 if it cannot run here
#   scripts/test.sh --long --list    names the parts
#
# CONTRIBUTING.md describes the tiers. The logs are in the folder `test-logs` of cargo's build.
# shellcheck disable=SC2317 # `suite` calls functions by name
set -euo pipefail
cd "$(dirname "$0")/.."

parts=(default checks advisories libraries solc services scenarios variants kubernetes sanitize aarch64 systems from-git)
usage() { echo "usage: $0 [--long [--list | PART]], where PART is one of: ${parts[*]}" >&2; exit 2; }
long="" part="${2:-}"
case "$#:$*" in
    0:) ;;
    "2:--long --list") printf '%s\n' "${parts[@]}"; exit ;;
    1:--long | "2:--long "?*)
        long=yes
        export ZKPNET_TEST_ROUNDS="${ZKPNET_TEST_ROUNDS:-20}" ZKPNET_LONG=1
        ;;
    *) usage ;;
esac

# wants PART…: whether this run includes any of these parts.
wants() {
    local name
    for name; do if [ "${part:-$name}" = "$name" ]; then return 0; fi; done
    return 1
}
wants "${parts[@]}" || usage

# part_of PROGRAM [TEST]: the part that runs an ignored test.
part_of() {
    case "$1 ${2:-}" in
        *with_aarch64*) echo aarch64 ;;
        *with_solc*) echo solc ;;
        "zkpnet_algebra "* | "zkpnet_ceremony "* | "zkpnet_export "* | "zkpnet_witness "* | "memory "* | "arkworks "*) echo libraries ;;
        "scenarios "* | "kubernetes "*) echo "$1" ;;
        *) echo services ;;
    esac
}

has_solc() { solc --version > /dev/null 2>&1; }
if [ "$part" = solc ] && ! has_solc; then echo "skipped: the part solc, which needs solc on the PATH"; exit 77; fi
scripts/parts.sh --check
eval "$(scripts/parts.sh --environment)"

if [ -n "${ZKPNET_RELEASED:-}" ]; then
    released="$(command -v "$ZKPNET_RELEASED")" || { echo "ZKPNET_RELEASED names no program: $ZKPNET_RELEASED" >&2; exit 2; }
    # The tests of each crate run in its own folder.
    ZKPNET_RELEASED="$(realpath "$released")"
fi

# unless NAME NEED COMMAND…: skips the tests that have NAME in their names, unless COMMAND succeeds.
skips=()
unless() {
    if "${@:3}" > /dev/null; then return; fi
    skips+=("--skip=$1")
    echo "skipped: the tests named $1, which need $2"
}
unless with_circom "circom on the PATH" command -v circom
unless with_snarkjs "snarkjs on the PATH" command -v snarkjs
unless with_release "--long, or a release's program in ZKPNET_RELEASED" test -n "$long${ZKPNET_RELEASED:-}"
unless with_solar "--long, or the Solidity compiler in ZKPNET_SOLAR" test -n "$long${ZKPNET_SOLAR:-}"
unless with_solc "solc on the PATH" has_solc
unless with_aarch64 "--long" test -n "$long"
unless with_kubernetes "--long" test -n "$long"
unless with_avx2 "a processor with AVX2 and FMA" grep with_avx2 <(scripts/ci/kernels.sh)
unless with_avx512 "a processor with AVX-512" grep with_avx512 <(scripts/ci/kernels.sh)
unless with_ifma "a processor with AVX-512 IFMA" grep with_ifma <(scripts/ci/kernels.sh)
unless with_public_ptau "the paths of published .ptau files in PUBLIC_PTAU" test -n "${PUBLIC_PTAU:-}"
unless writes_the_fixture "a new format, and are started by hand" false
variations="$(grep -v '^#' scripts/variations.txt)"
while read -r name _; do unless "$name" "--long" test -n "$long"; done <<< "$variations"

target="$(realpath -m "${CARGO_TARGET_DIR:-target}")"
logs="$target/test-logs${part:+/$part}"
rm -rf "$logs"
mkdir -p "$logs"
export ZKPNET_EVM="$target/debug/evm"
# For rustc's allocator, jemalloc. With huge pages, large crates compile faster.
export MALLOC_CONF="${MALLOC_CONF-thp:always,metadata_thp:always}"

step() { printf '\n== %s (%d min)\n' "$*" $((SECONDS / 60)); }

# suite NAME COMMAND…: runs a command, and shows its output only if it fails.
suite() {
    local name="$1" began=$SECONDS
    shift
    if "$@" > "$logs/$name.log" 2>&1 < /dev/null; then
        echo "ok      $name, $((SECONDS - began)) s"
    elif [ $? = 77 ] && tail -n 1 "$logs/$name.log" | grep '^skipped: '; then
        touch "$logs/$name.skipped"
    else
        touch "$logs/$name.failed"
        cat "$logs/$name.log"
        echo "FAILED  $name, $((SECONDS - began)) s"
    fi
}

# Prints the name, the folder and the path of each test program, unless this run needs none.
programs() {
    case "$part" in default | checks | advisories | sanitize | systems | from-git) return 0 ;; esac
    cargo test --locked --quiet --no-run --message-format json |
        jq -r 'select(.profile.test and .executable) |
            [.target.name, (.manifest_path | rtrimstr("/Cargo.toml")), .executable] | @tsv'
}

programs_of() {
    local name
    sort "$logs/programs" | while read -r name _; do
        if [ "$(part_of "$name")" = "$1" ]; then echo "$name"; fi
    done
}

# ignored PROGRAM THREADS [ARGUMENT…]: runs a program's ignored tests. cargo would wait for clippy,
# which locks the build folder.
ignored() (
    IFS=$'\t' read -r _ folder program < <(awk -F '\t' -v name="$1" '$1 == name' "$logs/programs")
    cd "$folder" &&
        CARGO_BIN_EXE_zkpnet="$target/debug/zkpnet" "$program" --ignored --test-threads "$2" "${skips[@]}" "${@:3}"
)

# Only this program's own code goes through clippy, so its libraries are compiled once.
build_evm() {
    cargo fmt --check --manifest-path tests/evm/Cargo.toml &&
        RUSTC_WORKSPACE_WRAPPER=clippy-driver \
            cargo build --locked --quiet --manifest-path tests/evm/Cargo.toml --target-dir "$target"
}

service_on_aarch64() {
    local program
    program="$(scripts/aarch64.sh --program)" && ZKPNET_AARCH64="$program" ignored compose 3 with_aarch64
}

# The .rlib of a selected package has no hash in its name. Its .rmeta has.
compiled() { cargo "$@" --locked --quiet --message-format json | jq -r '.filenames[]?' | grep -v '[.]rlib$' | sort -u; }

# A crate whose features or profile differ between `cargo run`, `cargo test` and `--workspace` is
# compiled twice, with all that depends on it. tests/support/Cargo.toml can turn a feature on for all.
one_build() {
    local run tests all
    run="$(compiled build --bin zkpnet)" && tests="$(compiled test --no-run)" && all="$(compiled build --workspace)" &&
        ! comm -23 <(echo "$run") <(comm -12 <(echo "$tests") <(echo "$all")) | sed 's/^/compiled twice: /' | grep .
}

# niced LEVEL COMMAND…: runs a command with a lower priority.
niced() (
    [ "$(nice)" -ge "$1" ] || renice -n "$1" "$BASHPID" > /dev/null
    "${@:2}"
)

after_cargo_test() { until [ -e "$logs/default.ended" ]; do sleep 1; done; }

libraries_lane() {
    if wants solc && has_solc; then suite system-solc ignored zkpnet_export 1 with_solc; fi
    wants libraries || return 0
    suite evm build_evm
    suite fuzz scripts/fuzz.sh ${long:+120}
    after_cargo_test
    for name in $(programs_of libraries); do suite "system-$name" ignored "$name" 1 --skip with_solc; done
}

# With the lowest priority, these get the CPU time that the tests leave.
computing_lane() {
    if wants checks; then
        niced 19 suite one-build one_build
        niced 19 suite check scripts/check.sh
        niced 19 suite rustdoc scripts/ci/rustdoc.sh
    fi
    # Most of the rest uses one core. In a single lane, it would leave the other idle at the end.
    niced 19 libraries_lane &
    local libraries=$!
    if wants libraries; then
        niced 19 suite wasm scripts/wasm.sh --clippy
        after_cargo_test
        # The package has time limits for workers and downloads, so its tests must not starve.
        niced 5 suite bindings scripts/ci/bindings.sh
        grep -h '^skipped' "$logs/bindings.log" || true
    fi
    if wants checks; then
        niced 19 suite systems-quick scripts/systems.sh quick
        niced 19 suite book scripts/book.sh
        niced 19 suite deny scripts/ci/deny.sh --offline
    fi
    if wants advisories; then niced 19 suite advisories scripts/ci/deny.sh --advisories; fi
    wait "$libraries"
}

scenarios_lane() {
    if wants scenarios; then suite system-scenarios ignored scenarios 2; fi
    wants variants || return 0
    if [ -n "$long" ]; then
        ZKPNET_SCENARIO_ARCHIVE=1 suite again-archived ignored scenarios 2 --skip database_ --skip lab
        # The faults of processes and links. Most other scenarios look for every file on every disk.
        ZKPNET_SCENARIO_EXTRAS=1 suite again-extras ignored scenarios 2 campaign:: _killed:: _cut_off:: _frozen:: \
            _restarted:: leader_lost:: power_lost:: rolling_restart:: member_replaced:: --skip database_
    else
        # With a bucket, and with programs on the workers. The scenarios `database_*` have an archive.
        ZKPNET_SCENARIO_EXTRAS=1 suite again-extras ignored scenarios 1 campaign::
    fi
    suite planted scripts/planted.sh ${long:+--control}
    grep -E '^(found|MISSED|UNCLEAR) ' "$logs/planted.log" || true
}

services_lane() {
    for name in $(programs_of services); do
        if [ "$name" = durability ] || [[ "$(ignored "$name" 1 --list)" != *': test'* ]]; then continue; fi
        # An S3 server waits for 15 seconds after its start.
        suite "system-$name" ignored "$name" "$([ "$name" = bucket ] && echo 8 || echo 3)" --skip with_aarch64
    done
}

light_lane() {
    # Its tests mostly wait.
    suite system-durability ignored durability 2
    # Without --long, these tests start no Kubernetes.
    if [ -z "$long" ]; then suite system-kubernetes ignored kubernetes 1; fi
}

# Waits for the build of `cargo test`, and then uses what its tests leave of the processor.
beside_cargo_test() {
    case "$part" in default | advisories | systems) ;; *) suite parts scripts/parts.sh ;; esac
    if [ ! -e "$logs/parts.failed" ] && programs > "$logs/programs.part"; then
        mv "$logs/programs.part" "$logs/programs"
    fi
    touch "$logs/parts.ended"
    if [ -e "$logs/programs" ]; then computing_lane; fi
}

# CI ends a run after 90 minutes, and shows only what has been printed by then.
report_overdue() {
    sleep 85m > /dev/null 2>&1
    step "overdue; these tests and processes are slow or hang"
    grep -H 'has been running for' "$logs"/*.log | tail -n 40 || true
    ps --deselect --ppid 2 --forest -o pid,stat,etime,wchan,args | cut -c 1-200
}

# Each job gets a process group, so that an interrupted run can end all that it has started.
trap 'for job in $(jobs -p); do kill -- "-$job" 2> /dev/null || true; done' EXIT
started=()
start() {
    set -m
    "$@" < /dev/null &
    started+=($!)
    set +m
}

if [ -z "$long" ]; then
    start report_overdue
    # Nothing waits for it.
    started=()
fi
if [ -n "$long" ] && [ -z "${ZKPNET_RELEASED:-}" ] && wants services kubernetes; then
    step "the last release"
    ZKPNET_RELEASED="$(scripts/ci/released.sh)"
    export ZKPNET_RELEASED
fi

step "${part:-cargo test; the real parts are installed meanwhile}"
cargo --version
cargo fetch --locked --quiet
if [ -n "$long${ZKPNET_SOLAR:-}" ] && wants libraries; then
    ZKPNET_SOLAR="$(scripts/contracts.sh --compiler)"
    export ZKPNET_SOLAR
fi
start beside_cargo_test
if wants default; then suite default cargo test --no-fail-fast; fi
touch "$logs/default.ended"
until [ -e "$logs/parts.ended" ]; do sleep 1; done
[ -e "$logs/programs" ] || { echo "the system tests cannot run" >&2; exit 1; }

step "system tests"
start scenarios_lane
if wants services; then
    start services_lane
    start light_lane
fi
for job in "${started[@]}"; do wait "$job" || touch "$logs/lane.failed"; done

if [ -n "$long" ]; then
    # A real Kubernetes needs the whole machine.
    if wants kubernetes; then suite system-kubernetes ignored kubernetes 1; fi
    step "other builds"
    if wants checks; then suite little-raft cargo test --locked --manifest-path evidence/little-raft/Cargo.toml; fi
    if wants sanitize; then suite sanitize scripts/sanitize.sh; fi
    if wants aarch64; then
        suite system-aarch64 service_on_aarch64
        suite aarch64 scripts/aarch64.sh --crates
    fi
    if wants systems; then suite systems scripts/systems.sh; fi
    if wants from-git; then suite from-git scripts/ci/from-git.sh; fi
fi

# count WHAT PATTERN: the sum over the lines in which each test program counts its tests, in these logs.
count() {
    find "$logs" -name "$2.log" -exec cat {} + |
        awk -v what="$1" '/^test result:/ { for (i = 1; i < NF; i++) if ($(i + 1) == what ";") sum += $i } END { print sum + 0 }'
}
step "summary"
system=$(($(count passed 'system-*') + $(count failed 'system-*')))
echo "cargo test ran $(count passed default) tests, and this script $system of those that it ignores"
# A program that could not even list its tests, or that no lane has, must not count as skipped.
wanted=0
while read -r name _; do
    listed="$(ignored "$name" 1 --list)"
    while read -r test; do
        if [[ "$test" == *': test' ]] && wants "$(part_of "$name" "$test")"; then wanted=$((wanted + 1)); fi
    done <<< "$listed"
done < "$logs/programs"
[ "$system" = "$wanted" ] || { echo "FAILED  $wanted ignored tests can run here"; touch "$logs/count.failed"; }
totals="$(count passed '*') passed, $(count failed '*') failed"
if [ -z "$part" ]; then
    while read -r name kept; do
        grep -qP "test $kept\S* [.]{3} (?!ignored)" "$logs"/*.log ||
            { echo "FAILED  no test $kept has run, which stands in for $name"; touch "$logs/count.failed"; }
    done <<< "$variations"
    totals+=", $(($(count ignored default) - system)) skipped"
fi
find "$logs" -name '*.skipped' -printf 'skipped: %f\n' | sed 's/[.]skipped$//'
echo "$totals"
if compgen -G "$logs/*.failed" > /dev/null; then exit 1; fi
if [ -n "$part" ] && compgen -G "$logs/*.skipped" > /dev/null; then exit 77; fi
