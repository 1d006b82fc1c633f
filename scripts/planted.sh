#!/usr/bin/env bash
# Shows that the tests can fail. Enables one planted defect (src/failpoints) at a time. The test for
# this defect must then fail, and for the expected reason. The last line counts the defects in the
# format of a test runner.
#
#   ./scripts/planted.sh [--control] [NAME ...]    every defect, or these
#
# With --control, the same tests must first pass without a defect. scripts/test.sh uses it only with
# --long, because it has run all tests before, in the same build.
set -euo pipefail
cd "$(dirname "$0")/.."
control=""
if [ "${1:-}" = --control ]; then control=yes; shift; fi

# defect | test target | test | message of the test that finds it (extended regular expression)
table='
acknowledge-before-disk        | system  | scenarios::all_killed::      | was acknowledged and came to this|failed for a missing file|problem:unknown_circuit|has a copy, or an older state, of node
no-attempt-fence               | default | every_history_               | right: .Err.StaleAttempt
double-lease                   | default | every_history_               | right: .Err.TaskNotPending
stale-read                     | system  | scenarios::leader_cut_off::  | not linearizable
lost-result                    | system  | scenarios::result_kept::     | waited in vain for .*the task to end|\"attempts\":2
forgotten-key                  | system  | scenarios::key_repeated::    | is another task
unchecked-proof                | default | came_out_false               | a false proof got through
acknowledge-before-replication | system  | scenarios::copies_hindered:: | acknowledged while the followers. disks were full
'

# Failed scenarios keep files for debugging. These are deleted with this folder.
TMPDIR="$(mktemp -d)"
export TMPDIR
trap 'rm -rf "$TMPDIR"' EXIT
log="$TMPDIR/log"

# Indents the log, so that its lines are not counted as results of this run.
show() { tail -40 "$log" | sed 's/^/    /'; }
run() { "$(program "$1")" "$2" --include-ignored --nocapture > "$log" 2>&1 < /dev/null; }

# Build first: a failed build must not count as a found defect. The programs then run without cargo,
# which would wait for any other build in this folder.
built="$(cargo test --locked --quiet --test default --test system --no-run --message-format json-render-diagnostics)"
program() { jq -r --arg name "$1" 'select(.target.name == $name).executable // empty' <<< "$built"; }
CARGO_BIN_EXE_zkpnet="$(program zkpnet)"
export CARGO_BIN_EXE_zkpnet

found=0
missed=0
checked=" "
while IFS='|' read -r defect target test reason; do
    read -r defect <<< "$defect"; read -r target <<< "$target"; read -r test <<< "$test"; read -r reason <<< "$reason"
    [ -n "$defect" ] || continue
    if [ $# -gt 0 ] && [[ " $* " != *" $defect "* ]]; then continue; fi
    began=$SECONDS
    if [ -n "$control" ] && [[ "$checked" != *" $target/$test "* ]]; then
        if ! run "$target" "$test"; then
            show
            echo "UNCLEAR $defect: $target $test fails without a defect"
            missed=$((missed + 1))
            continue
        fi
        checked+="$target/$test "
    fi
    if PLANTED_BUG="$defect" run "$target" "$test"; then
        echo "MISSED  $defect: $target $test passed"
        missed=$((missed + 1))
    elif grep -qE "$reason" "$log"; then
        echo "found   $defect: $target $test ($(grep -oEm1 "$reason" "$log")), $((SECONDS - began)) s"
        found=$((found + 1))
    else
        show
        echo "UNCLEAR $defect: $target $test failed for another reason"
        missed=$((missed + 1))
    fi
done <<< "$table"
[ "$missed" = 0 ] && verdict=ok || verdict=FAILED
echo "test result: $verdict. $found passed; $missed failed; 0 ignored; planted defects"
[ "$missed" = 0 ]
