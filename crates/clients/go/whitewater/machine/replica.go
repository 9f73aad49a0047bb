package machine

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"whitewater/machine/internal/dump"
)

// replica is a machine from one start to the next. The functions that it passes to run never touch the response,
// because one that was given up as blocked may still wake up.
type replica[M any] struct {
	spec  *Spec[M]
	calls *Calls[M]
	process
	env     *Env
	machine M
	dumper  *dump.Dumper
	results []byte
	faults  reachedFaults
	// shutdown is closed when Spec.Interrupt has returned. It is nil until that is called.
	shutdown chan struct{}
}

// reachedFaults says which of the requested faults the current call has met.
type reachedFaults struct{ crashed, interrupted, streamFailed bool }

// interruptLead is how long a call waits for Spec.Interrupt, which may in turn wait for the call.
const interruptLead = time.Millisecond

func newReplica[M any](s *server[M], r *request) *replica[M] {
	return &replica[M]{
		spec:    &s.spec,
		calls:   &s.calls,
		process: process{scheduler: s.scheduler},
		env:     &Env{Node: r.Node, Dir: r.Dir},
		dumper:  dump.New(r.Dir),
	}
}

func (p *replica[M]) start(r *request, out *response) error {
	err := p.change("New", r, out, func() error {
		p.machine = p.spec.New(p.env)
		return nil
	})
	if err != nil {
		return err
	}
	out.messages("omitted", append(p.dumper.Omitted(), p.calls.Omitted...))
	return p.reportApplied(out)
}

func (p *replica[M]) reportApplied(out *response) error {
	if p.spec.Applied == nil || p.faults.interrupted {
		return nil
	}
	var applied uint64
	if err := p.run("Applied", func() { applied = p.spec.Applied(p.machine) }); err != nil {
		return err
	}
	out.number("applied", applied)
	return nil
}

func (p *replica[M]) generate(r *request, out *response) error {
	var command []byte
	var text string
	err := p.run("Command", func() {
		random := newRandom(r.Seed, r.RunSeed, r.Client, r.Serial)
		random.Upgrading, random.valueSize = r.Upgrading, r.ValueSize
		command = p.spec.Command(random, p.machine)
		if p.spec.Describe != nil {
			text = p.spec.Describe(command)
		}
	})
	if err != nil {
		return err
	}
	out.bytes("command", command)
	if text != "" {
		out.message("text", text)
	}
	return nil
}

func (p *replica[M]) apply(r *request, out *response) error {
	if err := p.change("Apply", r, out, func() error { return p.applyEntries(r.entries()) }); err != nil {
		return err
	}
	out.raw("results", p.results)
	return nil
}

func (p *replica[M]) applyEntries(entries []Entry) (err error) {
	count := 0
	p.results = append(p.results[:0], '[')
	p.calls.Apply(p.machine, entries, func(result any) {
		if count++; err == nil && count <= len(entries) {
			err = p.addResult(entries[count-1], result)
		}
	})
	p.results = append(bytes.TrimSuffix(p.results, []byte{','}), ']')
	if count != len(entries) {
		return fmt.Errorf("a batch must have one response for each entry\n  entries: %d, responses: %d", len(entries), count)
	}
	return err
}

func (p *replica[M]) addResult(entry Entry, result any) error {
	// The selector may assume the type of a command's result.
	if p.spec.Result != nil && entry.Voters == nil {
		result = p.spec.Result(result)
	}
	text, err := p.dumper.Result(result)
	if err != nil {
		return fmt.Errorf("cannot compare a result: %w; set Spec.Result to select its data", err)
	}
	p.results = append(append(p.results, text...), ',')
	return nil
}

func (p *replica[M]) snapshot(r *request, out *response) error {
	if err := p.releaseSnapshot(); err != nil {
		return err
	}
	var snapshot Snapshot
	var declined error
	capture := func() { snapshot, declined = p.calls.Snapshot(p.machine) }
	if err := p.withFaults(r, func() error { return p.run("Snapshot", capture) }); err != nil {
		return err
	}
	switch {
	case declined != nil:
		out.message("declined", declined.Error())
	case snapshot.Persist == nil:
		return errors.New("Snapshot returned neither a snapshot nor an error")
	default:
		p.pending = &pendingSnapshot{Snapshot: snapshot}
	}
	return nil
}

func (p *replica[M]) persist(r *request, out *response) error {
	snapshot := p.pending
	if snapshot == nil {
		return errors.New(`received "persist" without a pending snapshot`)
	}
	var header []byte
	err := p.withFaults(r, func() error {
		if err := p.persistSnapshot(r.StreamErrorAt); err != nil || snapshot.err != nil || p.calls.SnapshotHeader == nil {
			return err
		}
		return p.run("Persist", func() { header = p.calls.SnapshotHeader() })
	})
	p.faults.streamFailed = snapshot.sink.failed
	switch {
	case err != nil:
		return err
	case errors.Is(snapshot.err, ErrDeclined), snapshot.err != nil && snapshot.sink.failed:
		out.message("declined", snapshot.err.Error())
		return nil
	case snapshot.err != nil:
		return fmt.Errorf("Persist failed: %w", snapshot.err)
	case header != nil:
		out.bytes("data", append(header, snapshot.sink.data.Bytes()...))
	default:
		out.bytes("data", snapshot.sink.data.Bytes())
	}
	return p.reportApplied(out)
}

