#!/usr/bin/env bash
# Runs every test of zkpnet. Run it as root: it installs missing Debian packages, and the scenarios
# need network namespaces. `.ci/run` calls it.
#
#   ./scripts/test.sh           everything, bounded
#   ./scripts/test.sh --long    also repetitions and what rarely changes: longer simulations, more
#                               rounds of killing and fuzzing, all scenarios once more with an
#                               archive, more of them with a bucket and programs, AddressSanitizer,
#                               the Solidity compiler, an installation from git, aarch64 in an
#                               emulator, and the evidence against little_raft
#
# Some tests need instructions, or a program that no registry has prebuilt. Without that they are
# reported as skipped:
#
#   with_circom     need `circom` on the PATH
#   with_snarkjs    need `snarkjs` on the PATH
#   with_release    need ZKPNET_RELEASED, the path of the last release's `zkpnet`
#   with_solar      need --long, which builds the Solidity compiler, or its path in ZKPNET_SOLAR
#   with_aarch64    need --long, which builds the service for aarch64
#   with_avx2       need a processor with AVX2 and FMA
#   with_ifma       need a processor with AVX-512 IFMA
#
# The build goes to $CARGO_TARGET_DIR if that is set, otherwise to a cache outside of the tree, so
# that a fresh clone can use it: ${XDG_CACHE_HOME:-~/.cache}/zkpnet/target.
set -euo pipefail
cd "$(dirname "$0")/.."

long=""
case "${1:-}" in
    --long)
        long=yes
        export ZKPNET_SIM_CASES="${ZKPNET_SIM_CASES:-5000}" ZKPNET_TEST_ROUNDS="${ZKPNET_TEST_ROUNDS:-20}" ZKPNET_LONG=1
        ;;
    "") ;;
    *) echo "usage: $0 [--long]" >&2; exit 2 ;;
esac

step() { printf '\n== %s (%d min)\n' "$*" $((SECONDS / 60)); }

# A command or the pattern of a path, and the Debian package that has it.
tools='
cc                                  gcc
c++                                 g++
ip                                  iproute2
iptables                            iptables
setpriv                             util-linux
curl                                curl
openssl                             openssl
jq                                  jq
/usr/lib/postgresql/*/bin/initdb    postgresql
promtool                            prometheus
haproxy                             haproxy
nginx                               nginx-light
watch                               procps
strings                             binutils
git                                 git
systemd-analyze                     systemd
python3                             python3
/usr/lib/python3*/ensurepip         python3-venv
tsc                                 node-typescript
npm                                 npm
shellcheck                          shellcheck
docker                              docker.io
docker-compose                      docker-compose
debootstrap                         debootstrap
chromium                            chromium
'
if [ -n "$long" ]; then tools+=$'valgrind valgrind\n'; fi
# A test builds circom's C++ generator.
if command -v circom > /dev/null; then
    tools+=$'make make\n/usr/include/gmpxx.h libgmp-dev\n/usr/include/nlohmann/json.hpp nlohmann-json3-dev'
fi

