#!/bin/sh
# Builds machine.test. With a go.mod it uses the version of hashicorp/raft that this requires, and otherwise the one
# in GOCODE, by default Debian's package golang-github-hashicorp-raft-dev.
set -eu
if [ -f go.mod ]; then
    [ -f go.sum ] || [ -d vendor ] || go mod tidy
else
    gocode=${GOCODE:-/usr/share/gocode}
    if ! [ -d "${gocode%%:*}/src/github.com/hashicorp/raft" ]; then
        echo "error: hashicorp/raft is not in $gocode; install golang-github-hashicorp-raft-dev, or set GOCODE" >&2
        exit 1
    fi
    # Go's build cache depends on paths, so this one does not change.
    mkdir -p .gopath/src
    ln -sfn ../../whitewater .gopath/src/whitewater
    export GO111MODULE=off GOPATH="$PWD/.gopath:$gocode"
fi
go run whitewater/simbuild -test -o machine.test .
