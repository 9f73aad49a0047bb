package program

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
)

const maxFrames = 5

const goexitMessage = "the call ended its goroutine, as t.Fatal does"

var hiddenPrefixes = []string{
	"whitewater/internal/", "whitewater/machine.", "whitewater/machine/", "whitewater/store.", "whitewater/store/",
	// With -trimpath, only its name identifies a function of the standard library.
	"runtime.", "runtime/", "sync.", "internal/",
}

// PanicError describes a recovered panic. It must be called on the panicking goroutine.
func PanicError(value any) error {
	return fmt.Errorf("panic: %v%s", value, UserFrames(string(debug.Stack())))
}

// GoexitError describes a call that has not returned, although recover has returned nil. It must be called on its goroutine.
func GoexitError() error {
	trace := string(debug.Stack())
	// Without a module, or if its go line is below 1.21, panic(nil) looks the same to recover.
	if !strings.Contains(trace, "\nruntime.Goexit(") {
		return PanicError(nil)
	}
	return fmt.Errorf("%s%s", goexitMessage, UserFrames(trace))
}

// UserFrames lists the top frames outside the standard library and the clients, each after a newline. It drops
// addresses and goroutine numbers, so that a replay gives the same text.
func UserFrames(trace string) string {
	var frames []string
	lines := strings.Split(trace, "\n")
	for i := 1; i < len(lines) && len(frames) < maxFrames; i++ {
		arguments := strings.LastIndex(lines[i-1], "(")
		if !strings.HasPrefix(lines[i], "\t") || arguments < 0 || strings.HasPrefix(lines[i-1], "created by ") {
			continue
		}
		function := strings.ReplaceAll(lines[i-1][:arguments], "%2e", ".")
		place, _, _ := strings.Cut(lines[i][1:], " +0x")
		if isUserCode(function, place) {
			frames = append(frames, "\n  at "+path.Base(function)+" ("+path.Base(place)+")")
		}
	}
	return strings.Join(frames, "")
}

func isUserCode(function, place string) bool {
	for _, prefix := range hiddenPrefixes {
		if strings.HasPrefix(function, prefix) {
			return false
		}
	}
	return function != "panic" && !strings.HasPrefix(place, standardLibrary())
}

// standardLibrary returns the folder of the standard library's source, as it appears in stack traces.
func standardLibrary() string {
	pc := reflect.ValueOf(strings.Fields).Pointer()
	file, _ := runtime.FuncForPC(pc).FileLine(pc)
	return path.Dir(path.Dir(file)) + "/"
}
