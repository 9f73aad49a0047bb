package hashicorp

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

type plain struct {
	raft.FSM
	calls    []string
	persist  func(raft.SnapshotSink) error
	released bool
}

func (p *plain) record(call ...any) { p.calls = append(p.calls, fmt.Sprint(call...)) }

func (p *plain) Apply(log *raft.Log) any {
	p.record("apply ", log.Index, " ", string(log.Extensions))
	return "applied"
}

func (p *plain) Snapshot() (raft.FSMSnapshot, error)  { return p, nil }
func (p *plain) Persist(sink raft.SnapshotSink) error { return p.persist(sink) }
func (p *plain) Release()                             { p.released = true }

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
	source io.ReadCloser
}

func (r *restoring) Restore(source io.ReadCloser) error {
	r.source = source
	_, err := io.CopyN(io.Discard, source, 2)
	return err
}

func TestSourceIsWrappedOnceAndCounted(t *testing.T) {
	type unwrapper interface{ WrappedReadCloser() io.ReadCloser }
	fsm := &restoring{}
	if err := restore(fsm, strings.NewReader("state")); err != nil {
		t.Fatal(err)
	}
	inner := fsm.source.(unwrapper).WrappedReadCloser()
	_, isWrappedTwice := inner.(unwrapper)
	rest, _ := io.ReadAll(inner)
	if count := fsm.source.(interface{ Count() int64 }).Count(); count != 2 || string(rest) != "ate" || isWrappedTwice {
		t.Errorf("counted %d, then read %q; wrapped twice: %v", count, rest, isWrappedTwice)
	}
}

func TestSink(t *testing.T) {
	write := func(s raft.SnapshotSink) error {
		_, err := s.Write([]byte("x"))
		return err
	}
	for want, persist := range map[string]func(raft.SnapshotSink) error{
		"x <nil>":                    func(s raft.SnapshotSink) error { defer s.Cancel(); write(s); return s.Close() },
		" the snapshot was canceled": func(s raft.SnapshotSink) error { return s.Cancel() },
		" full":                      func(s raft.SnapshotSink) error { s.Cancel(); return fmt.Errorf("full") },
		" write to the snapshot sink: file already closed": func(s raft.SnapshotSink) error {
			s.Close()
			return write(s)
		},
	} {
		var data strings.Builder
		fsm := &plain{persist: persist}
		captured, _ := snapshot(fsm)
		err := captured.Persist(&data)
		captured.Release()
		if got := fmt.Sprint(data.String(), " ", err); got != want || !fsm.released {
			t.Errorf("got %q, want %q; released: %v", got, want, fsm.released)
		}
	}
}
