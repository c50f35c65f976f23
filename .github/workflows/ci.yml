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
        os: [ubuntu-26.04, macos-26]
    runs-on: ${{ matrix.os }}
    # The suite has never run on macOS, so a failure there does not hold up a release.
    continue-on-error: ${{ matrix.os == 'macos-26' }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install && rustup target add wasm32-unknown-unknown
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cargo/registry
            ~/.cache/bitcraps/target/debug
            ~/.cache/bitcraps/target/full
            ~/.cache/bitcraps/target/checks
            ~/.cache/bitcraps/target/tools/bin
          key: ${{ matrix.os }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml', '.ci/run') }}
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - if: runner.os == 'Linux'
        name: Allow user namespaces, which Ubuntu denies to ordinary users
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: runner.os == 'macOS'
        name: Run the README's tests on an unprepared Mac, and list every failure
        run: CARGO_TARGET_DIR=$HOME/.cache/bitcraps/target cargo test --no-fail-fast
        env:
          CARGO_INCREMENTAL: 0
      - if: runner.os == 'macOS'
        name: Install tmux and add the loopback addresses that tests connect from
        run: |
          brew install tmux
          for host in $(seq 2 254); do sudo ifconfig lo0 alias "127.0.0.$host" up; done
      - run: .ci/run 2>&1 | tee "$RUNNER_TEMP/run.log"
        env:
          # The incremental caches are too large to keep between jobs.
          CARGO_INCREMENTAL: 0
      - if: runner.os == 'Linux'
        name: Rehearse the containers and pods as root
        run: |
          sudo drivers/tokio/deploy/check ~/.cache/bitcraps/target/full/bitcraps 2>&1 | tee "$RUNNER_TEMP/root.log"
          .ci/left-out "$RUNNER_TEMP/root.log"
      # The rehearsals ran above. Two unit tests need root, and others a program that only a developer provides.
      - if: runner.os == 'Linux'
        name: Fail if any other check was left out
        run: |
          .ci/left-out "$RUNNER_TEMP/run.log" \
            'the containers and pods, which need root' \
            ' needs root$' \
            " needs the first release's program" \
            ' needs an S3 server'

  minimum-rust-version:
    runs-on: ubuntu-26.04
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install
      - run: .ci/minimum-rust

  advisories:
    runs-on: ubuntu-26.04
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install
      - run: cargo install --locked --debug --version 0.22.3 cargo-deny
      - run: cargo deny check advisories

  packages:
    if: github.event_name != 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-26.04, ubuntu-26.04-arm, macos-26, macos-26-intel, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install
      - run: .ci/dist target/packages
      - run: .ci/smoke target/packages
      - if: runner.os == 'Linux'
        name: Play on the oldest supported glibc
        run: |
          docker run --rm --volume "$PWD/target/packages:/packages:ro" almalinux:8 \
            sh -c 'tar -xzf /packages/*.tar.gz -C /opt --strip-components 1 && /opt/bin/bitcraps dev --rolls 5'
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.os }}
          path: target/packages
          if-no-files-found: error

  images:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-26.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: docker build -f drivers/tokio/deploy/container/Dockerfile -t bitcraps .
      - run: docker run --rm bitcraps dev --rolls 5
      - run: docker build -f sim/deploy/Dockerfile -t bitcraps-sim .
      - run: docker run --rm bitcraps-sim run --seed 7 --nodes 4 --rolls 2

  site:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-26.04
    steps:
      - uses: actions/checkout@v7
      # Between releases, the committed modules may be quick builds, or older than the core.
      - if: startsWith(github.ref, 'refs/tags/v')
        run: |
          rustup toolchain install
          drivers/web/check --release
          drivers/web/check --package bitcraps-sandbox --release
      - name: Install mdBook, without which the site's manual is plain text
        run: rustup toolchain install && .ci/book target/manual && echo "$HOME/.cache/bitcraps/target/tools/bin" >>"$GITHUB_PATH"
      - name: Pack the static site
        run: |
          name=bitcraps-$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)-site
          python3 drivers/sandbox/site "target/$name" --source "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          cp LICENSE-APACHE LICENSE-MIT "target/$name"
          mkdir target/packages && cd target/packages
          python3 -m zipfile --create "$name.zip" "../$name"
          sha256sum "$name.zip" >"$name.zip.sha256"
      - uses: actions/upload-artifact@v7
        with:
          name: site
          path: target/packages
          if-no-files-found: error

  # A maintainer adds the notes from the changelog and publishes the draft.
  draft-release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [test, minimum-rust-version, advisories, packages, images, site]
    runs-on: ubuntu-26.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      # The pattern matches only if the tag names the version of the binaries.
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "" "bitcraps-${GITHUB_REF_NAME#v}"-*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
