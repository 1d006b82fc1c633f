#!/usr/bin/env bash
# Prints the names of the tests that are ignored only because they are slow. Where the system tier
# cannot run, as on other systems and processors, `cargo test -- --ignored NAME…` runs them.
set -euo pipefail
cd "$(dirname "$0")/../.."

grep -rh -A1 --include='*.rs' -F '#[ignore = "is slow"]' crates src tests | sed -n 's/.*fn \([a-z0-9_]*\)(.*/\1/p'
