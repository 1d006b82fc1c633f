#!/usr/bin/env bash
# Builds a static zkpnet-offline and both libraries for musl, packs them, and tests the archives.
# `scripts/install-tools.sh --systems` installs the tools.
#
#   scripts/systems/musl.sh           uses the profile `release`
#   scripts/systems/musl.sh FOLDER    uses the profile of a release's files, and leaves the archives there
set -euo pipefail
[[ $# -le 1 && "${1:-}" != -* ]] || { echo "usage: $0 [FOLDER]" >&2; exit 2; }
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
packages=$(realpath -m "${1:-$temporary/packages}")
cd "$(dirname "$0")/../.."
unset ZKPNET_ALLOW_TEST_KEY
target=x86_64-unknown-linux-musl profile=release
[ $# = 0 ] || profile=dist
build=${CARGO_TARGET_DIR:-target}/systems/$target/$profile

scripts/systems/cargo.sh "$target" build --profile "$profile" --package=zkpnet-{offline,c,node}
# Zig links its own copies of musl, an unwinder and the compiler's runtime.
zig=$(printf '%s\n' "${XDG_CACHE_HOME:-$HOME/.cache}"/zkpnet/zig-*/lib/python*/site-packages/ziglang | tail -n 1)
for file in lib/libc/musl/COPYRIGHT lib/libunwind/LICENSE.TXT LICENSE; do
    printf '\n======== The C runtime: zig/%s\n\n' "$file"
    cat "$zig/$file"
done > "$build/runtime-notices.txt"
scripts/libraries.sh "$build" "$packages" "$target"

cp -r tests/fixtures/circom/. bindings/tests/. "$temporary"
cd "$temporary"
for archive in "$packages"/*-musl-x64.*; do tar -xf "$archive" --strip-components 1; done
wat2wasm traps.wat

readelf --program-headers --dynamic zkpnet-offline > headers
if grep -E 'INTERP|NEEDED' headers; then echo "musl: zkpnet-offline is not static" >&2; exit 1; fi
run() { ZKPNET_NO_CACHE=1 LD_LIBRARY_PATH=lib timeout --signal KILL 600 "$@"; echo "ok      musl: $*"; }
run ./zkpnet-offline groth16 fullprove bn128/age_check/{input.json,own.wasm,circuit.zkey} proof.json public.json
run ./zkpnet-offline groth16 verify bn128/age_check/{verification_key,public}.json proof.json

compile() { musl-gcc -O1 -Wall -Wextra -Werror -Iinclude "$1.c" "${@:2}" -o "$1"; }
for name in interface hosts; do
    compile "$name" -Llib -lrapidsnark
    run "./$name"
done
compile loading
run ./loading librapidsnark.so
# The unwinder of Debian's gcc needs glibc.
"$zig/zig" cc -target x86_64-linux-musl -O1 -Iinclude interface.c lib/librapidsnark.a -lunwind -o static-interface
run ./static-interface

# Without a Node.js for musl, this resolves the addon's symbols and runs its constructors.
cat > addon.c << 'END'
#include <dlfcn.h>
#include <err.h>
int main(void) {
    void *addon = dlopen("./zkpnet.node", RTLD_NOW);
    if (!addon || !dlsym(addon, "napi_register_module_v1")) errx(1, "%s", dlerror());
}
END
compile addon
run ./addon
