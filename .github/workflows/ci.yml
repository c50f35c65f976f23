name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    # Weekly, for new security advisories.
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          # .ci/semver reads the last release from the history.
          fetch-depth: 0
      - run: rustup toolchain install
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            ~/.cache/bitcraps/target/debug
            ~/.cache/bitcraps/target/checks
            ~/.cache/bitcraps/target/tools/bin
          key: ${{ matrix.os }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml', '.ci/run') }}
      - if: runner.os == 'Linux'
        name: Install a nightly compiler for fuzzing
        run: rustup toolchain install nightly --profile minimal
      - if: runner.os == 'macOS'
        name: Install tmux and add the loopback addresses that tests connect from
        run: |
          brew install tmux
          for host in $(seq 2 254); do sudo ifconfig lo0 alias "127.0.0.$host" up; done
      - run: .ci/run

  minimum-rust-version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal
          cargo "+$version" check --locked --workspace --exclude bitcraps-iroh --exclude bitcraps-gateway \
            --features bitcraps-tokio/bluetooth-vendored,bitcraps-tokio/s3

  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install
      - run: cargo install --locked --debug --version 0.20.2 cargo-deny
      - run: cargo deny check advisories

  archive:
    if: github.event_name != 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        include:
          # Built on Debian 12, so that the binaries need only glibc 2.36.
          - { os: ubuntu-24.04, container: "rust:1-bookworm" }
          - { os: ubuntu-24.04-arm, container: "rust:1-bookworm" }
          - { os: macos-15, container: "" }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install
      - run: drivers/web/check --inputs
      - run: .ci/dist target/archives
      - name: Unpack the archive and play
        run: |
          cd "$(mktemp -d)"
          tar -xzf "$GITHUB_WORKSPACE"/target/archives/*.tar.gz --strip-components 1
          shasum -a 256 --check --quiet SHA256SUMS
          bin/bitcraps dev --rolls 20
      - uses: actions/upload-artifact@v4
        with:
          name: archive-${{ matrix.os }}
          path: target/archives
          if-no-files-found: error

  # A maintainer adds the notes from the changelog and publishes the draft.
  draft-release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [test, minimum-rust-version, advisories, archive]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      # The pattern matches only if the tag names the version of the binaries.
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "" "bitcraps-${GITHUB_REF_NAME#v}"-*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
