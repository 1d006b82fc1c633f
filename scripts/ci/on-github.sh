#!/usr/bin/env bash
# Prepares one of GitHub's runners, and runs a command there, on Ubuntu as root. The workflows call it.
#
#   scripts/ci/on-github.sh COMMAND…
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || { echo "usage: $0 COMMAND…" >&2; exit 2; }
if [ "${RUNNER_ENVIRONMENT:-}" != github-hosted ]; then
    echo "this script changes the whole machine, so it runs only on GitHub's own runners" >&2
    exit 2
fi

# The oldest Rust that we support. A newer clippy would bring new warnings.
rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
rustup toolchain install "$rust" --no-self-update --profile minimal --component clippy,rustfmt

if [ "$RUNNER_OS" != Linux ]; then
    # This holds for the job's later steps, too.
    rustup default "$rust"
    npm install --global --loglevel error wabt@1.0.37
    exec "$@"
fi

# The builds and images need the space of these toolkits.
sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup /usr/share/swift /opt/hostedtoolcache/CodeQL

# The Kubernetes node of the tests filters the traffic on its bridge.
sudo modprobe br_netfilter

sudo apt-get update -qq
sudo apt-get install -y -qq debian-archive-keyring debootstrap patchelf python3-venv valgrind > /dev/null

tools=$RUNNER_TEMP/tools
mkdir -p "$tools/bin"

# download NAME URL SHA256: installs a program of its makers' own release.
download() {
    curl --fail --silent --show-error --location --retry 3 --max-time 300 --output "$tools/bin/$1" "$2"
    sha256sum --check <<< "$3  $tools/bin/$1"
    chmod +x "$tools/bin/$1"
}
# The runners for ARM have no conda that could install it.
micromamba=https://github.com/mamba-org/micromamba-releases/releases/download/2.9.0-0/micromamba-linux
if [ "$RUNNER_ARCH" = ARM64 ]; then
    download micromamba "$micromamba-aarch64" 9f93b974adcb4d166996af969b6cd371287d1a3e52733704727884d9b74cb7a7
else
    download micromamba "$micromamba-64" 366cd9cd8be14df1ab8ed50352a82111082a36686b2d389fdb79a92c3fafb3e3
fi
# Ubuntu's package docker-compose is too old for the runner's engine.
printf '#!/bin/sh\nexec docker compose "$@"\n' > "$tools/bin/docker-compose"
chmod +x "$tools/bin/docker-compose"
# Debian's version. The runner has the newest, whose defaults and built-in types differ.
npm install --global --loglevel error --prefix "$tools" typescript@4.8.4

if [ "${*: -1}" = solc ]; then
    download solc https://binaries.soliditylang.org/linux-amd64/solc-linux-amd64-v0.8.30+commit.73712a01 \
        f3e987dc6ecebd4bd350c48edcbc320b46cf9e3109bd3fc3d88f1acaf4c428f7
fi
# Without it, the tests named with_circom would be skipped.
if [ "$1" = scripts/test.sh ]; then
    [ -x target/peers/bin/circom ] || tests/peers/install.sh
    ln -s "$PWD/target/peers/bin/circom" "$tools/bin/circom"
fi

# The steps that prune and save the caches do not run as root.
cargo_home=${CARGO_HOME:-$HOME/.cargo}
trap 'sudo chown -R "$(id -u):$(id -g)" . "$cargo_home" || true' EXIT
# sudo drops the other variables. scripts/npm.sh needs the repository.
sudo --set-home env PATH="$tools/bin:$PATH" RUSTUP_HOME="${RUSTUP_HOME:-$HOME/.rustup}" \
    CARGO_HOME="$cargo_home" RUSTUP_TOOLCHAIN="$rust" DEBIAN_FRONTEND=noninteractive \
    GITHUB_REPOSITORY="$GITHUB_REPOSITORY" "$@"
