#!/usr/bin/env bash
# Installs the current commit with `cargo install --git`, and does the main job
# with that program, which must ignore planted defects. It is a release build from nothing, so it
# takes minutes.
# `scripts/test.sh --long` and `scripts/release.sh --tag` call this script.
set -euo pipefail
cd "$(dirname "$0")/.."

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

# A repository with only this commit's files, because cargo cannot fetch from a shallow clone.
mkdir "$temporary/repository"
git archive HEAD | tar -x --no-same-owner -C "$temporary/repository"
cp -r tests/fixtures/circom/bn128/age_check scripts/{main-job,unplanted}.sh "$temporary/"
cd "$temporary"
git -C repository init --quiet
git -C repository add --all --force
git -C repository -c user.name=test -c user.email=test -c commit.gpgsign=false commit --quiet --message test

# Its own home holds cargo's checkout, so that this is gone before the program runs. It shares the
# downloaded crates and the settings.
home=${CARGO_HOME:-$HOME/.cargo}
mkdir cargo
for name in registry config.toml; do
    if [ -e "$home/$name" ]; then ln -s "$home/$name" cargo/; fi
done
CARGO_HOME=$PWD/cargo CARGO_TARGET_DIR=$PWD/target \
    cargo install --git "file://$PWD/repository" zkpnet --locked --quiet --root installed
rm -rf repository cargo target

./main-job.sh "$PWD/installed/bin/zkpnet" age_check
./unplanted.sh installed/bin/zkpnet
env -i installed/bin/zkpnet demo
