#!/bin/sh
# Puts the C library into PREFIX/lib, and its headers into PREFIX/include. It needs only the tools
# of the system and its C compiler. install.bat does the same on Windows without a shell.
# PREFIX must be a folder of its own, because the empty lib/libgmp.a hides the real GMP.
#
#   bindings/c/install.sh PREFIX          builds the library first
#   bindings/c/install.sh PREFIX BUILD    takes it from a folder such as target/release
# shellcheck disable=SC2046 # `exported` prints several options
set -eu
case "$# ${1:-}" in
    [12]" "[!-]*) ;;
    *) echo "usage: $0 PREFIX [BUILD]" >&2; exit 2 ;;
esac
here=$(dirname "$0") lib=$1/lib build=${2:-}
mkdir -p "$1"
case $(CDPATH='' cd "$1" && pwd -P) in
    / | /usr | /usr/local | /opt/homebrew | /opt/local)
        echo "$1 would get an empty libgmp.a that hides GMP: use a folder such as /opt/zkpnet" >&2
        exit 2
        ;;
esac
mkdir -p "$lib" "$1/include"
if [ -z "$build" ]; then
    target=${CARGO_TARGET_DIR:-$here/../../target}
    # With a static C library, which is rustup's default for musl, cargo makes no shared libraries.
    case $(rustc --print host-tuple) in *-musl) export RUSTFLAGS="${RUSTFLAGS:-} -Ctarget-feature=-crt-static" ;; esac
    cargo build --locked --release --manifest-path "$here/Cargo.toml" --target-dir "$target"
    build=$target/release
fi
install -m 0644 "$here"/include/*.h "$1/include"

# Microsoft's linker cannot hide the symbols of a static library, so Windows gets only the DLL.
if [ -e "$build/zkpnet_c.dll" ]; then
    imports=$build/zkpnet_c.dll.lib
    [ -e "$imports" ] || imports=$build/libzkpnet_c.dll.a
    install -m 0644 "$imports" "$lib/rapidsnark.lib"
    install "$build/zkpnet_c.dll" "$lib"
    exit
fi

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

# exported OPTION: prints this option for each function of the headers.
exported() { sed -nE "s/^(int|void) ([a-z0-9_]+).*/$1\\2/p" "$here"/include/*.h; }

# The static library becomes one object that exports only our functions. Otherwise Rust's runtime,
# its allocator, blst and wasmtime would collide with the host's own copies.
if [ -e "$build/libzkpnet_c.dylib" ]; then
    extension=dylib
    architecture=$(lipo -archs "$build/libzkpnet_c.dylib") oldest=${MACOSX_DEPLOYMENT_TARGET:-11.0}
    ld -r -S -arch "$architecture" -platform_version macos "$oldest" "$oldest" -exported_symbol _rust_eh_personality \
        $(exported '-u _') $(exported '-exported_symbol _') "$build/libzkpnet_c.a" -o "$temporary/zkpnet.o"
    # Apple's linker finds this function only if it is global. So it gets a name of its own, equally long.
    perl -0777 -pi -e 's/\0_rust_eh_personality\0/\0_zkpnet_unwind_frame\0/g' "$temporary/zkpnet.o"
    ar rcs "$temporary/librapidsnark.a" "$temporary/zkpnet.o"
    # Apple's tools refuse an archive without members, and warn about one without symbols.
    echo 'const char zkpnet_nothing = 0;' | cc -arch "$architecture" -mmacosx-version-min="$oldest" -c -xc - -o "$temporary/empty.o"
    ar rcs "$temporary/empty.a" "$temporary/empty.o"
else
    extension=so
    ld --relocatable -d --gc-sections --force-group-allocation --strip-debug \
        $(exported --require-defined=) "$build/libzkpnet_c.a" -o "$temporary/zkpnet.o"
    objcopy --remove-section='.llvm*' $(exported --keep-global-symbol=) "$temporary/zkpnet.o"
    strip --strip-unneeded "$temporary/zkpnet.o"
    ar rcsD "$temporary/librapidsnark.a" "$temporary/zkpnet.o"
    ar rcD "$temporary/empty.a"
fi

install -m 0644 "$temporary/librapidsnark.a" "$lib"
install "$build/libzkpnet_c.$extension" "$lib/librapidsnark.$extension"
# Builds for rapidsnark name these, too.
for name in fr fq bls12381fr bls12381fq gmp rapidsnark-fr-fq; do
    [ -e "$lib/lib$name.a" ] || cp "$temporary/empty.a" "$lib/lib$name.a"
done