func (p *replica[M]) restore(r *request, out *response) error {
	// A snapshot is sent again only if it is newer than the applied index.
	if r.Again && p.calls.RequiresSnapshotIndex {
		return fmt.Errorf("the stored applied index is below %d, that of the latest snapshot\n"+
			"  the library cannot start; the index must be in each snapshot, and durable after a sync or a restore", r.Index)
	}
	data := newSnapshotReader(r)
	restored := false
	err := p.change("Restore", r, out, func() error {
		if err := p.calls.Restore(p.machine, r.Index, r.Term, data); err != nil {
			return fmt.Errorf("Restore failed: %w", err)
		}
		restored = true
		return nil
	})
	p.faults.streamFailed = data.failed
	// A library keeps running after a failed restore, and is sent the snapshot again.
	if data.failed && !restored && p.failure == nil {
		out.message("declined", err.Error())
		return nil
	}
	if err != nil && !restored && data.short {
		return fmt.Errorf("%w\n  the reads were short, as a file's or a connection's may be; "+
			"if Restore calls Read, use io.ReadFull or io.ReadAll", err)
	}
	if err != nil {
		return err
	}
	return p.reportApplied(out)
}

func (p *replica[M]) lead(r *request, out *response) error {
	return p.change("Lead", r, out, func() error {
		p.spec.Lead(p.machine, r.Leader)
		return nil
	})
}

func (p *replica[M]) close() error {
	// After a panic or a deadlock, the machine's locks may be held.
	if p.failure != nil {
		return nil
	}
	if err := p.releaseSnapshot(); err != nil || p.spec.Close == nil {
		return err
	}
	return p.run("Close", func() {
		if p.shutdown != nil {
			<-p.shutdown
		}
		p.spec.Close(p.machine)
	})
}

// change runs a call that may crash, and adds the resulting state to the response.
func (p *replica[M]) change(name string, r *request, out *response, call func() error) error {
	var callErr error
	err := p.withFaults(r, func() error { return p.run(name, func() { callErr = call() }) })
	switch {
	case err != nil:
		return err
	case callErr != nil || r.SkipState || p.faults.interrupted:
		return callErr
	}
	return p.observe(out)
}

// withFaults makes a call with the crash or the shutdown that the request asks for.
func (p *replica[M]) withFaults(r *request, call func() error) error {
	var copyErr error
	switch {
	case r.Crash.At > 0:
		p.env.crash.arm(p.env.Dir, r.Crash.At, func() { p.faults.crashed, copyErr = true, copyFolder(p.env.Dir, r.Crash.Dir) })
	case r.InterruptAt == 1:
		// The call returns any failure again.
		_ = p.run("Interrupt", p.interrupt)
	case r.InterruptAt > 1:
		p.env.crash.arm(p.env.Dir, r.InterruptAt-1, p.interrupt)
	}
	err := call()
	p.env.crash.disarm()
	// A shutdown excuses an error, but no panic.
	p.faults.interrupted = p.shutdown != nil && err == nil
	if err == nil && copyErr != nil {
		return fmt.Errorf("cannot copy the replica's folder at a crash point: %w", copyErr)
	}
	return err
}

func (p *replica[M]) interrupt() {
	p.shutdown = make(chan struct{})
	go func() {
		defer close(p.shutdown)
		p.spec.Interrupt(p.machine)
	}()
	select {
	case <-p.shutdown:
	case <-time.After(interruptLead):
	}
}

// observe is a separate call, so that goroutines to which the last call passed work have finished it.
func (p *replica[M]) observe(out *response) error {
	var state []byte
	var dumpErr, violation error
	err := p.run("State or Invariant", func() {
		state, dumpErr = p.dumper.State(p.selectState())
		if p.spec.Invariant != nil {
			violation = p.spec.Invariant(p.machine)
		}
	})
	switch {
	case err != nil:
		return err
	case errors.Is(dumpErr, dump.ErrTooLarge):
		out.flag("state_too_large", true)
	case dumpErr != nil:
		return fmt.Errorf("cannot compare the state: %w; set Spec.State to return the replicated data", dumpErr)
	default:
		out.raw("state", state)
	}
	if violation != nil {
		out.message("invariant", violation.Error())
	}
	return nil
}

func (p *replica[M]) selectState() any {
	if p.spec.State == nil {
		return p.machine
	}
	return p.spec.State(p.machine)
}
