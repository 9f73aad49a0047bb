package machine

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"
)

// server answers requests. It hosts one replica at a time.
type server[M any] struct {
	spec      Spec[M]
	calls     Calls[M]
	scheduler scheduler
	replica   *replica[M]
	response  response
}

func newServer[M any](spec Spec[M], calls Calls[M]) *server[M] {
	return &server[M]{spec: spec, calls: calls, scheduler: newScheduler()}
}

func (s *server[M]) serve(in io.Reader, out io.Writer) error {
	defer s.discard()
	// The program may have printed an unfinished line before it called Serve.
	if _, err := io.WriteString(out, "\n"); err != nil {
		return err
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), math.MaxInt)
	for lines.Scan() {
		var r request
		if err := decodeRequest(lines.Bytes(), &r); err != nil {
			return fmt.Errorf("standard input: %w; only `whitewater test` should start this program", err)
		}
		if _, err := out.Write(s.answer(&r)); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (s *server[M]) answer(r *request) []byte {
	s.response.begin(r.Call)
	err := s.dispatch(r)
	if err != nil {
		s.response.begin(r.Call)
		s.response.message("error", err.Error())
	}
	if s.replica != nil {
		s.response.flag("crashed", s.replica.faults.crashed)
		s.response.flag("interrupted", s.replica.faults.interrupted)
		s.response.flag("stream_failed", s.replica.faults.streamFailed)
		s.replica.faults = reachedFaults{}
	}
	return s.response.end()
}

func (s *server[M]) dispatch(r *request) error {
	switch {
	case r.Call == "hello":
		return s.hello(r)
	case r.Call == "start":
		s.discard()
		s.replica = newReplica(s, r)
	case r.Call == "stop" && s.replica == nil:
		return nil
	case s.replica == nil:
		return fmt.Errorf("received %q before \"start\"", r.Call)
	}
	s.scheduler.begin(r.NowMs, r.Seed)
	switch r.Call {
	case "start":
		return s.replica.start(r, &s.response)
	case "generate":
		return s.replica.generate(r, &s.response)
	case "apply":
		return s.replica.apply(r, &s.response)
	case "snapshot":
		return s.replica.snapshot(r, &s.response)
	case "persist":
		return s.replica.persist(r, &s.response)
	case "restore":
		return s.replica.restore(r, &s.response)
	case "lead":
		return s.replica.lead(r, &s.response)
	case "stop":
		return s.stop()
	}
	return fmt.Errorf("unknown call %q; update the folder whitewater/machine", r.Call)
}

func (s *server[M]) hello(r *request) error {
	if r.Protocol != protocolVersion {
		return fmt.Errorf("this client speaks protocol %d, not %d; update the folder whitewater/machine",
			protocolVersion, r.Protocol)
	}
	if err := s.validate(); err != nil {
		return err
	}
	name := s.spec.Name
	if name == "" {
		name = strings.TrimPrefix(reflect.TypeOf((*M)(nil)).Elem().String(), "*")
	}
	s.response.message("name", name)
	s.response.flag("durable", s.spec.Durable)
	s.response.flag("closes", s.spec.Durable && s.spec.Close != nil)
	s.response.flag("deduplicates", s.spec.Deduplicates)
	s.response.flag("no_snapshots", s.spec.NoSnapshots)
	s.response.flag("configurations", s.calls.Configurations)
	s.response.flag("consecutive_indexes", s.spec.ConsecutiveIndexes)
	s.response.flag("simulated_clock", s.scheduler.simulated())
	s.response.flag("isolated", s.spec.Isolated)
	s.response.flag("streams", true)
	s.response.flag("replays", s.calls.Replays)
	s.response.flag("survives_failed_restore", s.calls.SurvivesFailedRestore)
	s.response.flag("leadership", s.spec.Lead != nil)
	s.response.flag("interruptible", s.spec.Interrupt != nil)
	s.response.flag("rolling_upgrades", s.spec.RollingUpgrades)
	s.response.flag("rollbacks", s.spec.Rollbacks)
	s.response.messages("excludes", s.spec.Excludes)
	s.response.flag("saved_calls", true)
	s.response.number("revision", protocolRevision)
	return nil
}

func (s *server[M]) validate() error {
	switch {
	case s.spec.New == nil:
		return errors.New("Spec.New is nil; set it to a function that starts a replica")
	case s.spec.Command == nil:
		return errors.New("Spec.Command is nil; set it to a function that draws a command")
	case s.spec.Applied != nil && !s.spec.Durable:
		return errors.New("Spec.Applied is for an index that survives restarts; set Spec.Durable, or remove it")
	case s.calls.Apply == nil:
		return errors.New("Calls.Apply is nil; set it to a function that applies entries")
	case !s.spec.NoSnapshots && (s.calls.Snapshot == nil || s.calls.Restore == nil):
		return errors.New("Calls.Snapshot or Calls.Restore is nil; set both, or set Spec.NoSnapshots")
	}
	return nil
}

func (s *server[M]) stop() error {
	err := s.replica.close()
	s.replica = nil
	s.scheduler.reset()
	return err
}

// discard ignores failures: the replica may belong to an earlier run, so a replay would not reproduce them.
func (s *server[M]) discard() {
	if s.replica != nil {
		_ = s.stop()
	}
}
