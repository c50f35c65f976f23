name: Fuzz nightly

on:
  # Separate runs, because each uploads the corpora as artifacts with the same names.
  schedule:
    - cron: "23 0 * * *" # All targets.
    - cron: "23 2 * * *" # Only `peer`.
    - cron: "23 5 * * *" # Pruning.
  workflow_dispatch:
    inputs:
      mode:
        description: Fuzz, or prune the corpora
        type: choice
        options: [batch, prune]
      targets:
        description: Targets, separated by spaces (all by default)

permissions:
  # Each run downloads the corpora of the previous one.
  actions: read
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  fuzz:
    runs-on: ubuntu-26.04
    timeout-minutes: 180
    steps:
      - uses: google/clusterfuzzlite/actions/build_fuzzers@v1
        with:
          language: rust
          sanitizer: address
          github-token: ${{ github.token }}
          keep-unaffected-fuzz-targets: true
        env:
          CFL_EXTRA_TARGETS: ${{ github.event.schedule == '23 2 * * *' && 'peer' || inputs.targets }}
      # The next step unpacks the stored corpora into the same directory.
      - name: Add the committed corpora and regressions
        run: mkdir -p cifuzz-corpus && cp -R build-out/committed/. cifuzz-corpus
      - uses: google/clusterfuzzlite/actions/run_fuzzers@v1
        with:
          language: rust
          sanitizer: address
          github-token: ${{ github.token }}
          mode: ${{ github.event.schedule == '23 5 * * *' && 'prune' || inputs.mode || 'batch' }}
          fuzz-seconds: 3600
          parallel-fuzzing: true
        env:
          # Without it, hangs are discarded. The tag v1 has no input for it.
          REPORT_TIMEOUTS: true
