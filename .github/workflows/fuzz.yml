# Many seeds of every campaign: the same on each push, new ones each night. This one is for Whitewater itself. The workflow
# to copy is crates/whitewater/docs/deploy/github-actions.yml; a test keeps the jobs of both the same.
name: fuzz
on:
  push:
  pull_request:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  RELEASE: "" # This workflow tests the commit, not a release.
  INSTALL: cargo install --locked --profile dist --path crates/cli
  COMMAND: whitewater
  PROJECT: .ci/whitewater.toml
  PUSH_OPTIONS: --profile ci
  NIGHTLY_OPTIONS: --profile nightly

jobs:
  # Downloads or builds the command once, for all machines.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - name: Download a release
        if: env.RELEASE != ''
        run: |
          archive="whitewater-$(uname -m)-unknown-linux-gnu.tar.gz"
          curl --fail --location --remote-name-all "$RELEASE/$archive" "$RELEASE/SHA256SUMS"
          grep " $archive$" SHA256SUMS | sha256sum --check
          mkdir -p installed/bin
          tar -xzf "$archive" --strip-components 1 -C installed/bin
      - id: rust
        if: env.RELEASE == ''
        run: echo "version=$(rustc --version | cut -d' ' -f2)" >>"$GITHUB_OUTPUT"
      # A cache is never updated, so a new Rust needs a new key.
      - uses: actions/cache@v6
        if: env.RELEASE == ''
        with:
          path: |
            ~/.cargo/registry
            ~/.cargo/git
            target
          key: whitewater-${{ runner.os }}-${{ steps.rust.outputs.version }}-${{ hashFiles('**/Cargo.lock', '.github/workflows/*.yml') }}
      - run: ${{ env.INSTALL }} --root installed
        if: env.RELEASE == ''
        env:
          CARGO_TARGET_DIR: target
      - uses: actions/upload-artifact@v7
        with:
          name: command
          path: installed/bin

  # Each machine runs its share of the seeds. `shard` has a number for each machine; [1] is a single one.
  test:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: command
          path: command
      - run: chmod +x command/* # artefacts lose this
      - name: Test with fixed seeds
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: |
          command/"$COMMAND" test $PUSH_OPTIONS --project "$PROJECT" \
            --shard ${{ matrix.shard }}/${{ strategy.job-total }} --report-dir reports
      - name: Test with new seeds
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          command/"$COMMAND" test $NIGHTLY_OPTIONS --project "$PROJECT" --first-seed "${GITHUB_RUN_NUMBER}000000000" \
            --shard ${{ matrix.shard }}/${{ strategy.job-total }} --report-dir reports
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: reports/latest
          if-no-files-found: ignore

  # Makes one report of all shards, the artefact `report`. It fails if a shard failed.
  merge:
    needs: test
    if: ${{ !cancelled() && needs.test.result != 'skipped' }}
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      # The project file says where regressions belong.
      - uses: actions/checkout@v7
        with:
          sparse-checkout: ${{ env.PROJECT }}
          sparse-checkout-cone-mode: false
      - uses: actions/download-artifact@v8
        with:
          name: command
          path: command
      - run: chmod +x command/*
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: shards
      - run: command/"$COMMAND" merge shards --project "$PROJECT" --report-dir reports
      - name: Collect the new regressions, with their paths in the repository
        if: always()
        run: |
          mkdir new-regressions
          git ls-files -z --others -- '*.json' '*/by-test/.gitignore' ':!new-regressions' ':!shards' \
            ':!reports/latest' ':!reports/failures' ':!reports/reproduced' |
            tar -c --null -T - -f - | tar -x -f - -C new-regressions
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: report
          path: reports/latest
          if-no-files-found: ignore
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: regressions
          path: new-regressions
          include-hidden-files: true
          if-no-files-found: ignore
