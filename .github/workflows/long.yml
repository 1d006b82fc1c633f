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
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The tests build the last release from the history.
          fetch-depth: 0
      - run: scripts/on-github.sh scripts/test.sh --long
