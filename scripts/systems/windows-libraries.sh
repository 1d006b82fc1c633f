#!/usr/bin/env bash
# Packs the libraries of a build for Windows, installs them under Wine, and runs their tests there.
#
#   scripts/systems/windows-libraries.sh BUILD    such as target/systems/x86_64-pc-windows-gnu/debug
set -euo pipefail
[[ $# = 1 && -d "$1" ]] || { echo "usage: $0 BUILD" >&2; exit 2; }
build=$(realpath "$1") root=$(realpath "$(dirname "$0")/../..")
unset ZKPNET_ALLOW_TEST_KEY
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
mkdir "$temporary/Zoë Smith"
cd "$temporary/Zoë Smith"

# Node.js cannot use a pipe of Linux.
run() {
    local status=0
    timeout --signal KILL 900 "$root/scripts/systems/wine.sh" "$@" < /dev/null > printed 2>&1 || status=$?
    cat printed
    [ "$status" = 0 ] || { echo "FAILED  Windows: $*"; exit 1; }
    echo "ok      Windows: $*"
}

"$root/scripts/libraries.sh" "$build" . x86_64-pc-windows-gnu
cp -r "$root"/tests/fixtures/{circom/.,ceremony} "$root"/bindings/{tests/.,c} .
tar -xf zkpnet-c-*.tar.gz --strip-components 1
wat2wasm traps.wat

run cmd /c 'c\install.bat' "by hand" "Z:${build//\//\\}"
for folder in include lib; do diff -r "$folder" "by hand/$folder"; done

compile() { x86_64-w64-mingw32-gcc -O1 -Wall -Wextra -Werror -Iinclude "$1.c" "${@:2}" -o "lib/$1.exe"; }
compile interface -Llib -lrapidsnark
run lib/interface.exe
compile loading
run lib/loading.exe zkpnet_c.dll

archives=(zkpnet-prover-*.tgz)
echo '{}' > package.json
run cmd /c npm install --offline --no-audit --no-update-notifier --cache npm-cache "snarkjs@file:${archives[0]}"
umask 022
# With a broken addon, the tests could pass in WebAssembly.
run node -e 'require("snarkjs").engine().then((it) => assert.equal(it.name, "addon", it.reason))'
for name in snarkjs commands; do run node --test-reporter spec "$name.mjs"; done
# Wine turns a file's access list into its mode. It can give the user's rights to the group, too.
[[ $(stat -c %a made.wtns) == ??0 ]] || { echo "FAILED  Windows: others can read a witness"; exit 1; }
