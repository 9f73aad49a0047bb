//go:build whitewater

package machine

import (
	"os"
	"runtime"
	"strings"
	"time"

	"whitewater/internal/program"
)

// simScheduler uses the type Sim that simbuild adds to package runtime.
type simScheduler struct {
	sim *runtime.Sim
	// now and nextTimer count from simEpoch. nextTimer is 0 if no timer is set.
	now, nextTimer time.Duration
	panicked       error
}

// simEpoch is the Unix time, in milliseconds, at which the clock of a Sim reads 0.
const simEpoch = 946684800_000

// maxWait is how far the clock may advance for one blocked call.
const maxWait = time.Hour

// maxTimers bounds the work for a blocked call in a machine with a ticker.
var maxTimers = [...]int{briefly: 100, fully: 20_000}

func newScheduler() scheduler {
	runtime.GOMAXPROCS(1)
	os.SimBeforeChange = beforeFileChange
	s := &simScheduler{}
	s.sim = runtime.NewSim(0, func(value any) {
		// The first panic would have ended a real process.
		if s.panicked == nil {
			s.panicked = program.PanicError(value)
		}
	})
	// Each call has a new goroutine. With a small stack, growing it takes a fifth of a small machine's time.
	s.sim.SetStackSize(32 << 10)
	return s
}

func (*simScheduler) simulated() bool { return true }

func (s *simScheduler) begin(nowMs int64, seed uint64) {
	s.advanceTo(time.Duration(nowMs-simEpoch) * time.Millisecond)
	s.sim.Reseed(seed)
}

// advanceTo keeps the clock monotonic. A call that slept may have passed the time of the next request.
func (s *simScheduler) advanceTo(now time.Duration) {
	if now > s.now {
		s.now = now
	}
}

func (s *simScheduler) reset() {
	s.sim.Reset()
	*s = simScheduler{sim: s.sim}
}

func (s *simScheduler) start(t *task) {
	if t.background {
		s.step(func() { runInBackground(t) })
	} else {
		s.step(t.run)
	}
}

// runInBackground marks the stack of a background task.
//
//go:noinline
func runInBackground(t *task) { t.run() }

func (s *simScheduler) step(f func()) { s.nextTimer = time.Duration(s.sim.Step(int64(s.now), f)) }

func (s *simScheduler) wait(t *task, patience patience) (bool, error) {
	blocked := func() bool { return !t.done.Load() && s.panicked == nil }
	deadline := s.now + maxWait
	for n := maxTimers[patience]; blocked() && n > 0; n-- {
		// Goroutines that package initializers started are outside the Sim, and run only while it yields.
		runtime.Gosched()
		if s.step(nil); !blocked() || s.nextTimer == 0 || s.nextTimer > deadline {
			break
		}
		s.advanceTo(s.nextTimer)
		s.step(nil)
	}
	return t.done.Load(), s.panicked
}

func (*simScheduler) trace(t *task) string {
	return findTrace(func(trace string) bool {
		return strings.Contains(trace, "machine.(*task).run(") &&
			strings.Contains(trace, "machine.runInBackground(") == t.background
	})
}
