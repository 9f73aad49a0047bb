name: ci
on:
  push:
  pull_request:
  schedule:
    - cron: "41 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '["test-ci", "test-builds"]' || '["test-all"]') }}
    runs-on: ubuntu-latest
    # On two cores, `test-all` can take four hours.
    timeout-minutes: 360
    container:
      # The libraries under test are Debian 12's. The instruction counts belong to this toolchain.
      image: rust:1.100.1-bookworm
      # The tests need orphans to be reaped, ptrace for log stores, and shared memory for Chromium.
      options: --init --cap-add SYS_PTRACE --shm-size 1g
    steps:
      - uses: actions/checkout@v7
      # In a container, the checkout belongs to another user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          environment-name: compilers
          create-args: --channel conda-forge gcc=16 python=3.15 pip openjdk=25 nodejs=26
          micromamba-root-path: /opt/micromamba
      - name: Replace Debian's compilers and interpreters
        run: |
          compilers=/opt/micromamba/envs/compilers/bin
          # With its own sysroot, this GCC would not find Debian's libraries.
          rm -f "$compilers/cc"
          printf '#!/bin/sh\nexec %s/gcc --sysroot=/ "$@"\n' "$compilers" >"$compilers/cc"
          chmod +x "$compilers/cc"
          echo "$compilers" >>"$GITHUB_PATH"
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - run: .ci/run ${{ matrix.target }}
  run:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v7
      - run: cargo run --package whitewater-cli -- run scenarios
      - name: Test the code that differs between platforms
        run: cargo test --lib --package whitewater-cli --package whitewater-campaign -- startup::build atomic_file
