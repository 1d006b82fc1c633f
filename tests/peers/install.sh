#!/usr/bin/env bash
# Installs the published releases of snarkjs, rapidsnark and circom into target/peers/bin, where
# tests/peers/run.py looks first. It needs Linux on x86-64, npm, curl and unzip.
#
#   tests/peers/install.sh            the releases in tests/peers/versions.env
#   tests/peers/install.sh --latest   the latest releases
set -euo pipefail
cd "$(dirname "$0")/../.."

download() { curl --fail --silent --show-error --location --retry 3 --max-time 300 "$@"; }

# latest REPOSITORY: GitHub redirects to the page of the latest release, whose address ends in its tag.
latest() {
    local page
    page="$(download --output /dev/null --write-out '%{url_effective}' "https://github.com/iden3/$1/releases/latest")" || return
    echo "${page##*/tag/v}"
}

case "$*" in
    "")
        # shellcheck source=versions.env
        . tests/peers/versions.env
        ;;
    --latest)
        SNARKJS="$(npm view snarkjs version)"
        RAPIDSNARK="$(latest rapidsnark)"
        CIRCOM="$(latest circom)"
        ;;
    *) echo "usage: $0 [--latest]" >&2; exit 2 ;;
esac
[ "$(uname -sm)" = "Linux x86_64" ] || { echo "this script needs Linux on x86-64; put the peers on the PATH instead" >&2; exit 2; }

peers="$PWD/target/peers"
rm -rf "$peers"
mkdir -p "$peers/bin"
npm install --global --ignore-scripts --loglevel error --prefix "$peers" "snarkjs@$SNARKJS"

archive="rapidsnark-linux-x86_64-v$RAPIDSNARK"
download --output "$peers/$archive.zip" "https://github.com/iden3/rapidsnark/releases/download/v$RAPIDSNARK/$archive.zip"
unzip -q -j "$peers/$archive.zip" "$archive/bin/prover" "$archive/bin/verifier" -d "$peers/bin"

download --output "$peers/bin/circom" "https://github.com/iden3/circom/releases/download/v$CIRCOM/circom-linux-amd64"
chmod +x "$peers"/bin/{prover,verifier,circom}
echo "installed snarkjs $SNARKJS, rapidsnark $RAPIDSNARK and circom $CIRCOM in $peers/bin"
