package launcher

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// whitewaterTests selects the files to run. A word in the name says what each tests: machine, store or raft.
const whitewaterTests = "whitewater_*_test.go"

// TestWhitewater has the whitewater command compile and run each file. WHITEWATER_ARGS adds arguments, such as
// "--profile ci".
func TestWhitewater(t *testing.T) {
	if os.Getenv("WHITEWATER_STEP_TIMEOUT_MS") != "" {
		t.Skip("Whitewater has started this process")
	}
	command := os.Getenv("WHITEWATER")
	if command == "" {
		command = "whitewater"
	}
	if _, err := exec.LookPath(command); err != nil {
		t.Fatalf("%v\ninstall Whitewater's wheel with pip, or run `cargo install --path crates/cli` in its source; "+
			"or set WHITEWATER to the command's path", err)
	}
	root, folder := whitewaterModuleRoot(t)
	files, _ := filepath.Glob(whitewaterTests)
	if len(files) == 0 {
		t.Fatalf("this package has no file %s; run `whitewater new .` in its folder", whitewaterTests)
	}
	for _, file := range files {
		path := filepath.Join(folder, file)
		name := strings.TrimSuffix(strings.TrimPrefix(file, "whitewater_"), "_test.go")
		t.Run(name, func(t *testing.T) {
			kind := strings.Split(name, "_")[0]
			option := map[string]string{"machine": "--machine", "store": "--store", "raft": "--program"}[kind]
			if option == "" {
				t.Fatalf("in the name of %s, replace %q with machine, store or raft", path, kind)
			}
			run := exec.Command(command, "test", "--progress=none", option, path)
			run.Args, run.Dir = append(run.Args, strings.Fields(os.Getenv("WHITEWATER_ARGS"))...), root
			run.Env = append(os.Environ(), whitewaterBuildTags()...)
			report, err := run.CombinedOutput()
			if run.ProcessState.ExitCode() == 4 && strings.Contains(run.String(), " --regressions") {
				defer t.Skip("it has no regressions")
			} else if err != nil {
				t.Fatalf("%v; paths start at %s\n%s", err, root, report)
			}
			t.Logf("\n%s", report)
			if kind == "raft" {
				t.Log("not tested: errors that a Raft reports with t.Error; panic instead")
			}
			if build, ok := debug.ReadBuildInfo(); !ok || len(build.Settings) == 0 {
				t.Log("not tested: code that needs the flag -tags, which this Go hides; put it in GOFLAGS")
			}
			whitewaterDisableCache(t, filepath.Join(root, ".whitewater", "uncached"))
		})
	}
}

// whitewaterBuildTags passes the tags of this test on to the build, and to the suggested commands.
func whitewaterBuildTags() []string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			if flag := "-tags=" + setting.Value; setting.Key == "-tags" {
				return []string{"GOFLAGS=" + flag + " " + os.Getenv("GOFLAGS"), "WHITEWATER_SETTING=GOFLAGS=" + flag}
			}
		}
	}
	return nil
}

// whitewaterModuleRoot returns the module's folder, and the path from there to this package.
func whitewaterModuleRoot(t *testing.T) (root, folder string) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for root = here; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			return root, folder
		}
		folder = filepath.Join(filepath.Base(root), folder)
	}
	return here, ""
}

// whitewaterDisableCache keeps go test, which cannot see what the command reads, from reusing a pass. It caches no
// test that has opened a file from the future.
func whitewaterDisableCache(t *testing.T, path string) {
	file, err := os.Create(path)
	if err == nil {
		err = file.Close()
	}
	if err == nil {
		err = os.Chtimes(path, time.Now(), time.Now().AddDate(0, 0, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
}
