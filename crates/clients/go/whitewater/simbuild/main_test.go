package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestToolchains(t *testing.T) {
	for tools, want := range map[toolchain]string{
		{"go1.25.10", "/go", "/mod", "amd64"}:    "<nil>",
		{"go1.26.0", "/modern", "/mod", "arm64"}: "<nil>",
		{"go1.24.9", "/go", "/mod", "amd64"}:     "Go 1.25 or 1.26",
		{"go1.27.0", "/go", "/mod", "amd64"}:     "Go 1.25 or 1.26",
		{"go1.26rc1", "/go", "/mod", "amd64"}:    "Go 1.25 or 1.26",
		{"go1.26.3", "/mod/go", "/mod", "amd64"}: "module cache",
		{"go1.26.3", "/go", "/mod", "386"}:       "GOARCH=386",
	} {
		if _, err := tools.release(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: got %v, want %s", tools, err, want)
		}
	}
}

func TestPatchesThatDoNotFitAreRejected(t *testing.T) {
	const text = "\nfunc a() {\n\tx()\n}\nfunc b() {\n\ty()\n}\n"
	for _, p := range []patch{{"", "func c(", "", "z()"}, {"", "func a(", "y()", "z()"}, {"", "", "w()", ""}} {
		if _, ok := p.apply(text); ok {
			t.Errorf("%v was applied", p)
		}
	}
}
