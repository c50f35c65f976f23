#!/usr/bin/env bash
# Exports fuzz targets in the layout of OSS-Fuzz: `OUT=DIRECTORY .clusterfuzzlite/build.sh [TARGET…]`, from the
# repository root. A workflow names its targets in CFL_EXTRA_TARGETS. The default is all targets.
# shellcheck disable=SC2154 # fuzz/environment sets the variables.
set -euo pipefail
mkdir -p "${OUT:?set OUT to the output directory}"
out=$(cd "$OUT" && pwd)
# The image runs a copy of this script from outside the repository.
cd fuzz

source ./environment
case ${SANITIZER:-none} in
address | none) ;;
*) echo "build.sh: SANITIZER must be address or none" >&2 && exit 2 ;;
esac
choose_targets "${*:-${CFL_EXTRA_TARGETS:-}}"
# cargo-fuzz adds the image's RUSTFLAGS to its own, and libfuzzer-sys links the image's libFuzzer.
build

shopt -s nullglob
for target in "${targets[@]}"; do
    cp "$binaries/$target" "$out"
    python3 -m zipfile -c "$out/${target}_seed_corpus.zip" "corpus/$target"/input-* "regressions/$target"/*
    # ClusterFuzzLite ignores that archive once it has stored a corpus, so the workflows add these to the corpus.
    rm -rf "$out/committed/$target"
    mkdir -p "$out/committed/$target"
    python3 -m zipfile -e "$out/${target}_seed_corpus.zip" "$out/committed/$target"
    [ ! -e "dictionaries/$target" ] || cp "dictionaries/$target" "$out/$target.dict"
    # The runner's memory limit applies, because the sanitizer needs more than ours. It allows no longer timeout.
    printf '[libfuzzer]\nmax_len = %d\ntimeout = 25\n' "$max_len" >"$out/$target.options"
    # The reasons are at `configure` in fuzz/environment.
    [ "$target" != peer ] || printf 'use_counters = 0\nlen_control = 0\n' >>"$out/$target.options"
done
