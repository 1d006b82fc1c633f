#!/usr/bin/env bash
# Checks the licences, bans, sources and advisories of the dependencies (deny.toml).
#
#   scripts/ci/deny.sh [--release]     all four
#   scripts/ci/deny.sh --offline       all but the advisories
#   scripts/ci/deny.sh --advisories    only those
#
# The exit status is 77 if the advisory database cannot be fetched.
set -euo pipefail
cd "$(dirname "$0")/../.."
case "$*" in
    "" | --release | --offline | --advisories) ;;
    *) echo "usage: $0 [--release | --offline | --advisories]" >&2; exit 2 ;;
esac

tools="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/cargo-deny-0.19.0"
PATH="$PATH:$tools/bin"
if ! cargo deny --version > /dev/null 2>&1; then
    echo "installing cargo-deny (once)"
    if command -v micromamba > /dev/null; then
        micromamba create -y -q -p "$tools" -c conda-forge cargo-deny=0.19.0
    else
        # Without the variable, cargo builds in a temporary folder.
        env -u CARGO_TARGET_DIR cargo install --locked --quiet cargo-deny@0.19.0 --root "$tools"
    fi
fi

check() {
    cargo deny --log-level error check "$@" &&
        cargo deny --log-level error --manifest-path tests/evm/Cargo.toml check --config deny.toml "$@"
}

[ "$*" = --advisories ] || check licenses bans sources
if [ "$*" = --offline ] || check advisories; then exit; fi
# The advisory database lives in a git repository that not every machine can reach.
if cargo deny fetch > /dev/null 2>&1; then exit 1; fi
echo "skipped: the advisories, whose database cannot be fetched from here"
exit 77
