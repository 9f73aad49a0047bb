package hashicorp

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/store"
)

// spy is an in-memory store that records its writes.
type spy struct {
	*raft.InmemStore
	raft.SnapshotStore
	calls []string
	// failures counts how often each write fails.
	failures  map[string]int
	monotonic bool
	// edit changes what GetLog returns.
	edit func(*raft.Log)
	// unreadable is the index of a snapshot that does not open.
	unreadable uint64
}

func newSpy(t *testing.T) *spy {
	snapshots, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
	check(t, err)
	return &spy{InmemStore: raft.NewInmemStore(), SnapshotStore: snapshots, edit: func(*raft.Log) {}}
}

func (s *spy) record(write func() error, call ...any) error {
	text := strings.TrimSpace(fmt.Sprintln(call...))
	s.calls = append(s.calls, text)
	if s.failures[text] > 0 {
		s.failures[text]--
		return errors.New("no space")
	}
	return write()
}

func (s *spy) IsMonotonic() bool { return s.monotonic }

func (s *spy) Set(key, value []byte) error {
	return s.record(func() error { return s.InmemStore.Set(key, value) }, string(key))
}

func (s *spy) SetUint64(key []byte, value uint64) error {
	return s.record(func() error { return s.InmemStore.SetUint64(key, value) }, string(key), value)
}

func (s *spy) StoreLog(log *raft.Log) error {
	return s.record(func() error { return s.InmemStore.StoreLog(log) }, "StoreLog", log.Index)
}

func (s *spy) StoreLogs(logs []*raft.Log) error {
	return s.record(func() error { return s.InmemStore.StoreLogs(logs) }, "StoreLogs", logs[0].Index)
}

func (s *spy) DeleteRange(min, max uint64) error {
	return s.record(func() error { return s.InmemStore.DeleteRange(min, max) }, "DeleteRange", min, max)
}

func (s *spy) GetLog(index uint64, log *raft.Log) error {
	defer s.edit(log)
	return s.InmemStore.GetLog(index, log)
}

func (s *spy) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.SnapshotStore.Open(id)
	if err == nil && meta.Index == s.unreadable {
		source.Close()
		return nil, nil, errors.New("CRC mismatch")
	}
	return meta, source, err
}

func (s *spy) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64,
	transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, at, transport)
	return spySink{sink, s}, err
}

type spySink struct {
	raft.SnapshotSink
	spy *spy
}

func (s spySink) Close() error  { return s.spy.record(s.SnapshotSink.Close, "Close") }
func (s spySink) Cancel() error { return s.spy.record(s.SnapshotSink.Cancel, "Cancel") }

func load[S any](opened S) (*node, store.State, error) {
	n, _ := Spec[S]{Open: func(string) (S, error) { return opened, nil }}.open("")
	state, err := n.Load()
	return n, state, err
}

// start returns a node with the entries 1 to last, whose earlier calls are forgotten.
func start(t *testing.T, last uint64) (*node, *spy) {
	s := newSpy(t)
	n, _, err := load(s)
	check(t, err)
	for index := uint64(1); index <= last; index++ {
		check(t, n.Append(entry(index)))
	}
	s.calls = nil
	return n, s
}

func entry(index uint64) []store.Entry {
	return []store.Entry{{Index: index, Term: 1, Data: []byte("x")}}
}

func snapshot(index uint64) store.Snapshot {
	return store.Snapshot{Index: index, Term: 1, Data: []byte("state")}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func expect(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func expectText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%v lacks %q", got, want)
	}
}

func TestPartsFollowTheDeclaredTypes(t *testing.T) {
	expect(t, Spec[*raft.InmemStore]{}.parts(), []store.Part{"vote", "log"})
	expect(t, Spec[*raft.FileSnapshotStore]{}.parts(), []store.Part{"snapshot"})
	openSnapshots := func(string) (raft.SnapshotStore, error) { return nil, nil }
	expect(t, Spec[raft.LogStore]{OpenSnapshots: openSnapshots}.parts(), []store.Part{"log", "snapshot"})
	expectText(t, Spec[int]{Open: func(string) (int, error) { return 0, nil }}.validate(), "Spec.Open returns int")
}

