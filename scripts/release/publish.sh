#!/usr/bin/env bash
# Publishes what scripts/release.sh has made on x86-64, on aarch64 and with --systems as one GitHub
# release. It adds the two packages of scripts/npm.sh, which have the addons of all systems.
# The release workflow calls this script, and then scripts/release/registries.sh.
#
#   scripts/release/publish.sh TAG
#
# It needs gh, and the variables GH_TOKEN and GITHUB_REPOSITORY.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 TAG" >&2; exit 2; }
tag=$1 version=${1#v}
: "${GH_TOKEN:?}" "${GITHUB_REPOSITORY:?}"
root=$(realpath "$(dirname "$0")/../..")
cd "$root/target/release-files"

lists=(SHA256SUMS{,-arm64,-systems})
sha256sum --check --strict "${lists[@]}"

"$root/scripts/npm.sh" "$PWD"

# Users get one list. `--unique` keeps a file's first line, so this can run again after a failed upload.
sha256sum zkpnet-{prover,snarkjs}-"$version.tgz" | sort --unique --key 2 --output SHA256SUMS - "${lists[@]}"
mapfile -t files < <(awk '{ print "./" $2 }' SHA256SUMS)

changelog=${GITHUB_SERVER_URL:-https://github.com}/$GITHUB_REPOSITORY/blob/$tag/CHANGELOG.md
options=(--repo "$GITHUB_REPOSITORY" --verify-tag --title "zkpnet $version")
options+=(--notes "The [changelog]($changelog) has the changes and the steps of an upgrade.")
if [[ "$version" == *-* ]]; then options+=(--prerelease); fi
gh release create "$tag" "${options[@]}" "${files[@]}" ./SHA256SUMS
