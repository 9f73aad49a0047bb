package goroutines

import (
	"fmt"
	"path"
	"runtime"
	"strings"
	"time"

	ww "whitewater"
)

// Process is a node from one start to the next crash. Only its own goroutines may use it.
type Process struct {
	// Start has the node's settings, and what it recovered from its disk.
	Start ww.Start
	// Do reports applied entries, snapshots and results. Use Process for messages and writes, and package time
	// for timers.
	Do *ww.Effects

	cluster   *cluster
	scheduler scheduler
	restarts  uint64
	server    Server
	booted    chan struct{}
	state     ww.State
	panicText string
	// deferred handles the messages that wait for the next step.
	deferred []func()
	// spareTimers are stopped, for Call.Wait to reuse.
	spareTimers []*time.Timer
	// The clock starts at offset and runs at rate/normalRate. wakeAt is the time on it for which wakeTimer is set.
	offset, rate, wakeAt time.Duration
	// nextTimer is the time of the earliest timer, or 0. MinWakeInterval keeps wakeAt from preceding nextWake.
	nextTimer, nextWake time.Duration
	// sent counts requests and replies.
	sent int
	storage
	connections
}

const (
	wakeTimer  ww.Timer = 0
	normalRate          = 64
	// maxRealWakeInterval keeps a long election timeout from adding to the latencies that a scenario measures.
	maxRealWakeInterval = 10 * time.Millisecond
)

// restart replaces a node's process. A crashed process gets no events, so it need not be killed earlier.
func (c *cluster) restart(start ww.Start, do *ww.Effects) *Process {
	p := &Process{Start: start, Do: do, cluster: c, rate: normalRate}
	if old := c.processes[start.Node]; old != nil {
		old.scheduler.Kill()
		p.restarts = old.restarts + 1
	}
	// Nodes that seed a generator with the time must get different numbers.
	p.offset = time.Duration(start.Luck % uint64(time.Second))
	if own, scenario := c.config.MaxElectionTimeout, start.ElectionTimeout[1]; own > 0 && scenario > 0 && !start.RealTime {
		p.rate = (own*normalRate + scenario - 1) / scenario
	}
	seed := start.Luck ^ p.restarts<<40
	if p.startedAt = do.Now(); start.Portable {
		// The other release has hosted an unknown number of the node's starts.
		seed = start.Luck ^ uint64(p.startedAt)<<8
	}
	p.scheduler = newScheduler(seed, p.recordPanic)
	if c.config.LargeStacks {
		p.scheduler.SetStackSize(16 << 10)
	}
	c.processes[start.Node] = p
	return p
}

// Option returns the value of one of Program.Options, or fallback if the scenario does not set it.
func (p *Process) Option(name string, fallback uint64) uint64 {
	if value, ok := p.Start.Options[name]; ok {
		return value
	}
	return fallback
}

// AdvanceClock moves the process's clock forward, as after a pause. The timers that it passes fire in this step.
// It implements ForceTimeout for a Raft whose election timer is out of reach.
func (p *Process) AdvanceClock(d time.Duration) { p.offset += d }

// DelayGoroutines makes each new goroutine of this process start as much later as delay returns. It must not block.
func (p *Process) DelayGoroutines(delay func() time.Duration) {
	p.scheduler.WrapGo(func(f func()) func() {
		pause := delay()
		if pause == 0 {
			return f
		}
		return func() {
			time.Sleep(pause)
			f()
		}
	})
}

// BeforeLock makes a goroutine call f, which may block, before it locks a mutex in the size bytes at address.
func (p *Process) BeforeLock(address, size uintptr, f func()) {
	p.scheduler.BeforeLock(address, size, f)
}

// skipToElection holds the node's messages while its timers fire, until it sends something.
func (p *Process) skipToElection() {
	p.catchUp()
	limit, sent := p.now()+2*p.MaxElectionTimeout(), p.sent
	for p.nextTimer != 0 && p.nextTimer <= limit && p.sent == sent {
		if p.nextTimer > p.now() {
			p.AdvanceClock(p.nextTimer - p.now())
		}
		p.nextTimer = p.runUntilBlocked(p.now(), nil)
	}
	p.wakeAt = 0
	p.step(nil)
}

