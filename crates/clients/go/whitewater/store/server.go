package store

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime/debug"
	"strings"
	"time"

	"whitewater/internal/program"
)

// closeTimeout limits the wait for Close after a panic, which may have left a lock held.
const closeTimeout = 200 * time.Millisecond

// server answers requests. It hosts one store at a time.
type server[S Store] struct {
	spec Spec[S]
	// store is nil unless a store is open.
	store Store
	// panicked is the panic that ended the store. A real process would have died, so only Close is called after it.
	panicked error
	// call names the request in progress.
	call string
}

func (s *server[S]) serve(in io.Reader, out io.Writer) error {
	defer s.discard()
	// The program may have printed an unfinished line before it called Serve.
	if _, err := io.WriteString(out, "\n"); err != nil {
		return err
	}
	lines, responses := bufio.NewScanner(in), json.NewEncoder(out)
	lines.Buffer(make([]byte, 64<<10), math.MaxInt)
	for {
		// A goroutine for each request would wake a second thread each time, so one lasts until the store ends it.
		result := <-start(func() error { return s.answerAll(lines, responses) })
		if result.returned {
			return result.err
		}
		if s.panicked = result.err; s.call == "open" {
			s.discard()
		}
		if err := responses.Encode(response{Reply: s.call, Error: result.err.Error()}); err != nil {
			return err
		}
	}
}

func (s *server[S]) answerAll(lines *bufio.Scanner, responses *json.Encoder) error {
	for lines.Scan() {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			return fmt.Errorf("standard input: %w; only `whitewater test` should start this program", err)
		}
		s.call = r.Call
		if err := responses.Encode(s.answer(&r)); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (s *server[S]) answer(r *request) response {
	answer := response{Reply: r.Call}
	if err := s.dispatch(r, &answer); err != nil {
		answer.WrongRead = errors.As(err, new(program.WrongRead))
		// An empty message would be omitted, and read as success.
		if answer.Error = err.Error(); answer.Error == "" {
			answer.Error = fmt.Sprintf("%T without a message", err)
		}
	}
	return answer
}

func (s *server[S]) dispatch(r *request, answer *response) error {
	switch {
	case r.Call == "hello":
		return s.hello(r, answer)
	case r.Call == "open":
		return s.open(r.Dir, answer)
	case r.Call == "close":
		return s.close()
	case s.store == nil:
		return fmt.Errorf("received %q, but the store is not open", r.Call)
	case s.panicked != nil:
		return s.panicked
	case r.Call == "read":
		entries, err := s.store.(LogReader).ReadBack(r.First, r.Last)
		answer.setState(State{Log: entries})
		return err
	}
	return write(s.store, r)
}

func (s *server[S]) hello(r *request, answer *response) error {
	if r.Protocol != protocolVersion {
		return fmt.Errorf("this client speaks protocol %d, not %d; update the folder whitewater/store",
			protocolVersion, r.Protocol)
	}
	if s.spec.Open == nil {
		return errors.New("Spec.Open is nil; set it to a function that opens the store")
	}
	parts, err := selectParts(typeOf[S](), s.spec.Parts)
	if err != nil {
		return err
	}
	if answer.Name = s.spec.Name; answer.Name == "" {
		answer.Name = strings.TrimPrefix(typeOf[S]().String(), "*")
	}
	answer.Parts, answer.Atomic, answer.DetectsCorruption = parts, s.spec.Atomic, s.spec.DetectsCorruption
	answer.Retries, answer.Revision, answer.Limits = s.spec.Retries, revision, &s.spec.Limits
	answer.DiscardsConflicts, answer.CompactsAfterOpen = s.spec.DiscardsConflicts, s.spec.CompactsAfterOpen
	answer.LateCompactions = s.spec.LateCompactions
	answer.Reads = typeOf[S]().Implements(typeOf[LogReader]())
	return nil
}

func (s *server[S]) open(dir string, answer *response) error {
	s.discard()
	store, err := s.spec.Open(dir)
	if err != nil {
		return err
	}
	s.store = store
	state, err := store.Load()
	if err != nil {
		// One process opens thousands of folders, so a store that refuses must not keep its files open.
		s.discard()
		return err
	}
	answer.setState(state)
	return nil
}

func write(store Store, r *request) error {
	switch r.Call {
	case "vote":
		return store.(VoteStore).Vote(r.Term, r.Vote)
	case "append":
		return store.(LogStore).Append(r.entries())
	case "truncate":
		return store.(LogStore).Truncate(r.Index)
	case "compact":
		return store.(LogStore).Compact(r.Index, r.Term)
	case "snapshot":
		return store.(SnapshotStore).Snapshot(r.snapshot())
	case "sync":
		return store.Sync()
	}
	return fmt.Errorf("unknown call %q; update the folder whitewater/store", r.Call)
}

func (s *server[S]) close() error {
	store, panicked := s.store, s.panicked
	s.store, s.panicked = nil, nil
	if store == nil {
		return nil
	}
	if panicked == nil {
		return store.Close()
	}
	select {
	case <-start(store.Close):
	case <-time.After(closeTimeout):
	}
	return panicked
}

// discard ignores failures: the store may belong to an earlier run, so a replay would not reproduce them.
func (s *server[S]) discard() {
	if s.store != nil {
		<-start(s.close)
	}
	s.panicked = nil
}

type outcome struct {
	err      error
	returned bool
}

// start calls the user's code on a new goroutine, so that the server survives a panic or a t.Fatal.
func start(call func() error) <-chan outcome {
	done := make(chan outcome, 1)
	go func() {
		// A store that maps a file faults when it reads past an end that a crash has moved.
		debug.SetPanicOnFault(true)
		var result outcome
		defer func() {
			if value := recover(); value != nil {
				result.err = program.PanicError(value)
			} else if !result.returned {
				result.err = program.GoexitError()
			}
			done <- result
		}()
		result = outcome{err: call(), returned: true}
	}()
	return done
}
