package machine

import (
	"path"
	"reflect"
	"runtime"
	"strings"
)

const maxFrames = 5

// findTrace returns the stack trace of the first goroutine that matches, or "".
func findTrace(matches func(trace string) bool) string {
	buffer := make([]byte, 32<<10)
	size := runtime.Stack(buffer, true)
	for size == len(buffer) {
		buffer = make([]byte, 4*size)
		size = runtime.Stack(buffer, true)
	}
	for _, trace := range strings.Split(string(buffer[:size]), "\n\n") {
		if matches(trace) {
			return trace
		}
	}
	return ""
}

// waitReason returns "chan receive" for a trace that starts with "goroutine 7 [chan receive (durable), 2 minutes]:".
func waitReason(trace string) string {
	_, reason, _ := strings.Cut(trace, "[")
	if end := strings.IndexAny(reason, ",]"); end >= 0 {
		reason = reason[:end]
	}
	return strings.TrimSuffix(reason, " (durable)")
}

// userFrames lists the top frames outside the standard library and this client, each after a newline. It drops
// addresses and goroutine numbers, so that a replay gives the same text.
func userFrames(trace string) string {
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
	// With -trimpath, only its name identifies a function of the standard library.
	for _, prefix := range []string{"whitewater/machine.", "whitewater/machine/", "runtime.", "runtime/", "sync.", "internal/"} {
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
