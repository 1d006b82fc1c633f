#!/usr/bin/env bash
# Puts the C library into PREFIX/lib, and its headers into PREFIX/include. It needs binutils.
# PREFIX must be a folder of its own, because the empty lib/libgmp.a hides the real GMP.
#
#   bindings/c/install.sh PREFIX          builds the library first
#   bindings/c/install.sh PREFIX BUILD    takes it from a folder such as target/release
set -euo pipefail
[[ $# = [12] && "$1" == [^-]* ]] || { echo "usage: $0 PREFIX [BUILD]" >&2; exit 2; }
here=$(dirname "$0") lib=$1/lib build=${2:-}
case $(realpath -m "$1") in
    / | /usr | /usr/local) echo "$1 would get an empty libgmp.a that hides GMP: use a folder such as /opt/zkpnet" >&2; exit 2 ;;
esac
mkdir -p "$lib" "$1/include"
if [ -z "$build" ]; then
    target=${CARGO_TARGET_DIR:-$here/../../target}
    cargo build --locked --release --manifest-path "$here/Cargo.toml" --target-dir "$target"
    build=$target/release
fi

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

# The static library becomes one object that exports only our functions. Otherwise Rust's runtime,
# its allocator, blst and wasmtime would collide with the host's own copies.
mapfile -t exported < <(grep -ohP '^(int|void) \K\w+' "$here"/include/*.h)
ld --relocatable -d --gc-sections --force-group-allocation --strip-debug \
    "${exported[@]/#/--require-defined=}" "$build/libzkpnet_c.a" -o "$temporary/zkpnet.o"
objcopy --remove-section='.llvm*' "${exported[@]/#/--keep-global-symbol=}" "$temporary/zkpnet.o"
strip --strip-unneeded "$temporary/zkpnet.o"
ar rcsD "$temporary/librapidsnark.a" "$temporary/zkpnet.o"

install -m 0644 "$here"/include/*.h "$1/include"
install -m 0644 "$temporary/librapidsnark.a" "$lib"
install "$build/libzkpnet_c.so" "$lib/librapidsnark.so"
# Builds for rapidsnark name these, too. They are empty.
for name in fr fq gmp rapidsnark-fr-fq; do
    [ -e "$lib/lib$name.a" ] || ar rcD "$lib/lib$name.a"
done
