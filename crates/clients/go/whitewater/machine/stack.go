package machine

import (
	"runtime"
	"strings"
)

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
