package machine

import (
	"bytes"
	"errors"
	"fmt"
	"io"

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
	// crashed is true if the current call reached its crash point.
	crashed bool
}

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
	out.messages("omitted", p.dumper.Omitted())
	if p.spec.Applied == nil {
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
		command = p.spec.Command(newRandom(r.Seed, r.RunSeed, r.Client, r.Serial), p.machine)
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

func (p *replica[M]) snapshot(out *response) error {
	if err := p.releaseSnapshot(); err != nil {
		return err
	}
	var snapshot Snapshot
	var declined error
	if err := p.run("Snapshot", func() { snapshot, declined = p.calls.Snapshot(p.machine) }); err != nil {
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

func (p *replica[M]) persist(out *response) error {
	snapshot, err := p.persistSnapshot()
	switch {
	case err != nil:
		return err
	case errors.Is(snapshot.err, ErrDeclined):
		out.message("declined", snapshot.err.Error())
	case snapshot.err != nil:
		return fmt.Errorf("Persist failed: %w", snapshot.err)
	default:
		out.bytes("data", snapshot.data.Bytes())
	}
	return nil
}

func (p *replica[M]) restore(r *request, out *response) error {
	data := &snapshotReader{rest: r.Data, short: mix(r.Seed)&1 == 0}
	restored := false
	err := p.change("Restore", r, out, func() error {
		if err := p.calls.Restore(p.machine, r.Index, r.Term, data); err != nil {
			return fmt.Errorf("Restore failed: %w", err)
		}
		restored = true
		return nil
	})
	if err != nil && !restored && data.short {
		return fmt.Errorf("%w\n  the reads were short, as a file's or a connection's may be; "+
			"if Restore calls Read, use io.ReadFull or io.ReadAll", err)
	}
	return err
}

// snapshotReader returns only half of what it could from each Read if short is true, as io.Reader allows.
type snapshotReader struct {
	rest  []byte
	short bool
}

func (r *snapshotReader) Read(buffer []byte) (int, error) {
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	if len(buffer) > len(r.rest) {
		buffer = buffer[:len(r.rest)]
	}
	if r.short {
		buffer = buffer[:(len(buffer)+1)/2]
	}
	count := copy(buffer, r.rest)
	r.rest = r.rest[count:]
	return count, nil
}

func (p *replica[M]) close() error {
	// After a panic or a deadlock, the machine's locks may be held.
	if p.failure != nil {
		return nil
	}
	if err := p.releaseSnapshot(); err != nil || p.spec.Close == nil {
		return err
	}
	return p.run("Close", func() { p.spec.Close(p.machine) })
}

// change runs a call that may crash, and adds the resulting state to the response.
func (p *replica[M]) change(name string, r *request, out *response, call func() error) error {
	var callErr, copyErr error
	p.env.crash.arm(p.env.Dir, r.Crash)
	err := p.run(name, func() { callErr = call() })
	p.crashed, copyErr = p.env.crash.disarm()
	switch {
	case err != nil:
		return err
	case callErr != nil:
		return callErr
	case copyErr != nil:
		return fmt.Errorf("cannot copy the replica's folder at a crash point: %w", copyErr)
	}
	return p.observe(out)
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
