# Runs `whitewater test` with the same seeds for every push and pull request, and new seeds every night.
#
# Setup:
# 1. Copy this file to .github/workflows/whitewater.yml in your repository.
# 2. Set RELEASE below, or replace OWNER and COMMIT in INSTALL to build Whitewater from source.
# 3. Commit a whitewater.toml, such as `program = "python3 raft.py"`, and put its path in PROJECT below.
#    If your program needs a toolchain or packages, install them in the `test` job.
#
# The summary of a failed build has a command that reproduces each failure. Before you run it, download the
# `report` artefact and copy its `failures` folder to reports/failures. To keep testing the failures, unpack
# the `regressions` artefact at the root of your repository, and commit its files.
name: whitewater
on:
  push:
  pull_request:
  schedule:
    - cron: "23 2 * * *" # 02:23 UTC, on the default branch
  workflow_dispatch: # starts the nightly campaign manually
permissions:
  contents: read
env:
  # TO CHANGE: the address of the folder with a release's archives and its SHA256SUMS. On GitHub, it ends in
  # /releases/download/TAG. Pinning a release or a commit ensures that only your own changes can fail the build.
  RELEASE: ""
  # Used if RELEASE is empty. OWNER/whitewater is Whitewater's repository; `git ls-remote URL HEAD` shows its COMMIT.
  INSTALL: cargo install --locked --profile dist --git https://github.com/OWNER/whitewater --rev COMMIT whitewater-cli
  COMMAND: whitewater
  # To test your own Raft with the crate from `whitewater new --language rust`, leave RELEASE empty and use these two:
  #   INSTALL: cargo install --locked --path path/to/its/crate --config profile.release.debug-assertions=true --config profile.release.overflow-checks=true
  #   COMMAND: its-name
  # The path from the repository's root.
  PROJECT: whitewater.toml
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

  # Runs one shard per machine. For a single machine, use `shard: [1]`.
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
      - run: chmod +x command/* # artefacts do not preserve permissions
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

  # Merges the shards into the artefacts `report` and `regressions`. Fails if any shard failed.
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
