#!/usr/bin/env bash
# Runs a Windows program under Wine, in a prefix of zkpnet's own. It sets that up on first use.
#
#   scripts/systems/wine.sh PROGRAM [ARGUMENT…]
#
# PROGRAM is a path, `cmd`, or `node` for Node.js for Windows. Node cannot write to a pipe of Linux,
# so send its output to a file.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet
node=$cache/node-20-windows
# Wine reads the names of files in the locale's encoding.
export WINEPREFIX=$cache/wine WINEDEBUG=${WINEDEBUG:--all} WINEPATH=$node LC_ALL=C.UTF-8
# These would offer downloads, make menu entries, and wait for a debugger.
export WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe,winedbg.exe='

set_up() {
    local random=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
    mkdir -p "$cache"
    wine winecfg -v win10
    # Rust's standard library needs this function, which Wine 8 lacks.
    [ -e "$random" ] || x86_64-w64-mingw32-gcc -shared -xc - -o "$random" << 'END'
#include <windows.h>
#include <ntsecapi.h>
BOOL WINAPI ProcessPrng(PBYTE bytes, SIZE_T count) { return RtlGenRandom(bytes, count); }
END
    [ -e "$node/node.exe" ] || micromamba create -y -q -p "$node" -c conda-forge --platform win-64 --no-deps nodejs=20.20.0
    touch "$WINEPREFIX/ready"
}

[ -e "$WINEPREFIX/ready" ] || set_up >&2 < /dev/null
exec wine "$@"
