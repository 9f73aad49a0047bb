package hashicorp

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"whitewater/internal/program"
)

// expectWrongRead checks that a write is acknowledged, and that every later request fails.
func expectWrongRead(t *testing.T, n *node, writeErr error, want string) {
	t.Helper()
	check(t, writeErr, n.Sync())
	_, readErr := n.ReadBack(1, 1)
	for _, err := range []error{readErr, n.Vote(9, 0), n.Close()} {
		expectText(t, err, want)
	}
}

func TestCorrectStoreIsReadBack(t *testing.T) {
	n, _ := start(t, 5)
	check(t, n.Vote(1, 2), n.Snapshot(snapshot(3)), n.Compact(3, 1), n.Snapshot(snapshot(9)), n.Close())
}

type staleTerm struct{ raft.StableStore }

func (staleTerm) GetUint64([]byte) (uint64, error) { return 0, nil }

func TestNewVoteMustBeReadable(t *testing.T) {
	n, s := start(t, 0)
	n.stable = staleTerm{s}
	expectWrongRead(t, n, n.Vote(1, 2), "an old vote")
}

type staleList struct{ raft.SnapshotStore }

func (staleList) List() ([]*raft.SnapshotMeta, error) { return nil, nil }

func TestNewSnapshotMustBeListedAndReadable(t *testing.T) {
	n, s := start(t, 0)
	n.snapshots = staleList{s}
	expectWrongRead(t, n, n.Snapshot(snapshot(1)), "List does not begin with snapshot 1")

	n, s = start(t, 0)
	s.unreadable = 1
	expectWrongRead(t, n, n.Snapshot(snapshot(1)), "by the sink's ID: Open: CRC mismatch")
}

type wrapsErrors struct{ raft.LogStore }

func (s wrapsErrors) GetLog(index uint64, log *raft.Log) error {
	return callError(fmt.Sprint(index), s.LogStore.GetLog(index, log))
}

func TestCompactedEntryNeedsTheExactError(t *testing.T) {
	n, s := start(t, 5)
	n.logs = wrapsErrors{s}
	expectWrongRead(t, n, n.Compact(3, 1), "raft.ErrLogNotFound itself")
}

func TestWrongReadAfterARetryIsNoDiskError(t *testing.T) {
	for failures := 0; failures <= 1; failures++ {
		n, s := start(t, 1)
		s.failures, s.edit = map[string]int{"StoreLogs 2": failures}, func(log *raft.Log) { log.Term++ }
		check(t, n.Append(entry(2)))
		if err := n.Close(); err == nil || errors.As(err, new(program.WrongRead)) != (failures == 1) {
			t.Errorf("after %d failures: %#v", failures, err)
		}
	}
}

// keepsFailedBatch stores a batch of several entries, and then reports an error.
type keepsFailedBatch struct{ raft.LogStore }

func (s keepsFailedBatch) StoreLogs(logs []*raft.Log) error {
	if err := s.LogStore.StoreLogs(logs); err != nil || len(logs) == 1 {
		return err
	}
	return errors.New("no space")
}

func TestRetryOmitsEntriesThatTheStoreReturns(t *testing.T) {
	n, s := start(t, 1)
	n.logs = keepsFailedBatch{s}
	check(t, n.Append(append(entry(2), entry(3)...)), n.Close())
	if calls := fmt.Sprint(s.calls); calls != "[StoreLogs 2 StoreLogs 3]" {
		t.Error(calls)
	}
}
