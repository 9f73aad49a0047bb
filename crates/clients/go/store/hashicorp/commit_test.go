package hashicorp

import (
	"testing"

	"github.com/hashicorp/raft"
)

// tracker keeps its commit index apart from the entries, and does not limit it to the last index.
type tracker struct {
	*spy
	dir            string
	staged, stored uint64
}

func (s *tracker) GetCommitIndex() (uint64, error) { return s.stored, nil }

func (s *tracker) StageCommitIndex(index uint64) error {
	return s.record(func() error { s.staged = index; return nil }, "Stage", index)
}

func (s *tracker) StoreLogs(logs []*raft.Log) error {
	s.stored = s.staged
	return s.spy.StoreLogs(logs)
}

// restart returns a new node, and the data that it reports for the last entry.
func (s *tracker) restart(t *testing.T, spec Spec[raft.LogStore]) (n *node, lastData string) {
	spec.Open = func(string) (raft.LogStore, error) { return s, nil }
	n, _ = spec.open(s.dir)
	state, err := n.Load()
	check(t, err)
	for _, entry := range state.Log {
		lastData = string(entry.Data)
	}
	return n, lastData
}

func TestEveryAttemptStagesTheCommitIndex(t *testing.T) {
	for disabled, want := range map[bool][]string{
		false: {"StoreLog 1", "Stage 1", "StoreLogs 2", "Stage 1", "StoreLogs 2"},
		true:  {"StoreLog 1", "StoreLogs 2", "StoreLogs 2"},
	} {
		s := &tracker{spy: newSpy(t)}
		s.failures = map[string]int{"StoreLogs 2": 1}
		n, _ := s.restart(t, Spec[raft.LogStore]{NoCommitTracking: disabled})
		check(t, n.Append(entry(1)), n.Compact(1, 1), n.Append(entry(2)))
		expect(t, s.calls, want)
	}
}

func TestOnlyATruncationExcusesANewerCommitIndex(t *testing.T) {
	s := &tracker{spy: newSpy(t), dir: t.TempDir()}
	lastDataWith := func(stored uint64) string {
		s.stored = stored
		_, data := s.restart(t, Spec[raft.LogStore]{})
		return data
	}
	n, _ := s.restart(t, Spec[raft.LogStore]{})
	check(t, n.Append(entry(1)), n.Append(entry(2)), n.Compact(1, 1))
	expect(t, lastDataWith(1), "(commit index 1, not 0) x")

	check(t, n.Append(entry(3)))
	expect(t, lastDataWith(0), "(commit index 0, not 1) x")
	expect(t, lastDataWith(1), "x")

	check(t, n.Truncate(3))
	expect(t, lastDataWith(0), "x")
	expect(t, lastDataWith(1), "x")
	expect(t, lastDataWith(2), "(commit index 2, not 0) x")
}
