package hashicorp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

type plain struct {
	raft.FSM
	calls   []string
	persist func(raft.SnapshotSink) error
}

func (p *plain) record(call ...any) { p.calls = append(p.calls, fmt.Sprint(call...)) }

func (p *plain) Apply(log *raft.Log) any {
	p.record("apply ", log.Index, " ", string(log.Extensions))
	return "applied"
}

func (p *plain) Snapshot() (raft.FSMSnapshot, error)  { return p, nil }
func (p *plain) Persist(sink raft.SnapshotSink) error { return p.persist(sink) }
func (p *plain) Release()                             { p.record("release") }

type storing struct{ *plain }

func (s storing) StoreConfiguration(index uint64, c raft.Configuration) {
	s.record("store ", index, " ", c.Servers[1].ID)
}

type batching struct{ storing }

func (b batching) ApplyBatch(logs []*raft.Log) []any {
	b.record("batch ", logs[0].Type == raft.LogCommand, logs[1].Type == raft.LogConfiguration)
	return []any{1, 2}
}

func TestEachKindOfFSMGetsTheLibrarysCalls(t *testing.T) {
	adjust := []func(*raft.Log){func(log *raft.Log) { log.Extensions = log.Data }}
	p := &plain{}
	for fsm, want := range map[raft.FSM]string{
		p:                    "[apply 2 x] [applied <nil>]",
		storing{p}:           "[apply 2 x store 3 n3] [applied <nil>]",
		batching{storing{p}}: "[batch true true] [1 2]",
	} {
		var responses []any
		p.calls = nil
		apply(fsm, []*raft.Log{
			newLog(machine.Entry{Index: 2, Command: []byte("x")}, adjust),
			newLog(machine.Entry{Index: 3, Voters: []int{1, 3}}, adjust),
		}, func(response any) { responses = append(responses, response) })
		if got := fmt.Sprint(p.calls, responses); got != want {
			t.Errorf("%T: got %s, want %s", fsm, got, want)
		}
	}
	if mayReceiveConfigurations[*plain]() || !mayReceiveConfigurations[storing]() || !mayReceiveConfigurations[raft.FSM]() {
		t.Error("configurations are declared for the wrong types")
	}
}

func TestAppendedAtIsTheLeadersTime(t *testing.T) {
	now := time.UnixMilli(5)
	field := reflect.ValueOf(*newLog(machine.Entry{Time: now}, nil)).FieldByName("AppendedAt")
	if !field.IsValid() {
		t.Skip("this version of hashicorp/raft has no AppendedAt")
	}
	if field.Interface() != now {
		t.Errorf("got %v", field)
	}
}

type restoring struct {
	raft.FSM
	restore func(io.ReadCloser)
}

func (r restoring) Restore(source io.ReadCloser) error {
	r.restore(source)
	return nil
}

func TestSourceIsWrappedOnceAndCounted(t *testing.T) {
	type unwrapper interface{ WrappedReadCloser() io.ReadCloser }
	err := restore(restoring{restore: func(source io.ReadCloser) {
		_, _ = io.CopyN(io.Discard, source, 2)
		inner := source.(unwrapper).WrappedReadCloser()
		_, isWrappedTwice := inner.(unwrapper)
		rest, _ := io.ReadAll(inner)
		if count := source.(interface{ Count() int64 }).Count(); count != 2 || string(rest) != "ate" || isWrappedTwice {
			t.Errorf("counted %d, then read %q; wrapped twice: %v", count, rest, isWrappedTwice)
		}
	}}, strings.NewReader("state"))
	if err != nil {
		t.Fatal(err)
	}
}

func TestClosedSinkSurvivesAnErrorThatAFaultExcuses(t *testing.T) {
	for _, test := range []struct {
		err                error
		isStopping, isKept bool
	}{
		{context.Canceled, true, true},
		{syscall.ENOSPC, false, true},
		{errors.New("cannot encode"), false, false},
	} {
		fsm := &plain{persist: func(s raft.SnapshotSink) error { s.Close(); return test.err }}
		spec, calls := adapt(machine.Spec[*plain]{New: func(*machine.Env) *plain { return fsm }, Interrupt: func(*plain) {}}, nil)
		// The previous replica's shutdown must not count.
		spec.Interrupt(fsm)
		if spec.New(nil); test.isStopping {
			spec.Interrupt(fsm)
		}
		captured, _ := calls.Snapshot(fsm)
		if err := captured.Persist(io.Discard); (err == nil) != test.isKept || errors.Is(err, machine.ErrDeclined) {
			t.Errorf("%v: got %v", test.err, err)
		}
	}
}
