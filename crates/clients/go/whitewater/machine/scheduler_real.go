//go:build !whitewater

package machine

import (
	"runtime"
	"strings"
	"time"
)

// realScheduler uses Go's own scheduler and the real clock.
type realScheduler struct {
	// deadlockAfter is how long a task must be blocked to count as blocked forever.
	deadlockAfter time.Duration
}

func newScheduler() scheduler { return realScheduler{deadlockAfter: 5 * time.Second} }

func (realScheduler) simulated() bool     { return false }
func (realScheduler) begin(int64, uint64) {}
func (realScheduler) reset()              {}

func (realScheduler) start(t *task) {
	t.exited = make(chan struct{})
	go func() {
		defer close(t.exited)
		var trace [40]byte
		header, _, _ := strings.Cut(string(trace[:runtime.Stack(trace[:], false)]), "[")
		t.goroutine.Store(header)
		t.run()
	}()
}

func (s realScheduler) wait(t *task, patience patience) (bool, error) {
	// Counting intervals, and not elapsed time, keeps a suspended process from looking blocked.
	var blocked time.Duration
	for interval := 200 * time.Microsecond; ; {
		timer := time.NewTimer(interval)
		select {
		case <-t.exited:
			timer.Stop()
			return true, nil
		case <-timer.C:
		}
		if !waitsForGoroutine(waitReason(s.trace(t))) {
			blocked = 0
		} else if blocked += interval; patience == briefly || blocked >= s.deadlockAfter {
			return false, nil
		}
		if interval < 50*time.Millisecond {
			interval *= 2
		}
	}
}

func (realScheduler) trace(t *task) string {
	header, started := t.goroutine.Load().(string)
	return findTrace(func(trace string) bool { return started && strings.HasPrefix(trace, header) })
}

// waitsForGoroutine is false for a task that computes, sleeps or is in a system call.
func waitsForGoroutine(reason string) bool {
	for _, prefix := range []string{"chan ", "select", "sync.", "semacquire"} {
		if strings.HasPrefix(reason, prefix) {
			return true
		}
	}
	return false
}
