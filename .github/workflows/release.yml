# Pushing a tag such as v0.4.0 publishes a release. CONTRIBUTING.md has the steps before that.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/long.yml

  test-native:
    uses: ./.github/workflows/native.yml

  # The npm packages of all systems get the same WebAssembly, which the job `build` tests.
  wasm:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/ci/on-github.sh scripts/release.sh --wasm
      - uses: actions/upload-artifact@v7
        with:
          name: wasm
          path: bindings/node/dist
          if-no-files-found: error

  # Each architecture is built on its own processor, where the package and the image can be tried.
  # It restores no cache, so that the released files come only from the tagged source.
  build:
    needs: wasm
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: wasm
          path: bindings/node/dist
      - run: scripts/ci/on-github.sh env WASM_IS_BUILT=1 scripts/release.sh --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: release-files-${{ matrix.runner }}
          path: target/release-files
          if-no-files-found: error

  build-native:
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/ci/on-github.sh scripts/systems/native.sh target/native
        shell: bash
      - uses: actions/upload-artifact@v7
        with:
          name: native-${{ matrix.runner }}
          path: target/native
          if-no-files-found: error

  # Packs those builds with the same tools as the files for Linux, and builds for musl.
  systems:
    needs: [wasm, build-native]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: native-*
          merge-multiple: true
          path: target/native
      - uses: actions/download-artifact@v8
        with:
          name: wasm
          path: bindings/node/dist
      - run: scripts/ci/on-github.sh env WASM_IS_BUILT=1 scripts/release.sh --systems target/native
      - uses: actions/upload-artifact@v7
        with:
          name: release-files-systems
          path: target/release-files
          if-no-files-found: error

  # A job of its own, so that no dependency's code runs with the right to publish.
  publish:
    needs: [test, test-native, build, systems]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: release-files-*
          merge-multiple: true
          path: target/release-files
      - run: scripts/release/publish.sh "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

  # A job of its own, so that it can run again. A registry without its credential is skipped.
  registries:
    needs: publish
    runs-on: ubuntu-24.04
    # The first release waits for crates.io's limit on new crates.
    timeout-minutes: 180
    permissions:
      contents: read
      # For npm's trusted publishing, which also needs the npm of Node.js 24.
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - run: gh release download "$GITHUB_REF_NAME" -D target/files -p '*.tgz' -p '*.whl'
        env:
          GH_TOKEN: ${{ github.token }}
      - run: scripts/release/registries.sh npm target/files
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          NPM_TRUSTED_PUBLISHER: ${{ vars.NPM_TRUSTED_PUBLISHER }}
      - if: ${{ !cancelled() }}
        run: scripts/release/registries.sh pypi target/files
        env:
          UV_PUBLISH_TOKEN: ${{ secrets.UV_PUBLISH_TOKEN }}
      - if: ${{ !cancelled() }}
        run: scripts/release/registries.sh crates target/files
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN }}
