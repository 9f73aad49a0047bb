package main

// This file chooses the Go toolchain for a build. See https://go.dev/doc/toolchain for how Go switches between them.

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// version is Go 1.minor.patch.
type version struct{ minor, patch int }

// supported names the only release of Go that the patches fit.
const supported = "Go 1.27"

// defaultFallback is a patch release of it, and replaces a toolchain that cannot be patched.
var defaultFallback = version{27, 5}

var versionPattern = regexp.MustCompile(`^(?:go)?1\.(\d+)(?:\.(\d+))?`)

// parseVersion reads a toolchain's name or a go line. Only a stable release has a patch number.
func parseVersion(text string) (v version, stable bool) {
	match := versionPattern.FindStringSubmatch(text)
	if match == nil {
		return v, false
	}
	v.minor, _ = strconv.Atoi(match[1])
	v.patch, _ = strconv.Atoi(match[2])
	return v, match[2] != ""
}

func (v version) String() string { return fmt.Sprintf("go1.%d.%d", v.minor, v.patch) }

// toolchain is part of the output of `go env`.
type toolchain struct {
	GOVERSION, GOROOT, GOMODCACHE, GOARCH, GOTOOLCHAIN, GOMOD, GOWORK, GOFLAGS string

	isFallback bool
}

// findToolchain asks the go command which toolchain it selects in a folder, with additional environment variables.
func findToolchain(folder string, variables ...string) (toolchain, error) {
	var t toolchain
	var messages bytes.Buffer
	command := exec.Command("go", "env", "-json",
		"GOVERSION", "GOROOT", "GOMODCACHE", "GOARCH", "GOTOOLCHAIN", "GOMOD", "GOWORK", "GOFLAGS")
	command.Dir, command.Env, command.Stderr = folder, append(os.Environ(), variables...), &messages
	text, err := command.Output()
	if err != nil {
		return t, fmt.Errorf("go env: %w\n%s", err, bytes.TrimSpace(messages.Bytes()))
	}
	return t, json.Unmarshal(text, &t)
}

// chooseToolchain returns the toolchain that Go selects, or else a fallback, with its patched files.
// folder is empty.
func chooseToolchain(folder string) (toolchain, map[string]string, error) {
	selected, err := findToolchain("")
	if err != nil {
		return selected, nil, err
	}
	if selected.GOARCH != "amd64" && selected.GOARCH != "arm64" {
		return selected, nil, fmt.Errorf("GOARCH=%s is not supported; use amd64 or arm64", selected.GOARCH)
	}
	files, unsuitable := selected.patchedFiles()
	if unsuitable == nil {
		return selected, files, nil
	}
	setting, err := selected.fallback()
	if err != nil {
		return selected, nil, fmt.Errorf("%v\n%w", unsuitable, err)
	}
	name := strings.TrimSuffix(setting, "+path")
	fmt.Fprintf(os.Stderr, "note: %v; switching to %s\n", unsuitable, name)
	// Go does not switch in GOPATH mode. Outside the module, a toolchain line cannot overrule the setting.
	tools, err := findToolchain(folder, "GOTOOLCHAIN="+setting, "GO111MODULE=on", "GOWORK=off")
	if err != nil {
		return tools, nil, fmt.Errorf("cannot get %s: %w\ncheck the network, GOPROXY and GOTOOLCHAIN, or %s",
			name, err, installRemedy)
	}
	if files, err = tools.patchedFiles(); err != nil {
		return tools, nil, fmt.Errorf("%w\nupdate Whitewater, or %s", err, installRemedy)
	}
	tools.isFallback = true
	return tools, files, nil
}

const installRemedy = "install " + supported + " from https://go.dev/dl and put it first on PATH"

func (t toolchain) patchedFiles() (map[string]string, error) {
	if v, stable := parseVersion(t.GOVERSION); v.minor != defaultFallback.minor || !stable {
		return nil, fmt.Errorf("the deterministic runtime needs %s, not %s", supported, t.GOVERSION)
	}
	return patchedFiles(filepath.Join(t.GOROOT, "src"))
}

// fallback returns the value of GOTOOLCHAIN that selects a supported toolchain, if the user's own allows a switch.
func (t toolchain) fallback() (string, error) {
	wanted, err := t.fallbackVersion()
	if err != nil {
		return "", err
	}
	switch mode := t.GOTOOLCHAIN[strings.LastIndex(t.GOTOOLCHAIN, "+")+1:]; mode {
	case "auto":
		return wanted.String(), nil
	case "path":
		return wanted.String() + "+path", nil
	}
	return "", fmt.Errorf("GOTOOLCHAIN=%s forbids switching to %s; set GOTOOLCHAIN=auto, or %s",
		t.GOTOOLCHAIN, wanted, installRemedy)
}

var goLinePattern = regexp.MustCompile(`(?m)^\s*go\s+(1\.[\w.]+)`)

// fallbackVersion satisfies the go line of the workspace or module, which covers the dependencies too.
func (t toolchain) fallbackVersion() (version, error) {
	file := t.GOWORK
	if file == "" || file == "off" {
		file = t.GOMOD
	}
	// GOPATH mode has no such file. The build reports any other problem with it.
	text, _ := os.ReadFile(file)
	line := goLinePattern.FindSubmatch(text)
	if line == nil {
		return defaultFallback, nil
	}
	required, _ := parseVersion(string(line[1]))
	switch {
	case required.minor > defaultFallback.minor:
		return required, fmt.Errorf("%s requires Go %s; lower its go line, or update Whitewater", file, line[1])
	case required.minor == defaultFallback.minor && required.patch > defaultFallback.patch:
		return required, nil
	}
	return defaultFallback, nil
}

// overlayRoot returns a path to the toolchain on which Go accepts an overlay. It accepts none in the module cache,
// where it keeps downloaded toolchains, so those get a symbolic link. The link is made in temporary if the user has no
// cache folder.
func (t toolchain) overlayRoot(temporary string) (string, error) {
	if t.GOMODCACHE == "" || !strings.HasPrefix(t.GOROOT, filepath.Clean(t.GOMODCACHE)+string(filepath.Separator)) {
		return t.GOROOT, nil
	}
	// The path ends up in the program, so a fixed one keeps builds reproducible.
	hash := sha256.Sum256([]byte(t.GOROOT))
	name := fmt.Sprintf("goroot-%x", hash[:8])
	if cache, err := os.UserCacheDir(); err == nil {
		if path := filepath.Join(cache, "whitewater", name); ensureLink(t.GOROOT, path) == nil {
			return path, nil
		}
	}
	path := filepath.Join(temporary, name)
	if err := ensureLink(t.GOROOT, path); err != nil {
		return "", fmt.Errorf("cannot link to the toolchain in the module cache: %w\n%s", err, installRemedy)
	}
	return path, nil
}

// ensureLink also succeeds if an earlier or concurrent build made the link.
func ensureLink(target, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	err := os.Symlink(target, path)
	if existing, _ := os.Readlink(path); existing == target {
		return nil
	}
	return err
}

// command runs exactly this toolchain, with root as its GOROOT.
func (t toolchain) command(root string, arguments ...string) *exec.Cmd {
	// The command on PATH may be a wrapper that the build depends on.
	if !t.isFallback && root == t.GOROOT {
		return exec.Command("go", arguments...)
	}
	command := exec.Command(filepath.Join(t.GOROOT, "bin", "go"), arguments...)
	command.Env = append(os.Environ(), "GOROOT="+root, "GOTOOLCHAIN=local")
	return command
}
