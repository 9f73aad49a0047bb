// Shows where a step hangs. Whitewater kills the program at the step timeout, and quotes its standard error.

package whitewater

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	samplesPerTimeout = 10
	// samplesPerHang leaves time to print the stack on a busy machine.
	samplesPerHang = 5
	maxHangFrames  = 8
)

// simulatedGoroutine returns the ID of the node's goroutine whose turn it is, or 0.
var simulatedGoroutine = func() uint64 { return 0 }

// hangWatch samples a counter, because a timer for each step would cost more than many steps do.
type hangWatch struct {
	// edges counts the beginnings and ends of steps, so it is odd during one.
	edges     atomic.Uint32
	stepEnded chan struct{}
}

func watchForHangs() *hangWatch {
	w := &hangWatch{stepEnded: make(chan struct{})}
	millis, _ := strconv.Atoi(os.Getenv("WHITEWATER_STEP_TIMEOUT_MS"))
	if millis > 0 && os.Getenv("WHITEWATER_DEBUG") == "" {
		go w.watch(time.Duration(millis) * time.Millisecond / samplesPerTimeout)
	}
	return w
}

func (w *hangWatch) beginStep() { w.edges.Add(1) }

func (w *hangWatch) endStep() {
	w.edges.Add(1)
	select {
	case w.stepEnded <- struct{}{}:
	default:
	}
}

func (w *hangWatch) watch(interval time.Duration) {
	var last, repeats uint32
	for {
		time.Sleep(interval)
		if edges := w.edges.Load(); edges != last || edges%2 == 0 {
			last, repeats = edges, 0
			continue
		}
		repeats++
		traces := otherGoroutines()
		if areAllBlocked(traces) {
			// Go reports a deadlock itself, but only once this goroutine is blocked too.
			<-w.stepEnded
		} else if repeats == samplesPerHang {
			fmt.Fprint(os.Stderr, describeHang(traces))
			<-w.stepEnded
		}
	}
}

// otherGoroutines returns the stack trace of each goroutine but the caller.
func otherGoroutines() []string {
	for size := 1 << 16; ; size *= 4 {
		buffer := make([]byte, size)
		if used := runtime.Stack(buffer, true); used < size {
			return strings.Split(string(buffer[:used]), "\n\n")[1:]
		}
	}
}

func areAllBlocked(traces []string) bool {
	blocked := regexp.MustCompile(`^goroutine \d+ \[(chan |select|sync\.|semacquire)`)
	for _, trace := range traces {
		if !blocked.MatchString(trace) {
			return false
		}
	}
	return true
}

// describeHang lists the innermost calls of the goroutine that keeps the step from ending.
func describeHang(traces []string) string {
	marker := ".(*cluster).answered("
	if id := simulatedGoroutine(); id != 0 {
		marker = fmt.Sprintf("\ngoroutine %d [", id)
	}
	frame := regexp.MustCompile(`(?m)^(\S+)\(.*\)\n\t(.*:\d+)`)
	for _, trace := range traces {
		if !strings.Contains("\n"+trace, marker) {
			continue
		}
		text := "the step is still running:\n"
		for _, call := range frame.FindAllStringSubmatch(trace, maxHangFrames) {
			function := strings.ReplaceAll(path.Base(call[1]), "%2e", ".")
			if isEventLoop(function) {
				break
			}
			text += fmt.Sprintf("  at %s (%s)\n", function, path.Base(call[2]))
		}
		return text
	}
	return ""
}
