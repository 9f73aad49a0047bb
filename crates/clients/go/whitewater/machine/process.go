package machine

import (
	"fmt"
	"sync/atomic"

	"whitewater/internal/program"
)

// scheduler runs the machine's goroutines, on the deterministic runtime or on the ordinary one.
type scheduler interface {
	simulated() bool
	// begin sets the clock and the seed for a request.
	begin(nowMs int64, seed uint64)
	// start runs a task on a new goroutine.
	start(*task)
	// wait returns false if the task stays blocked. An error is a panic in one of the machine's own goroutines.
	wait(*task, patience) (bool, error)
	// trace returns the stack of a blocked task.
	trace(*task) string
	// reset ends the replica's goroutines, if it can.
	reset()
}

// patience says how long a task must be blocked before wait gives up.
type patience int

const (
	// briefly is enough to suspect that the task waits for a snapshot.
	briefly patience = iota
	// fully is enough to report a deadlock.
	fully
)

// task is a call into the user's code.
type task struct {
	call func()
	// background is true for a snapshot that is persisted while another task is blocked.
	background bool
	// goroutine is the start of the task's stack trace, if the scheduler needs it.
	goroutine atomic.Value
	// exited, if the scheduler needs it, is closed after done is set.
	exited chan struct{}
	done   atomic.Bool
	// err may be read once done is set.
	err error
}

func (t *task) run() {
	returned := false
	defer func() {
		if value := recover(); value != nil {
			t.err = program.PanicError(value)
		} else if !returned {
			t.err = program.GoexitError()
		}
		t.done.Store(true)
	}()
	t.call()
	returned = true
}

// process runs the calls of one replica, and owns its pending snapshot, on which they may block.
type process struct {
	scheduler scheduler
	pending   *pendingSnapshot
	// failure is the panic or deadlock that ended the replica.
	failure error
}

// pendingSnapshot is a snapshot that Whitewater has not yet asked to persist.
type pendingSnapshot struct {
	Snapshot
	// early is set if persisting had to start before that request.
	early *task
	sink  snapshotWriter
	err   error
}

func (s *pendingSnapshot) persist() {
	defer s.release()
	s.err = s.Persist(&s.sink)
}

func (s *pendingSnapshot) release() {
	if s.Release != nil {
		s.Release()
	}
}

// run calls the user's code, and turns a panic or a deadlock into an error.
func (p *process) run(name string, call func()) error {
	if p.failure == nil {
		t := &task{call: call}
		p.scheduler.start(t)
		p.failure = p.finish(name, t)
	}
	return p.failure
}

func (p *process) finish(name string, t *task) error {
	if s := p.pending; s != nil && s.early == nil {
		done, err := p.scheduler.wait(t, briefly)
		if err != nil {
			return err
		}
		// A machine may hold a lock from Snapshot until Release. A library persists concurrently, which frees it.
		if !done {
			s.early = &task{call: s.persist, background: true}
			p.scheduler.start(s.early)
		}
	}
	done, err := p.scheduler.wait(t, fully)
	switch s := p.pending; {
	case err != nil:
		return err
	case s != nil && s.early != nil && s.early.done.Load() && s.early.err != nil:
		return s.early.err
	case !done:
		trace := p.scheduler.trace(t)
		return fmt.Errorf("%s blocks forever (%s)%s", name, waitReason(trace), program.UserFrames(trace))
	}
	return t.err
}

// persistSnapshot persists and releases the pending snapshot.
func (p *process) persistSnapshot(failAt *int) error {
	// A snapshot that had to start early is already writing.
	if p.pending.early == nil {
		p.pending.sink.failAt = failAt
	}
	return p.endSnapshot("Persist", p.pending.persist)
}

// releaseSnapshot discards the pending snapshot, if there is one.
func (p *process) releaseSnapshot() error {
	if p.pending == nil {
		return nil
	}
	return p.endSnapshot("Release", p.pending.release)
}

func (p *process) endSnapshot(name string, end func()) error {
	early := p.pending.early
	p.pending = nil
	if early == nil {
		return p.run(name, end)
	}
	if p.failure == nil {
		p.failure = p.finish("Persist", early)
	}
	return p.failure
}
