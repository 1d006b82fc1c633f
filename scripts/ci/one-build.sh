#!/usr/bin/env bash
# Fails if a crate's features or profile differ between `cargo run`, `cargo test` and `--workspace`.
# Such a crate is compiled twice, with all that depends on it. tests/support/Cargo.toml can turn a
# feature on for all.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The .rlib of a selected package has no hash in its name. Its .rmeta has.
compiled() { cargo "$@" --locked --quiet --message-format json | jq -r '.filenames[]?' | grep -v '[.]rlib$' | sort -u; }

run="$(compiled build --bin zkpnet)"
tests="$(compiled test --no-run)"
all="$(compiled build --workspace)"
twice="$(comm -23 <(echo "$run") <(comm -12 <(echo "$tests") <(echo "$all")))"
[ -z "$twice" ] || { printf 'compiled twice:\n%s\n' "$twice"; exit 1; }
