package hashicorp

// These tests give the same events to the real library and to the adapter.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

// follower is a real node, whose leader is the test. It uses no network.
type follower struct {
	*raft.Raft
	t         *testing.T
	fsm       raft.FSM
	logs      *raft.InmemStore
	snapshots raft.SnapshotStore
	leader    *raft.InmemTransport
}

var header = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startFollower(t *testing.T, fsm raft.FSM) *follower {
	snapshots, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
	check(t, err)
	f := &follower{t: t, fsm: fsm, logs: raft.NewInmemStore(), snapshots: snapshots}
	f.start()
	t.Cleanup(func() { _ = f.Shutdown().Error() })
	return f
}

func (f *follower) start() {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "n2", io.Discard, 0
	config.HeartbeatTimeout, config.ElectionTimeout, config.SnapshotThreshold = time.Hour, time.Hour, math.MaxUint64
	address, transport := raft.NewInmemTransport("n2")
	_, f.leader = raft.NewInmemTransportWithTimeout("n1", time.Minute)
	f.leader.Connect(address, transport)
	node, err := raft.NewRaft(config, f.fsm, f.logs, f.logs, f.snapshots, transport)
	check(f.t, err)
	f.Raft = node
}

// commit sends the first entries of the log, with no-ops in their gaps.
func (f *follower) commit(entries ...machine.Entry) {
	request := raft.AppendEntriesRequest{RPCHeader: header, Term: 1, Leader: []byte("n1")}
	for _, entry := range entries {
		for request.LeaderCommitIndex++; request.LeaderCommitIndex < entry.Index; request.LeaderCommitIndex++ {
			request.Entries = append(request.Entries, &raft.Log{Index: request.LeaderCommitIndex, Term: 1, Type: raft.LogNoop})
		}
		request.Entries = append(request.Entries, newLog(entry, nil))
	}
	check(f.t, f.leader.AppendEntries("n2", "n2", &request, &raft.AppendEntriesResponse{}))
}

// snapshot waits until the node has applied an entry, which it does in the background.
func (f *follower) snapshot() error {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if err := f.Snapshot().Error(); err != raft.ErrNothingNewToSnapshot || time.Now().After(deadline) {
			return err
		}
	}
}

func (f *follower) install(index uint64, data string) error {
	request := raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: 1, Term: 1, Leader: []byte("n1"), LastLogIndex: index, LastLogTerm: 1,
		Configuration: raft.EncodeConfiguration(configuration([]int{1, 2})), ConfigurationIndex: 1, Size: int64(len(data)),
	}
	return f.leader.InstallSnapshot("n2", "n2", &request, &raft.InstallSnapshotResponse{}, strings.NewReader(data))
}

// recorder notes every call. Its Restore leaves the last byte for later.
type recorder struct {
	*plain
	source io.Reader
}

func (r *recorder) Snapshot() (raft.FSMSnapshot, error) {
	r.record("snapshot")
	return r.plain, nil
}

func (r *recorder) Restore(source io.ReadCloser) error {
	// This is more than the library buffers.
	data, err := io.ReadAll(io.LimitReader(source, 1<<16))
	r.source = source
	r.record("restore ", len(data))
	return err
}

func (r *recorder) readLate() {
	_, err := io.ReadAll(r.source)
	r.record("source is closed: ", err != nil)
}

type storingRecorder struct{ *recorder }

func (s storingRecorder) StoreConfiguration(index uint64, c raft.Configuration) {
	s.record("store ", index, c)
}

type batchingRecorder struct{ storingRecorder }

func (b batchingRecorder) ApplyBatch(logs []*raft.Log) []any {
	for _, log := range logs {
		b.record("batch of ", len(logs), ": ", log.Index, log.Type)
	}
	return make([]any, len(logs))
}

func TestCallsAreThoseOfTheLibrary(t *testing.T) {
	entries := []machine.Entry{{Index: 1, Term: 1, Voters: []int{1, 2}}, {Index: 3, Term: 1}, {Index: 5, Term: 1}}
	data := strings.Repeat("x", 1<<17)
	r := &recorder{plain: &plain{}}
	r.persist = func(raft.SnapshotSink) error { r.record("persist"); return nil }
	for _, fsm := range []raft.FSM{r, storingRecorder{r}, batchingRecorder{storingRecorder{r}}} {
		r.calls = nil
		f := startFollower(t, fsm)
		f.commit(entries...)
		check(t, f.snapshot())
		check(t, f.install(9, data))
		check(t, f.Shutdown().Error())
		r.readLate()
		// An InmemStore reports a wrong last index once it has been emptied twice.
		f.logs = raft.NewInmemStore()
		f.start()
		r.readLate()
		want := fmt.Sprintf("%q", r.calls)

		r.calls = nil
		_, calls := adapt(machine.Spec[raft.FSM]{}, nil)
		calls.Apply(fsm, entries, func(any) {})
		captured, err := calls.Snapshot(fsm)
		check(t, err)
		check(t, captured.Persist(io.Discard))
		captured.Release()
		for i := 0; i < 2; i++ {
			check(t, calls.Restore(fsm, 9, 1, strings.NewReader(data)))
			r.readLate()
		}
		if got := fmt.Sprintf("%q", r.calls); got != want {
			t.Errorf("%T:\nadapter %s\nlibrary %s", fsm, got, want)
		}
	}
}

// persistIn has a step for each letter: Write, Close, Abort with Cancel, and return an Error.
func persistIn(steps string) *plain {
	return &plain{persist: func(sink raft.SnapshotSink) (err error) {
		for _, step := range steps {
			switch step {
			case 'W':
				_, err = sink.Write([]byte("x"))
			case 'C':
				err = sink.Close()
			case 'A':
				err = sink.Cancel()
			case 'E':
				err = errors.New("not now")
			}
		}
		return err
	}}
}

// libraryOutcome returns "stored" and the data, "declined" if the log is intact, or "lost".
func libraryOutcome(t *testing.T, fsm raft.FSM) string {
	f := startFollower(t, fsm)
	f.commit(machine.Entry{Index: 1, Term: 1})
	_ = f.snapshot()
	listed, err := f.snapshots.List()
	check(t, err)
	if len(listed) > 0 {
		return fmt.Sprint("stored ", listed[0].Size)
	}
	if f.logs.GetLog(1, &raft.Log{}) == nil {
		return "declined"
	}
	return "lost"
}

func adapterOutcome(fsm raft.FSM) string {
	var data bytes.Buffer
	_, calls := adapt(machine.Spec[raft.FSM]{}, nil)
	captured, _ := calls.Snapshot(fsm)
	switch err := captured.Persist(&data); {
	case err == nil:
		return fmt.Sprint("stored ", data.Len())
	case errors.Is(err, machine.ErrDeclined):
		return "declined"
	}
	return "lost"
}

func TestPersistHasTheLibrarysOutcome(t *testing.T) {
	for _, steps := range []string{"W", "WC", "WCA", "WCW", "A", "WA", "AC", "AW", "AE", "WAE"} {
		want, outcomes := libraryOutcome(t, persistIn(steps)), map[string]bool{}
		// Only some sinks buffer, as the library's does. The others report a late write.
		for i := 0; i < 64; i++ {
			outcomes[adapterOutcome(persistIn(steps))] = true
		}
		if hasLateWrite := len(steps) > 1 && strings.HasSuffix(steps, "W"); !outcomes[want] || len(outcomes) > 1 && !hasLateWrite {
			t.Errorf("%s: adapter %v, library %s", steps, outcomes, want)
		}
	}
}