# Prints the missing tools with their packages.
missing() {
    while read -r tool package; do
        case "$tool" in
            "") ;;
            */*) compgen -G "$tool" > /dev/null || echo "$tool $package" ;;
            *) command -v "$tool" > /dev/null || echo "$tool $package" ;;
        esac
    done <<< "$tools"
}

# The parts of the names of the ignored tests that can run here, and of those that cannot.
possible=()
impossible=()
for program in circom snarkjs; do
    if command -v "$program" > /dev/null; then possible+=("with_$program"); else impossible+=("with_$program"); fi
done
if [ -z "${ZKPNET_RELEASED:-}" ]; then
    impossible+=(with_release)
elif released="$(command -v "$ZKPNET_RELEASED")" && [ -x "$released" ]; then
    # The tests of each crate run in its own folder.
    ZKPNET_RELEASED="$(realpath "$released")"
    possible+=(with_release)
else
    echo "ZKPNET_RELEASED names no program: $ZKPNET_RELEASED" >&2
    exit 2
fi
if [ -n "$long${ZKPNET_SOLAR:-}" ]; then possible+=(with_solar); else impossible+=(with_solar); fi
if [ -n "$long" ]; then possible+=(with_aarch64); else impossible+=(with_aarch64); fi
kernels=" $(./scripts/kernels.sh | xargs) "
for name in with_avx2 with_ifma; do
    if [[ "$kernels" == *" $name "* ]]; then possible+=("$name"); else impossible+=("$name"); fi
done

step "tools"
command -v cargo > /dev/null || { echo "missing: cargo; see https://rustup.rs" >&2; exit 1; }
packages="$(missing | awk '{ print $2 }')"
if [ -n "$packages" ] && [ "$(id -u)" = 0 ] && command -v apt-get > /dev/null; then
    echo "installing" $packages
    apt-get update -qq
    # shellcheck disable=SC2086 # one word for each package
    apt-get install -y -qq $packages > /dev/null
    # Debian starts the servers that it installs. The tests start their own, and need the ports.
    for server in postgresql prometheus haproxy nginx; do
        if [ -d /run/systemd/system ] && [[ "$packages" == *"$server"* ]]; then
            systemctl disable --now --quiet "$server" 2> /dev/null || true
        fi
    done
fi
if [ -n "$(missing)" ]; then echo "missing, with the Debian packages: $(missing)" >&2; exit 1; fi
# tests/clients loads an ES module with `require`, which Node.js can do since 20.19.
if ! node -e 'process.exit(process.features.require_module ? 0 : 1)' 2> /dev/null; then
    node="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/node-22"
    if [ ! -x "$node/bin/node" ]; then
        command -v micromamba > /dev/null || { echo "missing: Node.js 20.19 or newer" >&2; exit 1; }
        micromamba create -y -q -p "$node" -c conda-forge nodejs=22
    fi
    PATH="$node/bin:$PATH"
fi
# The server with the API of S3. Debian has none.
if ! command -v weed > /dev/null; then
    seaweedfs="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/seaweedfs-4.18"
    if [ ! -x "$seaweedfs/bin/weed" ]; then
        command -v micromamba > /dev/null || { echo "missing: SeaweedFS (weed), or micromamba" >&2; exit 1; }
        micromamba create -y -q -p "$seaweedfs" -c conda-forge seaweedfs=4.18
    fi
    PATH="$PATH:$seaweedfs/bin"
fi
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/target}"
mkdir -p "$CARGO_TARGET_DIR"
logs="$CARGO_TARGET_DIR/test-logs"
rm -rf "$logs"
mkdir "$logs"
echo "builds in $CARGO_TARGET_DIR, and logs in $logs"
cargo --version

# If the Docker engine cannot be started, the tests that need it fail and say so.
if ! docker info > /dev/null 2>&1; then
    step "starting the Docker engine"
    setsid dockerd > "$CARGO_TARGET_DIR/dockerd.log" 2>&1 < /dev/null &
    for ((tries = 0; tries < 60; tries++)); do
        if docker info > /dev/null 2>&1; then break; fi
        sleep 0.5
    done
fi
# Makes the images' bases during the build. The tests of the containers wait for this.
nice -n 19 docker/ci/images.sh > "$logs/images" 2>&1 &
images=$!
trap 'kill "$images" 2> /dev/null || true' EXIT

./scripts/check.sh

step "the documentation as a book"
./scripts/book.sh

step "licences, bans, sources and advisories of the dependencies"
./scripts/deny.sh

if [[ " ${possible[*]} " == *" with_solar "* ]]; then
    step "the Solidity compiler"
    ZKPNET_SOLAR="$(./scripts/contracts.sh --compiler)"
    export ZKPNET_SOLAR
fi

if [ -n "$long" ]; then
    step "the service for aarch64"
    ZKPNET_AARCH64="$(./scripts/aarch64.sh --program)"
    export ZKPNET_AARCH64
fi

# tests/clients runs our Python client, and programs of others.
python="$CARGO_TARGET_DIR/python"
if ! cmp --silent tests/clients/requirements.txt "$python/installed"; then
    step "installing the Python packages of tests/clients (once)"
    rm -rf "$python"
    python3 -m venv "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check -r tests/clients/requirements.txt
    cp tests/clients/requirements.txt "$python/installed"
fi
export ZKPNET_PYTHON="$python/bin/python"

step "build"
# The build has the planted defects, all turned off, so that scripts/planted.sh needs no second one.
# It differs from other builds only in the branches that check for a defect.
build=(--workspace --locked --features planted-bugs)
cargo test "${build[@]}" --quiet --lib --test '*' --no-run
./scripts/fuzz.sh 0

# suite NAME COMMAND…: runs a suite and notes in $logs whether it failed.
suite() {
    local name="$1" began=$SECONDS
    shift
    if "$@" > "$logs/$name.log" 2>&1; then
        echo "ok      $name, $((SECONDS - began)) s"
    else
        touch "$logs/failed"
        cat "$logs/$name.log"
        echo "FAILED  $name, $((SECONDS - began)) s"
    fi
}
run() { suite "$1" cargo test "${build[@]}" --no-fail-fast --test "$1"; }

step "tests"
# These only compute, and wait for nothing in real time. With the lowest priority, they get the
# processor time that the other suites leave.
patient=" sim memory wiping tidy scripts "
(
    renice -n 19 "$BASHPID" > /dev/null
    for name in $patient; do run "$name"; done
    suite fuzz ./scripts/fuzz.sh ${long:+120}
) &
computing=$!
# All others contain elections, leases and further timeouts in real time. Two of them side by side
# would take the processor from each other, and some need the same ports. So they run one at a time.
suite units cargo test "${build[@]}" --no-fail-fast --lib
targets() { cargo metadata --format-version 1 --no-deps --locked | jq -r "$1" | sort; }
suite doc cargo test "${build[@]}" --no-fail-fast --doc
suites="$(targets '.packages[].targets[] | select(.kind == ["test"]).name')"
for name in $suites; do
    if [[ "$patient bucket compose scenarios " != *" $name "* ]]; then run "$name"; fi
done
# Its clusters take turns. The further threads start the next tests' S3 servers meanwhile.
RUST_TEST_THREADS=6 run bucket
wait "$computing"
wait "$images" || { cat "$logs/images"; echo "the images were not made: the tests of the containers will fail"; }
run compose
run scenarios
if [ ${#possible[@]} -gt 0 ]; then
    # A test that needs two things runs only if both are there.
    suite optional cargo test "${build[@]}" --no-fail-fast --lib --test '*' -- \
        --ignored "${possible[@]}" "${impossible[@]/#/--skip=}"
fi

archived() {
    suite "$1" env ZKPNET_SCENARIO_ARCHIVE=1 cargo test "${build[@]}" --no-fail-fast --test scenarios -- "${@:2}"
}
# With a bucket, and with programs on the workers.
with_extras() {
    suite scenarios-extras env ZKPNET_SCENARIO_EXTRAS=1 cargo test "${build[@]}" --no-fail-fast --test scenarios -- "$@"
}
if [ -n "$long" ]; then
    # The faults of processes and links. Most other scenarios look for every file on every disk.
    with_extras campaign:: _killed:: _cut_off:: _frozen:: _restarted:: leader_lost:: power_lost:: \
        rolling_restart:: member_replaced:: --skip database_
    archived scenarios-archived --skip database_ --skip history --skip lab
    suite little-raft cargo test --locked --manifest-path evidence/little-raft/Cargo.toml
    suite sanitize ./scripts/sanitize.sh
    suite aarch64 ./scripts/aarch64.sh --crates
    suite from-git ./scripts/from-git.sh
else
    # A new leader, a restart and a repeated key, each with an archive that has most of the tasks.
    # The scenarios `database_*` always have one.
    archived scenarios-archived leader_killed:: all_killed:: key_repeated::
    with_extras campaign::
fi

step "planted defects, each of which a test must find"
suite planted ./scripts/planted.sh ${long:+--control}
grep -E '^(found|MISSED|UNCLEAR) ' "$logs/planted.log" || true

# count WHAT LOG…: the sum over the lines in which each test program counts its tests.
count() { cat "${@:2}" | awk -v what="$1" '/^test result:/ { for (i = 1; i < NF; i++) if ($(i + 1) == what ";") sum += $i } END { print sum + 0 }'; }
step "summary"
declare -A needs=(
    [with_circom]="circom on the PATH"
    [with_snarkjs]="snarkjs on the PATH"
    [with_release]="a program in ZKPNET_RELEASED"
    [with_solar]="--long, or a program in ZKPNET_SOLAR"
    [with_aarch64]="--long, which also runs the crates' tests on aarch64"
    [with_avx2]="a processor with AVX2 and FMA"
    [with_ifma]="a processor with AVX-512 IFMA"
)
for name in "${impossible[@]}"; do echo "the tests $name were skipped: they need ${needs[$name]}"; done
skipped=$(count ignored "$logs"/*.log)
if [ -e "$logs/optional.log" ]; then
    # The logs of their own suites count these tests as ignored.
    skipped=$((skipped - $(count passed "$logs/optional.log") - $(count failed "$logs/optional.log")))
fi
echo "$(count passed "$logs"/*.log) passed, $(count failed "$logs"/*.log) failed, $skipped skipped"
[ ! -e "$logs/failed" ]
