#!/usr/bin/env bash
# Builds zkpnet for aarch64 on an x86-64 machine, and tests it under qemu-user. As root on Debian, it
# installs what it lacks. `scripts/test.sh --long` calls this script.
#
#   scripts/aarch64.sh                       all tests
#   scripts/aarch64.sh --crates [FILTER…]    only the tests of the prover and the crates around it
#   scripts/aarch64.sh --program             only prints the path of a script that runs the service
#
# The emulator shows wrong results. It shows neither speed nor the effects of weak memory ordering.
set -euo pipefail
cd "$(dirname "$0")/.."
case "${1:-}/$#" in
    /0 | --program/1 | --crates/*) ;;
    *) echo "usage: $0 [--crates [FILTER…] | --program]" >&2; exit 2 ;;
esac
target=aarch64-unknown-linux-gnu
folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/aarch64")
libraries=/usr/aarch64-linux-gnu
# A common server core. qemu's default one emulates pointer authentication, which makes blst several
# times slower.
emulator="qemu-aarch64 -cpu neoverse-n1 -L $libraries"

fail() { echo "aarch64: $*" >&2; exit 1; }

install_packages() {
    local packages=()
    command -v qemu-aarch64 > /dev/null || packages+=(qemu-user)
    command -v aarch64-linux-gnu-gcc > /dev/null || packages+=(gcc-aarch64-linux-gnu)
    [ -e "$libraries/include/stdio.h" ] || packages+=(libc6-dev-arm64-cross)
    [ ${#packages[@]} -gt 0 ] || return 0
    if [ "$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then
        fail "missing: the Debian packages ${packages[*]}"
    fi
    apt-get update -qq
    # qemu-user recommends a package that registers it for every aarch64 program on the machine.
    apt-get install -y -qq --no-install-recommends "${packages[@]}" > /dev/null
}

# cross COMMAND [ARGUMENT…]: runs cargo for aarch64.
cross() (
    options=(--locked --target "$target" --target-dir "$folder" --config scripts/ci/aarch64.toml)
    # Makes the stable tools accept what is not stable, here and in ci/aarch64.toml.
    export RUSTC_BOOTSTRAP=1
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=$emulator
    cargo "$1" "${options[@]}" "${@:2}"
)

# Builds the service, and the script $folder/zkpnet that runs it.
build_service() {
    # With a test among the targets, the dependencies get the same features as in `test_crates`.
    cross build --workspace --bin zkpnet --test files
    printf '#!/usr/bin/env bash\nexec %s %q "$@"\n' "$emulator" "$folder/$target/debug/zkpnet" > "$folder/zkpnet"
    chmod +x "$folder/zkpnet"
}

test_crates() {
    # The first starts its own program, which the kernel cannot run. The second searches the memory
    # of its process, which is that of the emulator.
    local unfit=(a_failure_of_the_machine_is_not_blamed_on_the_file no_input_stays_in_memory)
    echo "skipped in the emulator: ${unfit[*]}"
    local packages=(--package=zkpnet-{algebra,groth16-core,ceremony,bellman,groth16,witness,circom,ledger,test-ledger}) slow
    export PROPTEST_CASES=${PROPTEST_CASES:-16}
    cross test --no-fail-fast --tests "${packages[@]}" -- "${unfit[@]/#/--skip=}" "$@"
    mapfile -t slow < <(scripts/ci/slow-tests.sh | grep -F "$(printf '%s\n' "$@")")
    [ ${#slow[@]} = 0 ] || cross test --no-fail-fast --tests "${packages[@]}" -- --ignored "${slow[@]}"
}

install_packages >&2
scripts/install-tools.sh --target "$target" || fail "missing: Rust's target $target"
case ${1:-} in
    --crates) test_crates "${@:2}" ;;
    --program)
        build_service >&2
        echo "$folder/zkpnet"
        ;;
    *)
        build_service
        test_crates
        # The tests themselves and the client run natively, in the usual build.
        ZKPNET_AARCH64=$folder/zkpnet cargo test --locked --test system -- --ignored with_aarch64
        ;;
esac
