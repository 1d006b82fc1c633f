#!/usr/bin/env bash
# Lints the new Python, JavaScript and shell files, and checks the types of those that are no tests,
# and of tests/peers. It also lints GitHub's workflows.
# A file is new unless scripts/lint/old-files.txt lists it. scripts/check.sh runs this script.
#
#   ./scripts/ci/lint.sh
#
# It needs the Debian packages python3-venv, shellcheck and node-typescript, and installs the rest.
# actionlint comes from the PATH or from micromamba.
# shellcheck disable=SC2317 # `check` calls the functions by name
set -euo pipefail
cd "$(dirname "$0")/../.."

for tool in python3 shellcheck tsc; do
    command -v "$tool" > /dev/null || { echo "missing: $tool; scripts/test.sh installs it" >&2; exit 1; }
done
tools="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/linters"
if ! cmp --silent scripts/lint/requirements.txt "$tools/installed"; then
    echo "installing the linters (once)"
    rm -rf "$tools"
    python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check -r scripts/lint/requirements.txt
    cp scripts/lint/requirements.txt "$tools/installed"
fi

# A source archive has no Git history, so `find` lists the files. Fixtures are data.
new_files() {
    find . -type d \( -name .git -o -name target -o -name node_modules -o -name .venv \
        -o -path ./data -o -path ./bindings/node/dist -o -path ./tests/fixtures \) -prune -o -type f -print |
        sed 's,^\./,,' | sort | grep -vxFf scripts/lint/old-files.txt
}

shell=() python=() javascript=() python_source=() javascript_source=() workflows=()
while read -r file; do
    case "${file##*/}" in
        *.sh | *.bash) shell+=("$file") ;;
        *.py | *.pyi)
            python+=("$file")
            [[ "/$file" == */tests/* && "$file" != tests/peers/* ]] || python_source+=("$file")
            ;;
        *.js | *.mjs | *.cjs | *.ts | *.mts | *.cts)
            javascript+=("$file")
            [[ "/$file" == */tests/* ]] || javascript_source+=("$file")
            ;;
        *.yml | *.yaml) [[ "$file" != .github/workflows/* ]] || workflows+=("$file") ;;
        *.*) ;;
        *) if sed 1q "$file" | grep -qE '^#!.*[/ ](ba|da)?sh\b'; then shell+=("$file"); fi ;;
    esac
done < <(new_files)

lint_shell() { shellcheck --external-sources --source-path=SCRIPTDIR --format=gcc "$@"; }

lint_python() {
    "$tools/bin/ruff" check --isolated --no-cache --quiet --output-format concise \
        --target-version py311 --select E4,E7,E9,F,W,B,UP "$@"
}

# Debian's ESLint cannot parse `await` outside of functions. Deno's linter can, and needs no npm.
# The excluded rules are about code that runs in Deno.
lint_javascript() {
    DENO_NO_UPDATE_CHECK=1 DENO_DIR="$tools/deno" "$tools/bin/deno" lint --no-config --quiet --compact \
        --rules-exclude=no-process-global,no-node-globals,no-window,no-window-prefix "$@"
}

# One run for each file, because scripts in different folders may have the same name.
type_python() {
    local file status=0
    for file; do
        "$tools/bin/mypy" --strict --python-version 3.11 --follow-imports silent --no-error-summary \
            --cache-dir "$tools/mypy" "$file" || status=1
    done
    return "$status"
}

# tsc also reports on the old files that new ones import. These reports are dropped.
type_javascript() {
    local report status=0
    report="$(tsc --noEmit --pretty false --allowJs --checkJs --resolveJsonModule --strict --target es2022 --module node16 "$@")" ||
        status=$?
    [ -n "$report" ] || return "$status"
    awk -F '(' 'NR == FNR { old[$0]; next }
        !/^ / { is_new = !($1 in old) }
        is_new { print; found = 1 }
        END { exit found }' scripts/lint/old-files.txt - <<< "$report"
}

actionlint="${XDG_CACHE_HOME:-$HOME/.cache}/zkpnet/actionlint-1.7.12"
PATH="$PATH:$actionlint/bin"
lint_workflows() {
    if ! command -v actionlint > /dev/null; then
        micromamba create -y -q -p "$actionlint" -c conda-forge actionlint=1.7.12 || return
    fi
    actionlint -oneline "$@"
}

failed=0
# check FUNCTION FILE…
check() {
    [ $# -gt 1 ] || return 0
    if "$@"; then echo "ok      $1, files: $(($# - 1))"; else echo "FAILED  $1"; failed=1; fi
}
check lint_shell "${shell[@]}"
check lint_python "${python[@]}"
check lint_javascript "${javascript[@]}"
check type_python "${python_source[@]}"
check type_javascript "${javascript_source[@]}"
if command -v actionlint > /dev/null || command -v micromamba > /dev/null; then
    check lint_workflows "${workflows[@]}"
else
    echo "skipped lint_workflows: it needs actionlint or micromamba"
fi
exit "$failed"
