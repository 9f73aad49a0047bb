# A tag such as v0.1.0 makes a release: the command for Linux, macOS and Windows, each as a file to unpack.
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
          - os: ubuntu-latest
            target: x86_64-unknown-linux-musl # runs on any distribution
            program: whitewater
          - os: macos-latest
            target: aarch64-apple-darwin
            program: whitewater
          - os: windows-latest
            target: x86_64-pc-windows-msvc
            program: whitewater.exe
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    env:
      TARGET: ${{ matrix.target }}
      PROGRAM: ${{ matrix.program }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - name: Build
        # `whitewater init` tells new crates where Whitewater comes from, so the command has to know its repository.
        run: |
          export WHITEWATER_REPOSITORY="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          rustup target add "$TARGET"
          cargo build --release --locked --package whitewater-cli --target "$TARGET"
      - name: Try, and pack
        run: |
          folder="whitewater-$TARGET"
          mkdir "$folder"
          cp "target/$TARGET/release/$PROGRAM" LICENSE-* "$folder"
          test "$("$folder/$PROGRAM" --version)" = "whitewater ${GITHUB_REF_NAME#v}"
          "$folder/$PROGRAM" run scenarios --quiet
          tar -czf "$folder.tar.gz" "$folder"
      - uses: actions/upload-artifact@v7
        with:
          name: whitewater-${{ matrix.target }}
          path: whitewater-*.tar.gz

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
      - run: gh release create "$GITHUB_REF_NAME" packed/* --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