func TestVoteIsWrittenInTheLibrarysOrder(t *testing.T) {
	n, s := start(t, 0)
	check(t, n.Vote(1, 2), n.Vote(2, 0), n.Vote(2, 3))
	expect(t, s.calls, []string{
		"CurrentTerm 1", "LastVoteTerm 1", "LastVoteCand", "CurrentTerm 2", "LastVoteTerm 2", "LastVoteCand",
	})
}

func TestInterruptedVoteLoadsNoEarlierCandidate(t *testing.T) {
	for failing, want := range map[string]store.State{
		"CurrentTerm 2":  {Term: 1, Vote: 2},
		"LastVoteTerm 2": {Term: 2},
		"LastVoteCand":   {Term: 2},
		"":               {Term: 2, Vote: 3},
	} {
		n, s := start(t, 0)
		check(t, n.Vote(1, 2))
		s.failures = map[string]int{failing: 1}
		expect(t, n.Vote(2, 3) != nil, failing != "")
		_, state, err := load(s)
		check(t, err)
		expect(t, state, want)
	}
}

func TestOnlyTheExactNotFoundTextIsAMissingKey(t *testing.T) {
	expect(t, isFailure(errors.New("not found")), false)
	expect(t, isFailure(errors.New("key not found")), true)
}

func TestAppendIsRetriedOnceAndAFailureIsNeverAcknowledged(t *testing.T) {
	n, s := start(t, 0)
	s.failures = map[string]int{"StoreLog 1": 1, "StoreLogs 2": 2}
	check(t, n.Append(entry(1)), n.Sync())
	for _, err := range []error{n.Append(entry(2)), n.Append(entry(3)), n.Sync()} {
		expectText(t, err, "StoreLogs: no space")
	}
	expect(t, s.calls, []string{"StoreLog 1", "StoreLog 1", "StoreLogs 2", "StoreLogs 2"})
}

func TestRangesOfALogWithFiveEntries(t *testing.T) {
	for _, test := range []struct {
		compact   uint64
		monotonic bool
		want      []string
	}{
		{3, false, []string{"DeleteRange 1 3"}},
		{5, true, []string{"DeleteRange 1 3"}},
		{6, false, []string{"DeleteRange 1 5"}},
		{7, false, []string{"DeleteRange 1 4"}},
		{7, true, []string{"DeleteRange 1 5"}},
	} {
		n, s := start(t, 5)
		s.monotonic = test.monotonic
		check(t, n.Compact(test.compact, 1))
		expect(t, s.calls, test.want)
	}
	n, s := start(t, 5)
	check(t, n.Truncate(4))
	expect(t, s.calls, []string{"DeleteRange 4 5"})
}

func TestConflictingSnapshotEmptiesOnlyAMonotonicStore(t *testing.T) {
	for monotonic, want := range map[bool][]string{
		false: {"DeleteRange 1 3", "DeleteRange 4 5"},
		true:  {"DeleteRange 1 5"},
	} {
		n, s := start(t, 5)
		s.monotonic = monotonic
		check(t, n.Compact(3, 2), n.Truncate(4))
		expect(t, s.calls, want)
	}
}

func TestStartDoesNotCompact(t *testing.T) {
	_, s := start(t, 5)
	n, _, err := load[raft.LogStore](s)
	check(t, err, n.Compact(6, 1))
	entries, err := n.ReadBack(1, 2)
	check(t, err)
	expect(t, entries, append(entry(1), entry(2)...))
}

func TestGapIsAllowedOnlyBelowTheSnapshot(t *testing.T) {
	n, s := start(t, 1)
	check(t, n.Append(entry(4)))
	_, state, err := load[raft.LogStore](s)
	check(t, err)
	expect(t, state.Log, append(entry(1), entry(4)...))

	check(t, n.Snapshot(snapshot(2)))
	_, _, err = load(s)
	expectText(t, err, "GetLog(3): log not found")

	check(t, n.Snapshot(snapshot(3)))
	_, _, err = load(s)
	check(t, err)
}

func TestDamagedLastIndexEndsTheScan(t *testing.T) {
	n, s := start(t, 1)
	check(t, n.Append(entry(1<<60)))
	_, _, err := load[raft.LogStore](s)
	expectText(t, err, "log not found")
}

