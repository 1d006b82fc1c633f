#!/usr/bin/env bash
# Installs the current commit from source, as users do, and does the main job with each result:
#
# - the Rust library from a git URL and from its archive, after `cargo package` has verified it;
# - the libraries for Node.js and C from a checkout;
# - the program with `cargo install --git`, which must ignore failpoints.
#
# These are builds from nothing, so they take many minutes. `--libraries` leaves out the program.
# `scripts/test.sh --long` and `scripts/release.sh --tag` call this script.
set -euo pipefail
cd "$(dirname "$0")/../.."

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

# A repository with only this commit's files, because cargo cannot fetch from a shallow clone.
mkdir "$temporary/repository"
git archive HEAD | tar -x --no-same-owner -C "$temporary/repository"
cp -r tests/fixtures/circom/bn128/age_check scripts/ci/{main-job,no-failpoints}.sh "$temporary/"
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
export CARGO_HOME=$PWD/cargo CARGO_TARGET_DIR=$PWD/target

# with_crate OPTION…: runs the first example of the library's page, after `cargo add` with these options.
with_crate() (
    rm -rf user
    cargo new --quiet --vcs none user
    cd user
    cp -rL ../repository/{Cargo.lock,crates/prover/age} .
    awk '/^```/ && inside { exit } inside; /^```rust/ { inside = 1 }' ../repository/crates/prover/README.md > src/main.rs
    cargo add --quiet zkpnet-prover "$@"
    cargo run --quiet
)
with_crate --git "file://$PWD/repository"
repository/scripts/release/crates.sh packaged
with_crate --path ../packaged/zkpnet-prover

echo '{}' > package.json
npm install --offline --no-audit --no-update-notifier --cache npm snarkjs@file:repository/bindings/node
node -e 'require("snarkjs").groth16.fullProve(require("./age_check/input.json"), "age_check/own.wasm", "age_check/circuit.zkey")
    .then((made) => assert.deepStrictEqual(made.publicSignals, require("./age_check/public.json")))'

repository/bindings/c/install.sh c
cc -Ic/include repository/bindings/tests/interface.c c/lib/librapidsnark.a -lm -ldl -pthread -o interface
(cd repository/tests/fixtures/circom && "$temporary/interface")
[ "${1:-}" != --libraries ] || exit 0

cargo install --git "file://$PWD/repository" zkpnet --locked --quiet --root installed
rm -rf repository cargo target

./main-job.sh "$PWD/installed/bin/zkpnet" age_check
./no-failpoints.sh installed/bin/zkpnet
env -i installed/bin/zkpnet demo
