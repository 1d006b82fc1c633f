#!/usr/bin/env bash
# Prepares one of GitHub's Ubuntu runners, and runs a command there as root. The workflows call it.
#
#   scripts/on-github.sh COMMAND…
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || { echo "usage: $0 COMMAND…" >&2; exit 2; }
if [ "${RUNNER_ENVIRONMENT:-}" != github-hosted ]; then
    echo "this script changes the whole machine, so it runs only on GitHub's own runners" >&2
    exit 2
fi

# The builds and images need the space of these toolkits.
sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup

# The oldest Rust that we support. A newer clippy would bring new warnings.
rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt

sudo apt-get update -qq
sudo apt-get install -y -qq debian-archive-keyring debootstrap patchelf python3-venv valgrind > /dev/null

tools=$RUNNER_TEMP/tools
mkdir -p "$tools/bin"
if ! command -v micromamba > /dev/null; then
    "$CONDA/bin/conda" create --yes --quiet --prefix "$tools/conda" --override-channels --channel conda-forge micromamba
    ln -s "$tools/conda/bin/micromamba" "$tools/bin/"
fi
# Ubuntu's package docker-compose is too old for the runner's engine.
printf '#!/bin/sh\nexec docker compose "$@"\n' > "$tools/bin/docker-compose"
chmod +x "$tools/bin/docker-compose"

exec sudo --set-home env PATH="$tools/bin:$PATH" RUSTUP_HOME="${RUSTUP_HOME:-$HOME/.rustup}" \
    CARGO_HOME="${CARGO_HOME:-$HOME/.cargo}" RUSTUP_TOOLCHAIN="$rust" DEBIAN_FRONTEND=noninteractive "$@"
