#!/usr/bin/env bash
# Makes zkpnet-snarkjs-VERSION.tgz, the npm package that projects install under the name snarkjs.
# It is zkpnet-prover with the command `snarkjs`, and with the paths at which tools expect snarkjs' files.
# It contains the prover, because a dependency would need a registry.
#
#   scripts/npm.sh FILE      makes it from this package of zkpnet-prover, in the same folder
#   scripts/npm.sh FOLDER    first joins the folder's zkpnet-prover-VERSION-SYSTEM.tgz as zkpnet-prover-VERSION.tgz
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 FILE | FOLDER" >&2; exit 2; }
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
package=$temporary/package
umask 022

version_in() { sed -n 's/^  "version": "\(.*\)".*/\1/p' "$1/package.json"; }

# Only GNU tar reads this variable, so a Mac's tar needs no such options.
pack() { TAR_OPTIONS="--owner 0 --group 0" tar -C "$temporary" -czf "$out/$1-$(version_in "$package").tgz" package; }

if [ -d "$1" ]; then
    out=$1 prefix=$1/zkpnet-prover-$(version_in "$(dirname "$0")/../bindings/node")-
    for archive in "$prefix"*.tgz; do
        system=$(basename "${archive#"$prefix"}" .tgz)
        # tar fails, and names the file, if a package lacks the prover for browsers.
        tar -tf "$archive" package/dist/{module.js,browser.js,browser.mjs,THIRD-PARTY-NOTICES.txt} > /dev/null
        tar -xf "$archive" -C "$temporary"
        mv "$package"/zkpnet{,"-$system"}.node
        mv "$package"/THIRD-PARTY-NOTICES{,"-$system"}.txt
    done
    pack zkpnet-prover
else
    out=$(dirname "$1")
    tar -xf "$1" -C "$temporary"
fi

# hardhat-circom looks for the templates one folder above the main file.
mkdir "$package/build"
echo 'module.exports = require("../index.js");' > "$package/build/main.cjs"
printf '#!/usr/bin/env node\nrequire("../cli.js");\n' > "$package/build/cli.cjs"
chmod +x "$package"/{cli.js,build/cli.cjs}
if [ -d "$package/dist" ]; then cp "$package"/{dist/browser.js,build/snarkjs.min.js}; fi
sed -e '/"scripts":/d; /"files":/d; s/"zkpnet-prover"/"zkpnet-snarkjs"/' \
    -e 's|"main": .*|"main": "./build/main.cjs", "bin": { "snarkjs": "build/cli.cjs" },|' \
    "$package/package.json" > "$temporary/package.json"
mv "$temporary/package.json" "$package"
pack zkpnet-snarkjs
