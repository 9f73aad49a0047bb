package main

// This file adds the client to the build of one test, for a module that does not depend on it.
//
// The client appears as packages of that module, which works alike with vendoring, in a workspace and in GOPATH mode.
// The test file has the build constraint `ignore`, the only one under which `go mod tidy` does not follow its imports.

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// clientFolder is where the client appears, below the tested package.
const clientFolder = "_client"

const labImport, netRPCImport = `"whitewater/lab"`, `"whitewater/netrpc"`

// clientLanguage is the minor version of Go in which the client is written.
const clientLanguage = 19

var (
	// clientPath also matches the names by which the client recognizes its own types and stack frames.
	clientPath       = regexp.MustCompile(`"whitewater["/.]`)
	ignoreConstraint = regexp.MustCompile(`(?m)^\x{feff}?//(go:build| \+build) ignore\b.*`)
)

// testedPackage is part of the output of `go list` for the current folder.
type testedPackage struct {
	ImportPath string
	Module     *module
}

type module struct{ Path, GoVersion string }

func goList(arguments ...string) ([]byte, error) {
	command := exec.Command("go", append([]string{"list", "-e", "-buildvcs=false"}, arguments...)...)
	command.Stderr = os.Stderr
	text, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return text, nil
}

// addTestFile returns the contents that -file needs, by their apparent paths, and further arguments for go test.
func addTestFile(folder string) (files map[string]string, arguments []string, err error) {
	if source, _ := os.ReadFile(*testFile); strings.Contains(string(source), labImport) {
		return addLabTest(folder)
	}
	var tested testedPackage
	text, err := goList("-json", ".")
	if err == nil {
		err = json.Unmarshal(text, &tested)
	}
	if err == nil {
		files, err = tested.overlayFiles()
	}
	return files, tested.compilerFlags(), err
}

func (p testedPackage) overlayFiles() (map[string]string, error) {
	files := map[string]string{}
	source, err := os.ReadFile(*testFile)
	// An ordinary test file uses the module's own copy of the client.
	if err != nil || !ignoreConstraint.Match(source) {
		return files, err
	}
	// These kits need none of the package's own tests, which may have dependencies or open sockets.
	if strings.Contains(string(source), labImport) || strings.Contains(string(source), netRPCImport) {
		tests, _ := filepath.Glob("*_test.go")
		for _, path := range tests {
			files[path] = omitted
		}
	}
	if files[*testFile], err = p.relocateImports(ignoreConstraint.ReplaceAllString(string(source), "")); err != nil {
		return nil, err
	}
	client := os.DirFS(*clientSource)
	return files, fs.WalkDir(client, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		text, err := fs.ReadFile(client, path)
		files[filepath.Join(clientFolder, "whitewater", path)] = p.relocate(string(text))
		return err
	})
}

// relocateImports leaves the test's own strings, and its line numbers, as they are.
func (p testedPackage) relocateImports(source string) (string, error) {
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, *testFile, source, parser.ImportsOnly)
	if err != nil {
		return "", err
	}
	end := positions.Position(parsed.End()).Offset
	return p.relocate(source[:end]) + source[end:], nil
}

func (p testedPackage) relocate(source string) string {
	return clientPath.ReplaceAllStringFunc(source, func(path string) string {
		return `"` + p.ImportPath + "/" + clientFolder + "/" + path[1:]
	})
}

// compilerFlags has one flag at most, because only the last that matches a package applies.
func (p testedPackage) compilerFlags() []string {
	var flags []string
	root := p.ImportPath
	if p.Module != nil {
		root = p.Module.Path
		if language, _ := parseVersion(p.Module.GoVersion); language.minor < clientLanguage {
			flags = append(flags, fmt.Sprint("-lang=go1.", clientLanguage))
		}
	}
	if *debug {
		flags = append(flags, "-N", "-l")
	}
	if flags == nil {
		return nil
	}
	return []string{"-gcflags=" + root + "/...=" + strings.Join(flags, " ")}
}

// needsCgo ignores the standard library, which also works without cgo.
func needsCgo(overlay string) (bool, error) {
	text, err := goList("-overlay", overlay, "-deps", "-test", "-f", "{{if and .CgoFiles (not .Standard)}}cgo{{end}}", ".")
	return strings.Contains(string(text), "cgo"), err
}

var tagsFlag = regexp.MustCompile(`(?:^|\s)--?tags=(\S*)`)

// buildTags includes those of GOFLAGS, which the flag -tags would otherwise replace.
func buildTags(tools toolchain, isDeterministic bool) string {
	list := *tags
	// As in the go command, the last one counts.
	if matches := tagsFlag.FindAllStringSubmatch(tools.GOFLAGS, -1); matches != nil {
		list += "," + matches[len(matches)-1][1]
	}
	if isDeterministic {
		list += ",whitewater"
	}
	return list
}
