#!/usr/bin/env bash
# Publishes a release to one package registry, or skips it if its credential is not set.
# A second run uploads only what is still missing. CONTRIBUTING.md says how to set up the credentials.
#
#   scripts/release/registries.sh npm FOLDER [--dry-run]       needs NPM_TOKEN or NPM_TRUSTED_PUBLISHER=1
#   scripts/release/registries.sh pypi FOLDER [--dry-run]      needs UV_PUBLISH_TOKEN
#   scripts/release/registries.sh crates FOLDER [--dry-run]    needs CARGO_REGISTRY_TOKEN
#
# FOLDER has the release's files. The crates come from this checkout. A dry run needs no credential.
# npm gets the files as they are, so a version that was published by hand is recognised.
# The tools read the tokens from the environment, and run no code of the packages.
# For tests, ZKPNET_PYTHON may name a Python with uv, and CRATES_INDEX the index of cargo's default registry.
set -euo pipefail
usage() { echo "usage: $0 npm|pypi|crates FOLDER [--dry-run]" >&2; exit 2; }
[[ $# = 2 || "${*:3}" = --dry-run ]] || usage
registry=$1 files=$(realpath "$2") dry_run=("${@:3}")
cd "$(dirname "$0")/../.."
version=$(jq -r .version clients/js/package.json)

temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT

say() { echo "$registry: $*"; }
fail() { say "$*" >&2; exit 1; }

# is_published NAME THEIRS OURS: compares the registry's digest, which may be empty, with that of our file.
# Another file may be a stranger's, and our packages must never depend on it.
is_published() {
    [ -n "$2" ] || return 1
    [ "$2" = "${3%% *}" ] || fail "$1 $version is already there, with other contents"
    say "$1 $version is already there"
}

# npm_digest PACKAGE: prints nothing if the registry lacks it.
npm_digest() {
    npm view "$1" dist.shasum 2> "$temporary/log" || grep -q E404 "$temporary/log" || fail "$(< "$temporary/log")"
}

to_npm() {
    local name file digest address options=(--ignore-scripts "${dry_run[@]}")
    cd "$temporary"
    if [ -n "${NPM_TOKEN:+set}" ]; then
        address=$(npm config get registry)
        # npm expands the variable, so no file holds the token.
        echo "${address#*:}:_authToken=\${NPM_TOKEN}" > npmrc
        options+=(--userconfig npmrc --registry "$address")
    fi
    if [[ "$version" == *-* ]]; then options+=(--tag next); fi
    for name in zkpnet{-prover,-snarkjs,}; do
        if [[ "$version" == *-* ]]; then
            digest=$(npm_digest "$name")
            [ -n "$digest" ] || { say "skipped $name, because npm would make its first version the latest"; continue; }
        fi
        file=$files/$name-$version.tgz
        [ -f "$file" ] || fail "$file is missing"
        digest=$(npm_digest "$name@$version")
        is_published "$name" "$digest" "$(sha1sum < "$file")" || npm publish "$file" "${options[@]}"
    done
}

# PyPI accepts the same file again, and pip prefers releases to prereleases.
to_pypi() {
    local python=${ZKPNET_PYTHON:-}
    if [ -z "$python" ]; then
        python3 -m venv "$temporary/venv"
        python=$temporary/venv/bin/python
        "$python" -m pip --quiet --disable-pip-version-check install --only-binary :all: \
            "$(grep '^uv==' tests/clients/requirements.txt)"
    fi
    "$python" -m uv publish --no-cache --trusted-publishing never "${dry_run[@]}" "$files"/zkpnet-*-py3-none-any.whl
}

# crate_digest CRATE: prints nothing if the registry lacks this version.
crate_digest() {
    local status
    status=$(curl --silent --show-error --retry 3 --max-time 60 --output "$temporary/index" --write-out '%{http_code}' \
        "${CRATES_INDEX:-https://index.crates.io}/zk/pn/$1")
    case $status in
        200) jq -r --arg version "$version" 'select(.vers == $version).cksum' "$temporary/index" ;;
        404) ;;
        *) fail "the index answered $status for $1" ;;
    esac
}

to_crates() {
    # Verifying would run the dependencies' build scripts beside the token. scripts/ci/from-git.sh has done it.
    local crates crate digest missing options=(--locked --no-verify --allow-dirty --target-dir "$temporary")
    read -ra crates < <(scripts/release/crates.sh --list)
    cargo package --quiet "${options[@]}" "${crates[@]/#/--package=}"
    # Each round uploads at least one crate.
    for _ in "${crates[@]}"; do
        missing=()
        for crate in "${crates[@]}"; do
            digest=$(crate_digest "$crate")
            is_published "$crate" "$digest" "$(sha256sum "$temporary/package/$crate-$version.crate")" ||
                missing+=("--package=$crate")
        done
        [ ${#missing[@]} -gt 0 ] || return 0
        if cargo publish "${options[@]}" "${dry_run[@]}" "${missing[@]}" 2>&1 | tee "$temporary/log"; then return; fi
        grep -q 'status 429' "$temporary/log" || exit 1
        say "waiting, because crates.io takes only one new crate every ten minutes"
        sleep 610
    done
    fail "some crates are still missing: run this again"
}

case $registry in
    npm) credential=NPM_TOKEN; [ "${NPM_TRUSTED_PUBLISHER:-}" != 1 ] || credential=NPM_TRUSTED_PUBLISHER ;;
    pypi) credential=UV_PUBLISH_TOKEN ;;
    crates) credential=CARGO_REGISTRY_TOKEN ;;
    *) usage ;;
esac
if [ -n "${!credential:+set}${dry_run[*]}" ]; then "to_$registry"; else say "skipped, because $credential is not set"; fi