func TestChangedFieldIsWrongDataAfterARestart(t *testing.T) {
	edits := map[string]func(*raft.Log){
		"(Type 1 instead of 0) x": func(log *raft.Log) { log.Type = raft.LogNoop },
		`(Extensions ""`:          func(log *raft.Log) { log.Extensions = nil },
		"<x>":                     func(log *raft.Log) { *appendedAt(log) = time.Time{} },
	}
	if hasAppendedAt {
		edits["(AppendedAt"] = func(log *raft.Log) { *appendedAt(log) = time.Unix(1, 0) }
	}
	for want, edit := range edits {
		_, s := start(t, 3)
		s.edit = edit
		_, state, err := load(s)
		check(t, err)
		expectText(t, "<"+string(state.Log[2].Data)+">", want)
	}
}

func TestDroppedExtensionsNameTheOption(t *testing.T) {
	n, s := start(t, 2)
	s.edit = func(log *raft.Log) { log.Extensions = nil }
	expectWrongRead(t, n, n.Append(entry(3)), "Spec.NoExtensions")
	n.failure, n.wrongRead, n.extensions = nil, nil, false
	check(t, n.Append(entry(3)), n.Close())
}

func TestSinkIsClosedAsTheLibraryClosesIt(t *testing.T) {
	n, s := start(t, 2)
	check(t, n.Snapshot(snapshot(1)))
	expect(t, s.calls, []string{"Close", "Close"})

	s.calls = nil
	check(t, n.Snapshot(snapshot(3)))
	expect(t, s.calls, []string{"Close"})

	s.calls, s.failures = nil, map[string]int{"Close": 1}
	expectText(t, n.Snapshot(snapshot(2)), "no space")
	expect(t, s.calls, []string{"Close", "Cancel"})
}

func TestNewestSnapshotThatOpensIsLoaded(t *testing.T) {
	n, s := start(t, 0)
	s.unreadable = 1
	check(t, n.Snapshot(snapshot(1)))
	_, _, err := load(s)
	expectText(t, err, "failed to load any existing snapshots: Open: CRC mismatch")

	check(t, n.Snapshot(snapshot(2)))
	for unreadable, want := range map[uint64]store.Snapshot{0: snapshot(2), 2: snapshot(1)} {
		s.unreadable = unreadable
		_, state, err := load(s)
		check(t, err)
		expect(t, *state.Snapshot, want)
	}
}

type closer struct {
	raft.LogStore
	closed int
}

func (c *closer) Close() error {
	c.closed++
	return nil
}

func TestFirstStoreIsClosedIfTheSecondRefuses(t *testing.T) {
	first := &closer{}
	n, _ := Spec[*closer]{
		Open:       func(string) (*closer, error) { return first, nil },
		OpenStable: func(string) (raft.StableStore, error) { return nil, errors.New("locked") },
	}.open("")
	_, err := n.Load()
	expectText(t, err, "locked")
	check(t, n.Close())
	expect(t, first.closed, 1)
}

func TestSomeSnapshotsAreCanceledFirst(t *testing.T) {
	n, s := start(t, 0)
	check(t, n.storeSnapshot(store.Snapshot{Index: cancelPeriod, Term: 1, Data: make([]byte, minCanceledSize)}))
	expect(t, s.calls, []string{"Cancel", "Close"})
}

type neverDeletes struct{ raft.LogStore }

func (neverDeletes) DeleteRange(uint64, uint64) error { return nil }

func TestTruncatedEntryMustNotBeReadable(t *testing.T) {
	n, _ := start(t, 5)
	n.logs = neverDeletes{n.logs}
	expectWrongRead(t, n, n.Truncate(3), "GetLog still returns entry 5")
}

// encodesInPlace stores and returns the right data, but leaves its encoding in the caller's value.
type encodesInPlace struct{ raft.LogStore }

func (e encodesInPlace) StoreLogs(logs []*raft.Log) error {
	stored := *logs[0]
	logs[0].Data = []byte("encoded")
	return e.LogStore.StoreLog(&stored)
}

func TestStoreMustNotChangeItsArgument(t *testing.T) {
	n, _ := start(t, 1)
	n.logs = encodesInPlace{n.logs}
	expectWrongRead(t, n, n.Append(entry(2)), "changed the raft.Log of entry 2")
}
