package hashicorp

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"whitewater/store"
)

// node stands in for a raft.Raft. The stores that are not tested are nil.
type node struct {
	construct  func() error
	extensions bool

	logs      raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	closers   []io.Closer
	commits   commitTracker

	currentTerm uint64
	// lastIndex is the last index that was stored. As in the library, compaction does not change it.
	lastIndex uint64
	// lastTerm is the term of that entry.
	lastTerm uint64
	// hasWritten is false until the first write after Load.
	hasWritten bool
	// hasRetried is true once a StoreLogs has succeeded at its second attempt.
	hasRetried bool
	// failure is the first error of a write. Sync does nothing, so without this it would acknowledge that write.
	failure error
	// wrongRead is the first write that could not be read back.
	wrongRead error
}

// Load reads the stores in the order of raft.NewRaft.
func (n *node) Load() (state store.State, err error) {
	if err = n.construct(); err != nil {
		return state, err
	}
	if n.stable != nil {
		if n.currentTerm, err = n.stable.GetUint64(keyCurrentTerm); isFailure(err) {
			return state, callError("GetUint64(CurrentTerm)", err)
		}
	}
	if n.logs != nil {
		if err = n.loadLastIndex(); err != nil {
			return state, err
		}
	}
	if n.stable != nil {
		// The library stores the term again at every start.
		if err = n.setCurrentTerm(n.currentTerm); err != nil {
			return state, err
		}
		state.Term = n.currentTerm
		if state.Vote, err = n.loadVote(); err != nil {
			return state, err
		}
	}
	if n.snapshots != nil {
		if state.Snapshot, err = n.loadSnapshot(); err != nil {
			return state, err
		}
	}
	if n.logs == nil {
		return state, nil
	}
	wrongCommit, err := n.commits.load(n.logs, n.lastIndex)
	if err != nil {
		return state, err
	}
	if state.Log, err = n.loadLog(state.Snapshot); len(state.Log) > 0 {
		// The commit index counts as a field of the last entry.
		last := &state.Log[len(state.Log)-1]
		last.Data = markChanged(last.Data, wrongCommit)
	}
	return state, err
}

func (n *node) Vote(term, vote uint64) error {
	return n.write(func() error { return n.storeVote(term, vote) })
}

func (n *node) Append(entries []store.Entry) error {
	return n.write(func() error { return n.storeLogs(entries) })
}

func (n *node) Truncate(index uint64) error {
	// A conflicting snapshot has already emptied a monotonic store.
	if index > n.lastIndex {
		return n.failure
	}
	return n.write(func() error { return n.deleteSuffix(index) })
}

func (n *node) ReadBack(first, last uint64) (entries []store.Entry, _ error) {
	if n.wrongRead != nil {
		return nil, n.wrongRead
	}
	for index := first; index <= last; index++ {
		log, err := n.getLog(index)
		if err != nil {
			return nil, n.readError(getLogError(index, err))
		}
		entries = append(entries, n.newEntry(log))
	}
	return entries, nil
}

func (n *node) Compact(index, term uint64) error {
	n.commits.advance(index)
	// raft.NewRaft does not finish an interrupted compaction. A monotonic store needs that before it can accept the next
	// entry, and is not to blame if the library omits it.
	if !n.hasWritten && !n.isMonotonic() {
		return nil
	}
	return n.write(func() error { return n.compactLogs(index, term) })
}

func (n *node) Snapshot(snapshot store.Snapshot) error {
	return n.write(func() error { return n.storeSnapshot(snapshot) })
}

// Sync calls no store, because the library expects each write to be durable when it returns.
func (n *node) Sync() error {
	if n.failure != nil {
		return n.failure
	}
	n.failure = n.wrongRead
	return nil
}

// verify keeps the error of a read until its write is acknowledged. Returned at once, it would pass for the report of
// a disk error that the store has in fact ignored.
func (n *node) verify(err error) {
	if n.wrongRead == nil {
		n.wrongRead = err
	}
}

func (n *node) Close() error {
	err := n.wrongRead
	for i := len(n.closers) - 1; i >= 0; i-- {
		if closeErr := n.closers[i].Close(); err == nil {
			err = callError("Close", closeErr)
		}
	}
	n.closers = nil
	return err
}

func (n *node) write(call func() error) error {
	if n.failure == nil {
		n.failure, n.hasWritten = call(), true
	}
	return n.failure
}

// callError names the store's method in its error. It returns nil for nil.
func callError(call string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", call, err)
}