// MaxElectionTimeout returns the max election timeout on the process's clock: the Raft's own, or else the scenario's.
func (p *Process) MaxElectionTimeout() time.Duration {
	if own := p.cluster.config.MaxElectionTimeout; own > 0 && p.Start.RealTime {
		return own
	}
	return p.Start.ElectionTimeout[1] * p.rate / normalRate
}

func (p *Process) minWakeInterval() time.Duration {
	interval := p.cluster.config.MinWakeInterval
	if p.Start.RealTime && interval > maxRealWakeInterval {
		return maxRealWakeInterval
	}
	return interval
}

func (p *Process) now() time.Duration { return p.offset + p.Do.Now()*p.rate/normalRate }

// toScenario converts a duration on the process's clock, rounding up.
func (p *Process) toScenario(d time.Duration) time.Duration {
	return (d*normalRate + p.rate - 1) / p.rate
}

// handle is step for a function that needs the server.
func (p *Process) handle(f func()) {
	p.step(func() {
		<-p.booted
		f()
	})
}

// step starts f unless it is nil, runs all goroutines until they block, and reads the resulting state.
func (p *Process) step(f func()) {
	p.catchUp()
	now := p.now()
	for _, receive := range p.deferred {
		p.runUntilBlocked(now, receive)
	}
	p.deferred = nil
	p.runUntilBlocked(now, f)
	for now != p.now() {
		now, p.wakeAt = p.now(), 0
		p.runUntilBlocked(now, nil)
	}
	returned := false
	p.nextTimer = p.runUntilBlocked(now, func() { p.state, returned = p.readState(), true })
	if !returned {
		panic("Server.State blocked; read the fields without locking, because no other goroutine is running")
	}
	p.wroteTerm = false
	wakeAt := p.nextTimer
	if wakeAt != 0 && wakeAt < p.nextWake {
		wakeAt = p.nextWake
	}
	if wakeAt != 0 && wakeAt != p.wakeAt {
		delay := wakeAt - now
		if delay > time.Hour { // A sleep of math.MaxInt64 must not overflow.
			delay = time.Hour
		}
		p.Do.SetTimer(wakeTimer, p.toScenario(delay))
	}
	p.wakeAt = wakeAt
}

// catchUp fires the timers that MinWakeInterval has postponed, each at its own time, so that a Raft that counts
// its sleeps keeps its pace. Timers that are late because of a pause or a clock jump fire together, as usual.
func (p *Process) catchUp() {
	for p.nextTimer != 0 && p.nextTimer < p.wakeAt && p.nextTimer < p.now() {
		p.nextTimer = p.runUntilBlocked(p.nextTimer, nil)
	}
}

func (p *Process) runUntilBlocked(now time.Duration, f func()) (nextTimer time.Duration) {
	if before := p.cluster.config.BeforeStep; before != nil {
		before(p)
	}
	next := p.scheduler.Step(int64(now), f)
	if p.panicText != "" {
		panic(p.panicText)
	}
	return time.Duration(next)
}

func (p *Process) readState() ww.State {
	if p.server != nil {
		return p.server.State()
	}
	// The commit index is not known yet: some Rafts start with that of their snapshot, and others with 0.
	return ww.State{Term: p.written.Term, LastApplied: p.lastIncluded(p.written)}
}

// recordPanic runs on the panicking goroutine. It keeps the first panic, which would have ended a real process.
func (p *Process) recordPanic(value any) {
	if p.panicText != "" {
		return
	}
	p.panicText = fmt.Sprint("in a goroutine: ", value)
	calls := make([]uintptr, 30)
	frames := runtime.CallersFrames(calls[:runtime.Callers(2, calls)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		owner, _, _ := strings.Cut(frame.Function, ".")
		if owner != "runtime" && owner != "reflect" && !isKit(frame.Function) {
			function := strings.ReplaceAll(frame.Function, "%2e", ".")
			p.panicText += fmt.Sprintf("\n  at %s (%s:%d)", function, path.Base(frame.File), frame.Line)
		}
	}
}
