# Runs a swarm every night as a matrix of eight jobs (GitHub Actions; copy it to .github/workflows). The
# seeds depend on the run number, so that every night tries new ones.
name: swarm
on:
  schedule:
    - cron: "0 2 * * *"
jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7]
    steps:
      - uses: actions/checkout@v7
      - run: cargo build --release --locked -p bitcraps-sim
      # All shards need the same range, also one that is repeated on a later day.
      - run: |
          first=$(( GITHUB_RUN_NUMBER * 100000 ))
          target/release/bitcraps-sim swarm --seeds=$first..$(( first + 99999 )) --shard=${{ matrix.shard }}/8 --jobs=2 --budget=1h --json=shard-${{ matrix.shard }}.jsonl --keep=.
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.shard }}
          path: |
            shard-*.jsonl
            fail-*.sim
  merge:
    needs: shard
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: cargo build --release --locked -p bitcraps-sim
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      # Fails if a run failed, or if a shard is missing or was interrupted.
      - run: target/release/bitcraps-sim merge shard-*.jsonl --junit=swarm.xml
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: junit
          path: swarm.xml
