// Command simbuild compiles a program that uses whitewater/goroutines or whitewater/machine, with a deterministic
// Go runtime:
//
//	go run whitewater/simbuild -o raft .
//	go run whitewater/simbuild -test -o machine.test .
//
// It passes patched copies of some standard library files to `go build -overlay`. The Go installation is not
// modified. Arguments after `--` go to `go build`.
//
// If it cannot patch the selected Go release, it has the go command download one that it can, as GOTOOLCHAIN allows.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

var (
	output  = flag.String("o", "raft", "the `file` to write")
	tags    = flag.String("tags", "", "additional build `tags`, separated by commas")
	include = flag.String("include", "", "`folders` to compile as if copied into this one, separated by commas")
	exclude = flag.String("exclude", "", "`names` of files that -include omits, separated by commas")
	test    = flag.Bool("test", false, "compile the package's tests, as go test -c does")
	cgo     = flag.Bool("cgo", false, "allow cgo; C code keeps the real clock and has no crash points")

	// The whitewater command passes these.
	testFile     = flag.String("file", "", "compile this folder's tests with this `file`, with cgo if they need it")
	clientSource = flag.String("client", "", "the `folder` with the client for -file")
	plain        = flag.Bool("plain", false, "use Go's own runtime")
	debug        = flag.Bool("debug", false, "with -file, do not optimize the module")
)

func main() {
	flag.Parse()
	if err := build(); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func build() error {
	folder, err := os.MkdirTemp("", "whitewater-overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	tools, patches, err := chooseRuntime(folder)
	if err != nil {
		return err
	}
	root, err := tools.overlayRoot(folder)
	if err != nil {
		return err
	}
	files, flags := map[string]string{}, []string(nil)
	if *testFile != "" {
		*test = true
		if files, flags, err = addTestFile(folder); err != nil {
			return err
		}
	}
	for name, text := range patches {
		files[filepath.Join(root, "src", name)] = text
	}
	overlay, err := writeOverlay(files, folder)
	if err == nil && *testFile != "" {
		*cgo, err = needsCgo(overlay)
	}
	if err != nil {
		return err
	}
	flags = append(flags, "-buildvcs=false", "-overlay", overlay, "-tags", buildTags(tools, patches != nil))
	return compile(tools, root, flags)
}

// chooseRuntime returns no patches for Go's own runtime.
func chooseRuntime(folder string) (toolchain, map[string]string, error) {
	if !*plain {
		tools, patches, err := chooseToolchain(folder)
		if err == nil || *testFile == "" {
			return tools, patches, err
		}
		// Most tests work without it, and each says what it then lacks.
		fmt.Fprintf(os.Stderr, "warning: building without the simulated clock and automatic crash points:\n%v\n", err)
	}
	tools, err := findToolchain("")
	return tools, nil, err
}

func compile(tools toolchain, root string, flags []string) error {
	arguments := []string{"build"}
	if *test {
		arguments = []string{"test", "-c", "-vet=off"}
	}
	arguments = append(append(append(arguments, flags...), "-o", *output), flag.Args()...)
	command := tools.command(root, arguments...)
	command.Env, command.Stderr = append(command.Environ(), "CGO_ENABLED=0"), os.Stderr
	if *cgo {
		command.Env = append(command.Env, "CGO_ENABLED=1")
	}
	if err := command.Run(); err != nil {
		return fmt.Errorf("go %s: %w", arguments[0], err)
	}
	// For a package without tests, go test succeeds and writes nothing.
	if _, err := os.Stat(*output); *test && err != nil {
		return fmt.Errorf("go test did not write %s; name a package that has a _test.go file", *output)
	}
	return nil
}

// omitted is the text of a file that the build must not see.
const omitted = ""

// writeOverlay returns the file for `go build -overlay`. Go's build cache depends on contents, not on folder.
func writeOverlay(files map[string]string, folder string) (string, error) {
	replace, err := includedFiles()
	if err != nil {
		return "", err
	}
	for name, text := range files {
		if text == omitted {
			replace[name] = ""
			continue
		}
		path := filepath.Join(folder, strconv.Itoa(len(replace))+".go")
		replace[name] = path
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(folder, "overlay.json")
	return path, os.WriteFile(path, text, 0o600)
}

// includedFiles maps the apparent path of each file of -include to its real path.
func includedFiles() (map[string]string, error) {
	files := map[string]string{}
	for _, folder := range strings.FieldsFunc(*include, func(r rune) bool { return r == ',' }) {
		entries, err := os.ReadDir(folder)
		if err != nil {
			return nil, fmt.Errorf("%w; move this project, or correct -include in its build command", err)
		}
		for _, entry := range entries {
			name := entry.Name()
			if filepath.Ext(name) == ".go" && !strings.Contains(","+*exclude+",", ","+name+",") {
				files[filepath.Join(filepath.Base(folder), name)] = filepath.Join(folder, name)
			}
		}
	}
	return files, nil
}
