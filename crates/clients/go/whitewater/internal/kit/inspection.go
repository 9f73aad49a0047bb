// Translates a Raft's fields to the conventions of the paper.

package kit

import (
	"fmt"
	"reflect"

	ww "whitewater"
)

// Inspection is the state of figure 2, as it is in memory and in the Raft's own numbering.
type Inspection struct {
	Leader, Candidate bool
	Term, CommitIndex int
	// ID is the integer or string by which VotedFor would name this node. The default is its position, from 0.
	// A VotedFor that is no node's ID means none. Either may be a pointer.
	ID, VotedFor any
	// Log is a slice of structs or of pointers to them, each with a field for its term. It may start with a placeholder.
	// It may also be a map from index to entry.
	Log any
	// SnapshotIndex and SnapshotTerm identify the last entry that a snapshot has replaced.
	SnapshotIndex, SnapshotTerm int
	// LastApplied is only for a Raft that cannot report its applied entries, because its state machine is built in.
	// The entries up to this index then count as applied.
	LastApplied int
}

// conventions are learned from the first node of a run, whose state is known to be empty.
type conventions struct {
	areKnown, hasCompacted bool
	// isCommitRelative is true if CommitIndex is a position in the compacted log.
	isCommitRelative bool
	// The shifts are 1 for what the Raft counts from 0, where the paper counts from 1.
	termShift, indexShift, snapshotShift, appliedShift int
	// These count the entries before the first real one, without and with a snapshot.
	placeholders, snapshotPlaceholders int
}

func learnConventions(empty Inspection, entries int) conventions {
	if entries > 1 {
		panic(AdapterError("the log of a new node has %d entries; in Inspect, set Log to the part that is in use", entries))
	}
	c := conventions{areKnown: true, placeholders: entries}
	if empty.Term < 0 {
		c.termShift = 1
	}
	if entries == 0 && empty.CommitIndex < 0 {
		c.indexShift = 1
	}
	if empty.SnapshotIndex < 0 {
		c.snapshotShift = c.indexShift
	}
	if empty.LastApplied < 0 {
		c.appliedShift = c.indexShift
	}
	return c
}

// view is an Inspection in Whitewater's numbering. Its log is valid until the Raft runs again.
type view struct {
	role                                           ww.Role
	term, snapshotIndex, snapshotTerm, lastApplied uint64
	vote                                           int
	log                                            memoryLog
	summary                                        summary
}

// Inspect calls the test's function.
func (s *Server) Inspect() Inspection {
	s.isInspecting = true
	defer func() {
		// A deferred call still has the stack of the panic, which the report shows.
		if s.isInspecting {
			panic(AdapterError("Inspect panicked: %v", recover()))
		}
	}()
	raw := s.raft.Inspect()
	s.isInspecting = false
	return raw
}

// AdapterError describes a mistake in the test. Whitewater knows the prefix, and saves no regression of the Raft.
func AdapterError(format string, arguments ...any) string {
	return "AdapterError: " + fmt.Sprintf(format, arguments...)
}

func (s *Server) inspect() view {
	raw := s.Inspect()
	v := view{log: openLog(raw.Log)}
	v.summary = summarize(raw, v.log.length)
	if !run.areKnown {
		run.conventions = learnConventions(raw, v.log.length)
	}
	if raw.Leader {
		v.role = ww.Leader
	} else if raw.Candidate {
		v.role = ww.Candidate
	}
	if !s.isRecovered {
		s.learnID(raw.ID)
	}
	// No election has term 0, so any initial votedFor means none.
	if v.term = natural(raw.Term + run.termShift); v.term > 0 {
		v.vote = run.ids[nameOf(raw.VotedFor)]
	}
	if v.snapshotIndex = natural(raw.SnapshotIndex + run.snapshotShift); v.snapshotIndex > 0 {
		v.snapshotTerm = natural(raw.SnapshotTerm + run.termShift)
	}
	v.lastApplied = natural(raw.LastApplied + run.appliedShift)
	commitIndex := natural(raw.CommitIndex + run.indexShift)
	// The first snapshot of a run is a node's own, and lowers a relative index by exactly its length.
	if !run.hasCompacted && v.snapshotIndex > 0 {
		run.isCommitRelative = commitIndex+v.snapshotIndex == s.commitIndex
		if run.isCommitRelative {
			fmt.Println("whitewater: CommitIndex fell by the snapshot's length, so SnapshotIndex is added to it from here on")
		}
	}
	if run.isCommitRelative {
		commitIndex += v.snapshotIndex
	}
	v.log.skip(s.countPlaceholders(v))
	s.lastIndex = v.lastIndex()
	// In figure 2, commitIndex restarts at 0 despite a snapshot, and a late AppendEntries can lower it.
	for _, index := range [...]uint64{commitIndex, v.snapshotIndex} {
		if index > s.commitIndex {
			s.commitIndex = index
		}
	}
	return v
}

func (s *Server) countPlaceholders(v view) int {
	if v.snapshotIndex == 0 {
		// A Raft may add its placeholder together with its first entry. No real entry has term 0.
		if run.placeholders == 0 && run.indexShift == 0 && v.log.startsWithPlaceholder() {
			return 1
		}
		return run.placeholders
	}
	if s.raft.Snapshot == nil {
		panic("the Raft has compacted its log by itself, which this kit does not support; turn its snapshots off")
	}
	// The first snapshot of a run is a node's own, which leaves its last index unchanged.
	if !run.hasCompacted && v.lastIndex() > s.lastIndex {
		run.snapshotPlaceholders = 1
	}
	run.hasCompacted = true
	return run.snapshotPlaceholders
}

func (v view) lastIndex() uint64 { return v.snapshotIndex + uint64(v.log.length) }

// entry returns false if the log does not have the index.
func (v view) entry(index uint64) (ww.Entry, bool) {
	if index <= v.snapshotIndex || index > v.lastIndex() {
		return ww.Entry{}, false
	}
	return v.log.at(int(index - v.snapshotIndex - 1)), true
}

// nodeName is an ID of any type. The zero value names no node.
type nodeName struct {
	isNumber bool
	number   int64
	text     string
}

func nameOf(id any) nodeName {
	switch value := reflect.Indirect(reflect.ValueOf(id)); {
	case !value.IsValid():
		return nodeName{}
	case value.CanInt():
		return nodeName{isNumber: true, number: value.Int()}
	case value.CanUint():
		return nodeName{isNumber: true, number: int64(value.Uint())}
	case value.Kind() == reflect.String:
		return nodeName{text: value.String()}
	}
	panic(AdapterError("Inspect returned a %T as ID or VotedFor; convert it to an integer or a string", id))
}

func (s *Server) learnID(id any) {
	if id == nil {
		id = s.Start.Node - 1
	}
	name := nameOf(id)
	if other := run.ids[name]; other != 0 && other != s.Start.Node {
		panic(AdapterError("two nodes have the ID %#v; correct Start or Inspect", id))
	}
	run.ids[name] = s.Start.Node
}
