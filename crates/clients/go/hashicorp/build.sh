#!/bin/sh
# Builds raft-sim. With a go.mod it uses the version of hashicorp/raft that this requires, and otherwise the one in
# GOCODE, by default Debian's package golang-github-hashicorp-raft-dev.
set -eu
library=github.com/hashicorp/raft
if [ -f go.mod ]; then
    [ -f go.sum ] || [ -d vendor ] || go mod tidy
    version=$(go list -m -f '{{with .Replace}}{{.Path}} {{.Version}}{{else}}{{.Version}}{{end}}' $library)
else
    gocode=${GOCODE:-/usr/share/gocode}
    if ! [ -d "${gocode%%:*}/src/$library" ]; then
        echo "error: $library is not in $gocode; install golang-github-hashicorp-raft-dev, or set GOCODE" >&2
        exit 1
    fi
    version=${GOCODE:-$(dpkg-query -W -f '${Version}' golang-github-hashicorp-raft-dev)}
    # Go's build cache depends on paths, so this one does not change.
    mkdir -p .gopath/src
    ln -sfn ../../../whitewater .gopath/src/whitewater
    export GO111MODULE=off GOPATH="$PWD/.gopath:$gocode"
fi
tags=
if grep -qs WithPreVote "$(go list -f '{{.Dir}}' $library)/transport.go"; then
    tags=prevote
fi
go run whitewater/simbuild -o raft-sim -tags "$tags" -- -ldflags "-X 'main.version=$version'" .
