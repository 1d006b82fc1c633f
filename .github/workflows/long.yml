name: long

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  # release.yml calls this workflow.
  workflow_call:

permissions:
  contents: read

jobs:
  # A part that is skipped fails its job, and so stops a release.
  long:
    strategy:
      fail-fast: false
      matrix:
        part: [default, checks, advisories, libraries, solc, peers, services, scenarios, variants, kubernetes, sanitize, aarch64, systems, from-git]
        # These parts have builds of their own. The others read the cache that test.yml saves.
        include:
          - { part: sanitize, cache: sanitize }
          - { part: aarch64, cache: aarch64 }
          - { part: systems, cache: systems }
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests build the last release from the history.
          fetch-depth: 0
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: ${{ matrix.cache || 'test' }}
          save-if: ${{ matrix.cache == matrix.part && github.ref == 'refs/heads/main' }}
      - if: matrix.part == 'services' || matrix.part == 'kubernetes'
        uses: actions/cache@v6
        with:
          path: target/released
          key: released-${{ hashFiles('scripts/ci/released.sh') }}
      - if: matrix.part == 'peers'
        run: tests/peers/install.sh
      - run: scripts/ci/on-github.sh scripts/test.sh --long ${{ matrix.part }}

  # A peer's new release shows here first. It does not stop our releases, which skip this job.
  latest-peers:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: test
          save-if: false
      - run: tests/peers/install.sh --latest
      - run: scripts/ci/on-github.sh scripts/test.sh --long peers

  # Runners have processors that no developer may have, such as those with AVX-512 IFMA.
  speed:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/ci/on-github.sh cargo build --release --locked
      - run: . tests/peers/versions.env && cargo install --locked --git https://github.com/iden3/circom --tag "v$CIRCOM" circom
      - run: benches/features/run.py --zkpnet target/release/zkpnet | tee -a "$GITHUB_STEP_SUMMARY"
        shell: bash
