#!/usr/bin/env bash
# Runs cargo for another system, from Linux on x86-64. It installs the compilers that it needs.
#
#   scripts/systems/cargo.sh TARGET COMMAND [ARGUMENT…]
#
# The results are in the folder `systems` of cargo's build. `check` and `clippy` need only Rust.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -ge 2 ] || { echo "usage: $0 TARGET COMMAND [ARGUMENT…]" >&2; exit 2; }
target=$1 command=$2
cache=${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet
folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/systems")
zig=$cache/zig-0.15 cargo=cargo flags=""

use_zig() {
    if [ ! -x "$zig/bin/cargo-zigbuild" ]; then
        python3 -m venv "$zig"
        "$zig/bin/pip" install --quiet --disable-pip-version-check ziglang==0.15.2 cargo-zigbuild==0.24.0 >&2
    fi
    PATH=$zig/bin:$PATH cargo=cargo-zigbuild
}

# mimalloc calls one function of macOS that Zig can link, but has no header for.
declare_common_crypto() {
    local headers
    headers=$(echo "$zig"/lib/python*/site-packages/ziglang/lib/libc/include/any-macos-any)/CommonCrypto
    if [ -e "$headers/CommonRandom.h" ]; then return; fi
    mkdir -p "$headers"
    echo 'enum { kCCSuccess = 0 };' > "$headers/CommonCryptoError.h"
    echo 'int CCRandomGenerateBytes(void *, unsigned long);' > "$headers/CommonRandom.h"
}

# Zig's linker for macOS crashes on the unwind tables of aws-lc's assembly.
omit_unwind_tables() {
    printf '#ifdef __ASSEMBLER__\n.cfi_sections .debug_frame\n#endif\n' > "$zig/no-unwind.h"
    export AWS_LC_SYS_TARGET_CFLAGS=--include=$zig/no-unwind.h
}

if ! scripts/install-tools.sh --target "$target"; then
    echo "skipped: the build for $target, which needs that target of Rust"
    exit 77
fi
# With the features of the whole workspace, builds of different packages share their dependencies.
export RUSTC_BOOTSTRAP=1 CARGO_RESOLVER_FEATURE_UNIFICATION=workspace
options=(--locked --target "$target" --target-dir "$folder" -Zfeature-unification)

case "$command $target" in
    "check "* | "clippy "*)
        export TARGET_CC=$PWD/scripts/systems/no-cc.sh TARGET_CXX=$PWD/scripts/systems/no-cc.sh
        export TARGET_AR=$TARGET_CC TARGET_CC_MASM_ASM=$TARGET_CC
        # The build scripts leave empty libraries, which no build may find.
        options+=(--profile types --config 'profile.types.inherits = "dev"')
        ;;
    *-windows-gnu)
        # napi asks for this library, but loads its functions from node.exe.
        export LIBNODE_PATH=$folder
        mkdir -p "$folder"
        [ -e "$folder/libnode.dll" ] || x86_64-w64-mingw32-gcc -shared -xc /dev/null -o "$folder/libnode.dll"
        export CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER=$PWD/scripts/systems/wine.sh
        ;;
    *-apple-darwin)
        use_zig
        declare_common_crypto
        omit_unwind_tables
        # Nothing runs, so nothing is optimised.
        flags="-Copt-level=0 -Lframework=$folder/frameworks"
        ;;
    *-musl)
        use_zig
        flags=-Ctarget-feature=-crt-static
        ;;
esac
RUSTFLAGS=$flags exec "$cargo" "$command" "${options[@]}" "${@:3}"
