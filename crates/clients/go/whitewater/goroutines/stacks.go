// Shows where the goroutines of a stalled node are blocked.

package goroutines

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"sort"
	"strings"

	ww "whitewater"
)

// waits describes why a goroutine is blocked, by a part of the runtime's reason. The most suspicious come first.
var waits = []struct{ reason, verb, object string }{
	{"Mutex", "wait", " for a mutex"},
	{"chan send", "send", " on a channel"},
	{"WaitGroup", "wait", " for a WaitGroup"},
	{"Cond", "wait", " for a condition"},
	{"chan receive", "receive", " from a channel"},
	{"select", "select", ""},
	{"reply", "wait", " for a reply"},
	{"disk", "wait", " for the disk"},
	{"sleep", "sleep", ""},
	{"", "wait", ""},
}

// blockage is an index into waits, and a place in the user's code.
type blockage struct {
	wait  int
	place string
}

func (n node) Stacks() (lines []string) {
	if reporter, ok := n.server.(ww.StackReporter); ok {
		lines = reporter.Stacks()
	}
	var found []blockage
	counts := map[blockage]int{}
	n.scheduler.Stacks(func(reason string, calls []uintptr) {
		if b, ok := findBlockage(reason, calls); ok {
			if counts[b]++; counts[b] == 1 {
				found = append(found, b)
			}
		}
	})
	sort.Slice(found, func(i, j int) bool {
		a, b := found[i], found[j]
		return a.wait < b.wait || a.wait == b.wait && a.place < b.place
	})
	for _, b := range found {
		wait, noun := waits[b.wait], "goroutines"
		if counts[b] == 1 {
			wait.verb, noun = wait.verb+"s", "goroutine"
		}
		lines = append(lines, fmt.Sprintf("%d %s %s%s in %s", counts[b], noun, wait.verb, wait.object, b.place))
	}
	return lines
}

// Caller returns the function, file and line at which the tested code has called into the kit.
func (p *Process) Caller() string {
	calls := make([]uintptr, 32)
	b, _ := findBlockage("reply", calls[:runtime.Callers(2, calls)])
	return b.place
}

// findBlockage returns false for a goroutine that is of no interest.
func findBlockage(reason string, calls []uintptr) (b blockage, ok bool) {
	frames := runtime.CallersFrames(calls)
	for more := len(calls) > 0; more; {
		var frame runtime.Frame
		switch frame, more = frames.Next(); {
		case frame.Function == "whitewater/goroutines.(*Call).WaitUnless", frame.Function == "net/rpc.(*Client).Call":
			reason = "reply"
		case frame.Function == "whitewater/goroutines.(*Process).Sync":
			reason = "disk"
		case strings.HasPrefix(frame.Function, "net.(*TCPListener).Accept"):
			return b, false
		case !isKit(frame.Function) && !isStandard(frame):
			for !strings.Contains(reason, waits[b.wait].reason) {
				b.wait++
			}
			_, function, _ := strings.Cut(path.Base(frame.Function), ".")
			b.place = fmt.Sprintf("%s (%s:%d)", function, path.Base(frame.File), frame.Line)
			return b, true
		}
	}
	return b, false
}

func isKit(function string) bool {
	return strings.HasPrefix(function, "whitewater/") || strings.HasSuffix(function, "labrpc.(*ClientEnd).Call")
}

func isStandard(frame runtime.Frame) bool {
	pc := reflect.ValueOf(strings.Fields).Pointer()
	file, _ := runtime.FuncForPC(pc).FileLine(pc)
	if root := strings.TrimSuffix(file, "strings/strings.go"); root != "" {
		return strings.HasPrefix(frame.File, root)
	}
	// With -trimpath, only its name identifies a package.
	top, _, _ := strings.Cut(frame.File, "/")
	return top == "runtime" || top == "internal" || top == "sync" || top == "reflect" || top == "net"
}
