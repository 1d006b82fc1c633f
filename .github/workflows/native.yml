name: native

on:
  push:
    branches: [main]
  pull_request:
  # release.yml calls this workflow.
  workflow_call:

permissions:
  contents: read

jobs:
  native:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/ci/on-github.sh cargo --version
        shell: bash
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # The README's commands. On Windows, they run in PowerShell, as a user's would.
      - run: cargo run -- demo
      - run: cargo test
      - run: scripts/ci/slow-tests.sh | xargs cargo test --no-fail-fast -- --ignored
        shell: bash
      - run: scripts/systems/native.sh
        shell: bash
