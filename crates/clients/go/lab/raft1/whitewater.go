// Edit this file. It is compiled into your package, so it can read your private fields.

package raft

import "time"

// WhitewaterMaxElectionTimeout is the longest that your follower waits before it starts an election.
const WhitewaterMaxElectionTimeout = 600 * time.Millisecond

// Inspect shows your state to the checks. Do not lock: no other goroutine is running.
func (rf *Raft) Inspect() (v Inspection) {
	// For example, if rf.log[0] stands for the last entry of the snapshot:
	//
	//	v.Leader, v.Candidate = rf.role == leader, rf.role == candidate
	//	v.Term, v.VotedFor, v.CommitIndex = rf.currentTerm, rf.votedFor, rf.commitIndex
	//	v.SnapshotIndex, v.SnapshotTerm = rf.lastIncludedIndex, rf.log[0].Term
	//	for _, entry := range rf.log[1:] {
	//		v.Append(entry.Term, entry.Command)
	//	}
	//	return v
	panic("Inspect is not implemented; complete it in raft1/whitewater.go")
}

// Optional: with this method, scenarios can force simultaneous elections, which finds voting bugs sooner.
// It does what your ticker does when the election timeout expires, and locks as usual.
//
//	func (rf *Raft) ForceTimeout() { rf.startElection() }

// Inspection is the state of figure 2, as it is in memory. Its first entry ever has index 1, as in the paper.
type Inspection struct {
	Leader, Candidate bool
	Term, CommitIndex int
	// VotedFor is an index into peers, or -1.
	VotedFor int
	// SnapshotIndex and SnapshotTerm are 0 without a snapshot.
	SnapshotIndex, SnapshotTerm int
	// Log starts at index SnapshotIndex+1.
	Log []InspectedEntry
}

// Append adds an entry to v.Log. Inspect runs after every step, so all calls reuse one buffer.
func (v *Inspection) Append(term int, command any) {
	if len(v.Log) == cap(v.Log) {
		if len(v.Log) == len(whitewaterBuffer) {
			whitewaterBuffer = make([]InspectedEntry, 2*len(v.Log)+64)
		}
		v.Log = append(whitewaterBuffer[:0], v.Log...)
	}
	v.Log = append(v.Log, InspectedEntry{term, command})
}

var whitewaterBuffer []InspectedEntry

// InspectedEntry is a log entry. Command is the argument of Start, or any other value for a no-op.
type InspectedEntry struct {
	Term    int
	Command any
}
