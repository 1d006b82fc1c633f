#!/usr/bin/env bash
# Publishes what `scripts/release.sh --tag TAG` has made on x86-64 and on aarch64 as one GitHub
# release. The release workflow calls this script.
#
#   scripts/publish.sh TAG
#
# It needs gh, and the variables GH_TOKEN and GITHUB_REPOSITORY.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 TAG" >&2; exit 2; }
tag=$1 version=${1#v}
: "${GH_TOKEN:?}" "${GITHUB_REPOSITORY:?}"
cd "$(dirname "$0")/../target/release-files"

sha256sum --check --strict SHA256SUMS SHA256SUMS-arm64
# Users get one list. `--unique` lets this script run again after a failed upload.
sort --unique --key 2 --output SHA256SUMS SHA256SUMS SHA256SUMS-arm64
mapfile -t files < <(awk '{ print "./" $2 }' SHA256SUMS)

changelog=${GITHUB_SERVER_URL:-https://github.com}/$GITHUB_REPOSITORY/blob/$tag/CHANGELOG.md
options=(--repo "$GITHUB_REPOSITORY" --verify-tag --title "zkpnet $version")
options+=(--notes "The [changelog]($changelog) has the changes and the steps of an upgrade.")
if [[ "$version" == *-* ]]; then options+=(--prerelease); fi
gh release create "$tag" "${options[@]}" "${files[@]}" ./SHA256SUMS
