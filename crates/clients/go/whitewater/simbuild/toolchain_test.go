package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSupportedVersions(t *testing.T) {
	for name, want := range map[string]bool{
		"go1.27.0": true, "go1.27.10": true, "go1.27.3-X:nodwarf5": true,
		"go1.26.9": false, "go1.28.0": false, "go1.27rc1": false, "go1.27-devel_f65692ea56": false, "devel": false,
	} {
		// Only for a supported version does it get as far as reading the sources.
		_, err := toolchain{GOVERSION: name, GOROOT: t.TempDir()}.patchedFiles()
		if os.IsNotExist(err) != want {
			t.Errorf("%s: got %v, want supported = %v", name, err, want)
		}
	}
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFallback(t *testing.T) {
	for _, c := range []struct{ setting, module, workspace, want string }{
		{"auto", "", "", "go1.27.5 <nil>"},
		{"auto", "go 1.19", "", "go1.27.5 <nil>"},
		{"auto", "// go 1.28\ngo 1.26 // why\r\ntoolchain go1.28.0", "", "go1.27.5 <nil>"},
		{"auto", "go 1.27.10", "", "go1.27.10 <nil>"},
		{"auto", "go 1.26.10", "", "go1.27.5 <nil>"},
		{"auto", "go 1.27rc1", "", "go1.27.5 <nil>"},
		{"auto", "go 1.25", "go 1.27.7", "go1.27.7 <nil>"},
		{"auto", "go 1.28", "", "go.mod requires Go 1.28; lower its go line"},
		{"auto", "go 1.25", "go 1.28.1", "go.work requires Go 1.28.1"},
		{"go1.28.0+auto", "go 1.25", "", "go1.27.5 <nil>"},
		{"path", "go 1.25", "", "go1.27.5+path <nil>"},
		{"local+path", "go 1.25", "", "go1.27.5+path <nil>"},
		{"local", "go 1.25", "", "GOTOOLCHAIN=local forbids switching to go1.27.5"},
		{"go1.28.0", "go 1.25", "", "GOTOOLCHAIN=go1.28.0 forbids"},
	} {
		tools := toolchain{GOTOOLCHAIN: c.setting, GOWORK: "off"}
		if c.module != "" {
			tools.GOMOD = writeFile(t, "go.mod", "module m\n\n"+c.module)
		}
		if c.workspace != "" {
			tools.GOWORK = writeFile(t, "go.work", c.workspace)
		}
		if got := fmt.Sprintln(tools.fallback()); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

func TestOnlyToolchainsInTheModuleCacheAreLinked(t *testing.T) {
	root := func(goroot string) string {
		path, err := toolchain{GOROOT: goroot, GOMODCACHE: "/mod/"}.overlayRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", t.TempDir())
	if got := root("/modern"); got != "/modern" {
		t.Errorf("an installed toolchain moved to %s", got)
	}
	if first, second := root("/mod/go"), root("/mod/go"); first != second {
		t.Errorf("the link moved from %s to %s", first, second)
	}
	for _, home := range []string{t.TempDir(), "", writeFile(t, "not-a-folder", "")} {
		t.Setenv("HOME", home)
		if target, err := os.Readlink(root("/mod/go")); target != "/mod/go" {
			t.Errorf("HOME=%s: the link leads to %q: %v", home, target, err)
		}
	}
}
