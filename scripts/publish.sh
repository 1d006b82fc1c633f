#!/usr/bin/env bash
# Publishes what `scripts/release.sh --tag TAG` has made as a GitHub release. The release workflow
# calls this script.
#
#   scripts/publish.sh TAG
#
# It needs gh, and the variables GH_TOKEN and GITHUB_REPOSITORY.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 TAG" >&2; exit 2; }
tag=$1 version=${1#v}
: "${GH_TOKEN:?}" "${GITHUB_REPOSITORY:?}"
cd "$(dirname "$0")/../target/release-files"

sha256sum --check --strict SHA256SUMS

changelog=${GITHUB_SERVER_URL:-https://github.com}/$GITHUB_REPOSITORY/blob/$tag/CHANGELOG.md
options=(--repo "$GITHUB_REPOSITORY" --verify-tag --title "zkpnet $version")
options+=(--notes "The [changelog]($changelog) has the changes and the steps of an upgrade.")
if [[ "$version" == *-* ]]; then options+=(--prerelease); fi
gh release create "$tag" "${options[@]}" ./*
