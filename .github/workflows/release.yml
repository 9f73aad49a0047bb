# A tag such as v0.1.0 makes a release: an archive and a Python wheel for each platform, and their checksums.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          # Zig links against glibc 2.17, so that the command runs on old distributions.
          - os: ubuntu-latest
            target: x86_64-unknown-linux-gnu
            program: whitewater
            options: --zig --compatibility manylinux2014
          - os: ubuntu-24.04-arm
            target: aarch64-unknown-linux-gnu
            program: whitewater
            options: --zig --compatibility manylinux2014
          # A static executable for Alpine. Its wheel does not install on the runner.
          - os: ubuntu-latest
            target: x86_64-unknown-linux-musl
            program: whitewater
            options: --compatibility musllinux_1_2
          - os: macos-latest
            target: aarch64-apple-darwin
            program: whitewater
          - os: windows-latest
            target: x86_64-pc-windows-msvc
            program: whitewater.exe
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    env:
      TARGET: ${{ matrix.target }}
      PROGRAM: ${{ matrix.program }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Build
        # `whitewater new` tells new crates where Whitewater comes from, so the command has to know its repository.
        run: |
          export WHITEWATER_REPOSITORY="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          rustup target add "$TARGET"
          # Every runner can run the command that it builds, so every build is profile-guided.
          .ci/train "$RUNNER_TEMP/training" --profile dist --target "$TARGET"
          export CARGO_ENCODED_RUSTFLAGS="-Cprofile-use=$RUNNER_TEMP/training/whitewater.profdata"
          pip install 'maturin[zig]>=1.17,<2'
          export MATURIN_PEP517_ARGS="--locked --target $TARGET ${{ matrix.options }}"
          pip wheel --no-deps --no-build-isolation --wheel-dir wheel .
      - name: Test the wheel
        if: ${{ !endsWith(matrix.target, 'musl') }}
        run: .ci/wheel wheel/*.whl
      - name: Try, and pack
        run: |
          folder="whitewater-$TARGET"
          mkdir "$folder"
          cp "target/$TARGET/dist/$PROGRAM" LICENSE-* "$folder"
          test "$("$folder/$PROGRAM" --version)" = "whitewater ${GITHUB_REF_NAME#v}"
          "$folder/$PROGRAM" run scenarios --quiet
          mkdir -p packed
          tar -czf "packed/$folder.tar.gz" "$folder"
          cp wheel/*.whl packed
      - uses: actions/upload-artifact@v7
        with:
          name: whitewater-${{ matrix.target }}
          path: packed

  release:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: packed
          merge-multiple: true
      - name: Write the checksums
        run: cd packed && sha256sum -- *.tar.gz *.whl >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" packed/* --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
