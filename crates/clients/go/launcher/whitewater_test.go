package launcher

import (
	"flag"
	"fmt"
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

// whitewaterArguments is the variable that takes your own arguments of go test to the processes that Whitewater starts.
// Each is a quoted string.
const whitewaterArguments = "WHITEWATER_GO_ARGS"

// whitewaterCommandLine is set before any init function or TestMain can parse the flags.
var whitewaterCommandLine = whitewaterAddArguments()

func whitewaterAddArguments() []string {
	for list := strings.NewReader(os.Getenv(whitewaterArguments)); list.Len() > 0; {
		var argument string
		if _, err := fmt.Fscanf(list, "%q", &argument); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v; put each argument in double quotes\n", whitewaterArguments, err)
			os.Exit(2)
		}
		os.Args = append(os.Args, argument)
	}
	return os.Args[1:]
}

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
			progress := "--progress=none"
			if testing.Verbose() {
				progress = "--progress=plain"
			}
			run := exec.Command(command, "test", progress, option, path)
			run.Args, run.Dir = append(run.Args, strings.Fields(os.Getenv("WHITEWATER_ARGS"))...), root
			build := whitewaterBuildSettings()
			run.Env = whitewaterEnvironment(build)
			report, err := whitewaterRun(run)
			if run.ProcessState.ExitCode() == 4 && strings.Contains(run.String(), " --regressions") {
				defer t.Skip("it has no regressions")
			} else if err != nil {
				t.Fatalf("%v; paths start at %s\n%s", err, root, report)
			}
			t.Logf("\n%s", report)
			if kind == "raft" {
				t.Log("not tested: errors that a Raft reports with t.Error; panic instead")
			}
			if build["-trimpath"] == "true" {
				t.Log("not tested: code that needs the flag -ldflags, which -trimpath hides; put it in GOFLAGS")
			}
			if build["-race"] == "true" {
				t.Log("not tested: data races; the flag -race does not reach this file")
			}
			whitewaterDisableCache(t, filepath.Join(root, ".whitewater", "uncached"))
		})
	}
}

// whitewaterRun returns the report. With -v, progress and the first failure appear at once, as a campaign can be long.
func whitewaterRun(run *exec.Cmd) ([]byte, error) {
	if !testing.Verbose() {
		return run.CombinedOutput()
	}
	run.Stderr = os.Stdout
	return run.Output()
}

// whitewaterEnvironment passes the flags of this test on to the build, to its processes and to the suggested commands.
func whitewaterEnvironment(build map[string]string) []string {
	var buildFlags, settings []string
	env := os.Environ()
	if tags := build["-tags"]; tags != "" {
		buildFlags = append(buildFlags, "-tags="+tags)
	}
	if link := build["-ldflags"]; strings.Contains(link, "-X") {
		// GOFLAGS has quotes, but no escapes.
		quote := `"`
		if strings.Contains(link, quote) {
			quote = "'"
		}
		buildFlags = append(buildFlags, quote+"-ldflags="+link+quote)
	}
	if flags := strings.Join(buildFlags, " "); flags != "" {
		env = append(env, "GOFLAGS="+os.Getenv("GOFLAGS")+" "+flags)
		settings = append(settings, "GOFLAGS="+whitewaterQuote(flags))
	}
	if own := whitewaterOwnArguments(); len(own) > 0 {
		list := fmt.Sprintf("%q", own)
		list = list[1 : len(list)-1]
		env = append(env, whitewaterArguments+"="+list)
		settings = append(settings, whitewaterArguments+"="+whitewaterQuote(list))
	}
	if len(settings) > 0 {
		env = append(env, "WHITEWATER_SETTING="+strings.Join(settings, " "))
	}
	return env
}

func whitewaterQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// whitewaterOwnArguments returns the arguments of this process, without the flags of package testing.
func whitewaterOwnArguments() (own []string) {
	for rest := whitewaterCommandLine; len(rest) > 0; {
		name, count := strings.SplitN(strings.TrimLeft(rest[0], "-"), "=", 2), 1
		if known := flag.Lookup(name[0]); known != nil && rest[0][0] == '-' && len(name) == 1 && len(rest) > 1 {
			if value, ok := known.Value.(interface{ IsBoolFlag() bool }); !ok || !value.IsBoolFlag() {
				count = 2
			}
		}
		if !strings.HasPrefix(rest[0], "-") || !strings.HasPrefix(name[0], "test.") {
			own = append(own, rest[:count]...)
		}
		rest = rest[count:]
	}
	return own
}

func whitewaterBuildSettings() map[string]string {
	settings := map[string]string{}
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			settings[setting.Key] = setting.Value
		}
	}
	return settings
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
