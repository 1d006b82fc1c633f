#!/usr/bin/env bash
# Packs the files for npm as its registry takes them. Among them is zkpnet-snarkjs-VERSION.tgz, which
# projects install under the name snarkjs. It is zkpnet-prover with the command `snarkjs`, and with the
# paths at which tools expect snarkjs' files. It contains the prover, because a dependency would need a registry.
#
#   scripts/npm.sh FILE             makes zkpnet-snarkjs from this package of zkpnet-prover, in the same folder
#   scripts/npm.sh FOLDER           first joins the folder's zkpnet-prover-VERSION-SYSTEM.tgz as zkpnet-prover-VERSION.tgz
#   scripts/npm.sh --client FILE    packs this package of the client as zkpnet-VERSION.tgz, in the same folder
#
# The last two forms make a release's files. If GITHUB_REPOSITORY is set, they name that repository.
set -euo pipefail
[[ $# = 1 && $1 != -* || $# = 2 && $1 = --client ]] || { echo "usage: $0 FILE | FOLDER | --client FILE" >&2; exit 2; }
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
package=$temporary/package
umask 022

version_in() { sed -n 's/^  "version": "\(.*\)".*/\1/p' "$1/package.json"; }

# edit_manifest OPTION…: with options of sed, whose `-i` differs on a Mac.
edit_manifest() {
    sed "$@" "$package/package.json" > "$temporary/package.json"
    mv "$temporary/package.json" "$package"
}

# Trusted publishing needs the repository's address, which the source does not have.
name_repository() {
    [ -n "${GITHUB_REPOSITORY:-}" ] || return 0
    edit_manifest -e '/^  "repository":/d' -e 's|^  "version":.*|&\
  "repository": { "type": "git", "url": "git+https://github.com/'"$GITHUB_REPOSITORY"'.git" },|'
}

# pack NAME: the registry refuses entries for folders. The same contents give the same bytes, so that
# scripts/release/registries.sh recognises a version that is already published.
pack() {
    local owner=(--uid 0 --gid 0)
    if [[ "$(tar --version)" == *GNU* ]]; then owner=(--owner 0 --group 0); fi
    chmod -R u=rwX,go=rX "$package"
    # The date that `npm pack` uses.
    TZ=UTC0 find "$package" -type f -exec touch -t 198510260815 {} +
    # Without COPYFILE_DISABLE, a Mac's tar adds files for extended attributes.
    (cd "$temporary" && find package -type f | LC_ALL=C sort |
        COPYFILE_DISABLE=1 tar -cf package.tar --format ustar --numeric-owner "${owner[@]}" -T -)
    gzip -n < "$temporary/package.tar" > "$out/$1-$(version_in "$package").tgz"
}

if [ "$1" = --client ]; then
    out=$(dirname "$2")
    tar -xf "$2" -C "$temporary"
    name_repository
    pack zkpnet
    exit
elif [ -d "$1" ]; then
    out=$1 prefix=$1/zkpnet-prover-$(version_in "$(dirname "$0")/../bindings/node")-
    for archive in "$prefix"*.tgz; do
        system=$(basename "${archive#"$prefix"}" .tgz)
        # tar fails, and names the file, if a package lacks the prover for browsers.
        tar -tf "$archive" package/dist/{module.js,browser.js,browser.mjs,THIRD-PARTY-NOTICES.txt} > /dev/null
        tar -xf "$archive" -C "$temporary"
        mv "$package"/zkpnet{,"-$system"}.node
        mv "$package"/THIRD-PARTY-NOTICES{,"-$system"}.txt
    done
    name_repository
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
edit_manifest -e '/"scripts":/d; /"files":/d; s/"zkpnet-prover"/"zkpnet-snarkjs"/' \
    -e 's|"main": .*|"main": "./build/main.cjs", "bin": { "snarkjs": "build/cli.cjs" },|'
pack zkpnet-snarkjs
