#!/usr/bin/env bash
# Tests the bindings as users get them: unpacked from their archives, outside the checkout.
# `scripts/install-tools.sh --bindings` installs the tools. scripts/test.sh calls this script.
#
#   scripts/ci/bindings.sh           adds them to the development build, and packs that
#   scripts/ci/bindings.sh FOLDER    takes the archives of scripts/libraries.sh from this folder
# shellcheck disable=SC2317 # `check` calls functions by name
set -euo pipefail
[ $# -le 1 ] || { echo "usage: $0 [FOLDER]" >&2; exit 2; }
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
packages=$(realpath "${1:-$temporary/packages}")
cd "$(dirname "$0")/../.."
root=$PWD
unset ZKPNET_ALLOW_TEST_KEY ZKPNET_STRICT_INPUTS

# Optimised, wasmparser tests a field of an enum before its tag. valgrind reports that, and a release
# has no symbols by which to suppress it.
checks_undefined=no
if [ $# = 0 ]; then
    checks_undefined=yes
    # With `-p`, cargo would compile the prover again, with other features.
    cargo build --locked --quiet --workspace
    "$(cargo test --locked --quiet --workspace --lib --no-run --message-format json |
        jq -r 'select(.target.name == "zkpnet_embedded").executable // empty')"
    scripts/wasm.sh || [ $? = 77 ]
    scripts/libraries.sh "${CARGO_TARGET_DIR:-target}/debug" "$packages"
fi
cp -r tests/fixtures/circom/. tests/fixtures/ceremony tests/fixtures/claims/table.jsonl bindings/tests/. docs/{libraries,browser}.md \
    docs/examples/browser rustfmt.toml "$temporary"
cd "$temporary"
for name in c offline; do tar -xf "$packages"/zkpnet-$name-*.tar.gz --strip-components 1; done
wat2wasm traps.wat
export LD_LIBRARY_PATH=$PWD/lib

# The library prints nothing, and a test only if it fails.
silently() {
    local status=0
    timeout --signal KILL 1800 "$@" > printed 2>&1 || status=$?
    cat printed
    [ "$status" = 0 ] && [ ! -s printed ]
}

# in_c NAME LIBRARY [ARGUMENT]
in_c() {
    cc -O1 -Wall -Wextra -Werror -Iinclude "$1.c" -Llib "$2" -l{,bls12381}{fr,fq} -lgmp -lm -ldl -pthread -o "$1" &&
        silently "./$1" "${@:3}"
}

exports_only_the_functions_of_the_headers_and_stays_loaded() {
    grep -ohP '^(int|void) \K\w+' include/*.h | sort > declared
    [ "$(wc -l < declared)" = 23 ] &&
        nm --dynamic --defined-only lib/librapidsnark.so | awk '{ print $3 }' | sort | diff declared - &&
        nm --extern-only --defined-only lib/librapidsnark.a | awk '$3 { print $3 }' | sort | diff declared - &&
        readelf --dynamic lib/librapidsnark.so | grep NODELETE > /dev/null &&
        c++ -Wall -Wextra -Wpedantic -Werror -fsyntax-only -x c++ include/zkpnet.h
}

example_of_the_manual() {
    awk '/^```/ { inside = /^```c$/; next } inside' libraries.md > example.c
    cc -Wall -Wextra -Werror -Iinclude example.c -Llib -lrapidsnark -o example &&
        ./example bn128/age_check/{own.wasm,circuit.zkey} "$(< bn128/age_check/input.json)" > example.json &&
        ./zkpnet-offline groth16 verify bn128/age_check/{verification_key,public}.json example.json
}

# valgrind emulates FMA slowly. scripts/sanitize.sh checks those kernels.
under_valgrind() {
    ZKPNET_PROVER__INSTRUCTIONS=portable silently valgrind --quiet --error-exitcode=1 --leak-check=full --show-leak-kinds=definite \
        --errors-for-leak-kinds=definite --undef-value-errors="$checks_undefined" --fair-sched=yes ./interface
}

in_go() {
    export CGO_CFLAGS=-I$PWD/include CGO_LDFLAGS=-L$PWD/lib GOCACHE=$PWD/go GOPROXY=off
    silently gofmt -d host.go && go vet host.go && go build -o host host.go && silently ./host
}

in_rust() {
    rustfmt --check --edition 2024 host.rs &&
        clippy-driver --edition 2024 -D warnings -C lto=fat -L lib host.rs && silently ./host
}

node_test=(timeout --signal KILL 1800 node --test-reporter spec)

in_node() {
    local archives=("$packages"/zkpnet-prover-*.tgz)
    echo '{}' > package.json
    cp types.mts types.cts
    npm install --offline --silent --no-audit --no-update-notifier --cache npm "snarkjs@file:${archives[0]}" &&
        cc -Wall -Wextra -Werror -shared -fPIC no_threads.c -ldl -o no_threads.so &&
        tsc --noEmit --strict --target es2022 --module node16 types.{m,c}ts &&
        "${node_test[@]}" snarkjs.mjs
}

# This and all later tests in JavaScript need the package that in_node has installed.
table_of_claims() {
    cc -Wall -Wextra -Werror -Iinclude verify.c -Llib -lrapidsnark -o verify && "${node_test[@]}" claims.mjs
}

with_addon() { "${node_test[@]}" "$@"; }

# Unlike an argument, the variable also reaches the processes that the tests start.
without_addon() { NODE_OPTIONS=--no-addons "${node_test[@]}" "$@"; }

# Chromium fails its requests whenever an address changes, as when other tests start a container.
in_browser() {
    local apart=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
    "${apart[@]}" true 2> /dev/null || apart=()
    "${apart[@]}" "${node_test[@]}" browser.mjs "$1"
}

offline_program() {
    ZKPNET_NO_CACHE=1 ./zkpnet-offline groth16 fullprove bn128/age_check/{input.json,own.wasm,circuit.zkey} proof.json public.json &&
        ./zkpnet-offline groth16 verify bn128/age_check/{verification_key,public}.json proof.json
}

each_archive_has_the_notices_of_its_own_crates() {
    local name
    for name in c offline prover; do
        tar -xOf "$packages"/zkpnet-$name-* --wildcards '*/THIRD-PARTY-NOTICES.txt' > "$name.notices" &&
            grep -q '^Copyright Supranational' "$name.notices" && ! grep '^=* openraft ' "$name.notices" || return
    done
    grep -q '^=* napi ' node_modules/snarkjs/THIRD-PARTY-NOTICES.txt && ! grep '^=* napi ' c.notices
}

passed=0 failed=0
check() {
    local began=$SECONDS
    if "$@"; then result=ok passed=$((passed + 1)); else result=FAILED failed=$((failed + 1)); fi
    echo "test $* ... $result, $((SECONDS - began)) s"
}
check exports_only_the_functions_of_the_headers_and_stays_loaded
for library in -l:librapidsnark.a -lrapidsnark; do
    check in_c interface "$library"
    check in_c hosts "$library"
done
check in_c loading -ldl librapidsnark.so
check example_of_the_manual
check under_valgrind
check in_go
check in_rust
check in_node
check table_of_claims
for name in commands contract curves forward tools; do check with_addon "$name.mjs"; done
check with_addon install.mjs "$root"
if [ -d node_modules/snarkjs/dist ]; then
    for name in snarkjs contract forward; do check without_addon "$name.mjs"; done
    check without_addon claims.mjs node
    for browser in chromium ${ZKPNET_LONG:+firefox}; do
        if command -v "$browser" > /dev/null; then
            check in_browser "$browser"
        else
            echo "skipped: the tests in a browser that need $browser on the PATH"
        fi
    done
    [ -n "${ZKPNET_LONG:-}" ] || echo "skipped: the tests with Firefox and webpack, which need --long"
else
    echo "skipped: the tests of the prover in WebAssembly, which scripts/wasm.sh has not built"
fi
check offline_program
check each_archive_has_the_notices_of_its_own_crates
if [ -n "${ZKPNET_LONG:-}" ] && [ "$(uname -m)" = x86_64 ]; then
    # The first x86-64 processor, without ADX, AVX or SSE4.
    check silently qemu-x86_64 -cpu Opteron_G1 ./interface
else
    echo "skipped: the emulated old processor, which needs --long and x86-64"
fi
echo "test result: $passed passed; $failed failed;"
[ "$failed" = 0 ]
