#!/usr/bin/env bash
# Checks the builds for macOS, Windows and musl, from Linux on x86-64. As root on Debian, it installs
# what it lacks. It needs micromamba, and exits with 77 without it.
#
#   scripts/systems.sh            all steps; `scripts/test.sh --long` calls this
#   scripts/systems.sh STEP…      some of: types, macos, windows, musl
#   scripts/systems.sh quick      only lints the small crates that differ most; CI calls this
set -euo pipefail
cd "$(dirname "$0")/.."

lint() { scripts/systems/cargo.sh "$1" clippy --quiet --keep-going "${@:2}" -- -D warnings; }

[ $# -gt 0 ] || set -- types macos windows musl
for step; do
    echo "== $step"
    case $step in
        quick)
            for target in aarch64-apple-darwin x86_64-pc-windows-msvc; do
                lint "$target" --package=zkpnet-{allocator,programs,system} --all-targets
            done
            ;;
        types)
            for target in {aarch64,x86_64}-apple-darwin x86_64-{pc-windows-msvc,unknown-linux-musl}; do
                lint "$target" --workspace --all-targets
                lint "$target" --workspace --test system --test memory
            done
            ;;
        macos | windows | musl)
            scripts/install-tools.sh --systems
            "scripts/systems/$step.sh"
            ;;
        *) echo "usage: $0 [types | macos | windows | musl | quick]…" >&2; exit 2 ;;
    esac
done
