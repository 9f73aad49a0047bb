// The snapshots that the service takes and restores.

package kit

import (
	"bytes"
	"fmt"

	ww "whitewater"
)

// defaultSnapshotEvery keeps the log short, because every save encodes all of it.
const defaultSnapshotEvery = 50

// snapshotFormat encodes a position, its term and the handle from Do.Capture. A Raft may save it inside a record of its own.
const (
	snapshotPrefix = "snapshot of "
	snapshotFormat = snapshotPrefix + "%d %d %d %q"
)

func (s *Server) snapshotIfDue() {
	every, last := s.Option("snapshot_every", 0), s.delivered
	if every == 0 {
		every = defaultSnapshotEvery
	}
	if s.raft.Snapshot == nil || last.log%every != 0 || last.log != s.applied {
		return
	}
	v := s.inspect()
	// If the Raft does not count its no-ops, the index also names those that follow, and it may compact them too.
	if next, ok := v.entry(last.log + 1); ok && next.Command == "" && last.log != natural(last.applyCh) {
		return
	}
	term := v.snapshotTerm
	if entry, ok := v.entry(last.log); ok {
		term = entry.Term
	}
	s.raft.Snapshot(last.applyCh, fmt.Appendf(nil, snapshotFormat, last.log, last.applyCh, term, s.Do.Capture()))
}

// Restore loads a snapshot that, according to the Raft, ends at index.
func (s *Server) Restore(index int, data []byte) {
	s.Flush()
	last, snapshot := decodeSnapshot(data, index)
	if isApplied := s.delivered.log <= last.log && last.log <= s.applied; !isApplied {
		s.Do.Restore(snapshot)
		s.applied = last.log
	}
	s.delivered = last
}

func decodeSnapshot(data []byte, index int) (last position, snapshot ww.Snapshot) {
	data = data[natural(bytes.Index(data, []byte(snapshotPrefix))):]
	_, err := fmt.Sscanf(string(data), snapshotFormat, &last.log, &last.applyCh, &snapshot.LastTerm, &snapshot.State)
	if err != nil {
		panic(fmt.Sprintf("the snapshot at index %d has lost its data; "+
			"pass it to every Save, and read it back in Make", index))
	}
	if last.log != uint64(index) && last.applyCh != index {
		panic(fmt.Sprintf("the snapshot at index %d has the data of index %d; update both together, "+
			"and check SnapshotIndex in Inspect", index, last.log))
	}
	snapshot.LastIndex = last.log
	return last, snapshot
}
