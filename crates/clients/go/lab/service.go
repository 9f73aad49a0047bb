// The service above the Raft: it submits commands, reads applyCh and takes snapshots.

package main

import (
	"cmp"
	"fmt"
	"strings"

	raft "6.5840/raft1"
	"6.5840/raftapi"
	ww "whitewater"
)

type service struct {
	// applied is the log index of the last applied entry. It includes no-ops that applyCh has not delivered.
	applied uint64
	// delivered is the last message that the service has processed.
	delivered position
	// pending has the commands whose clients are waiting for this node.
	pending map[string]bool
}

// position is an entry's index in the log and on applyCh. They differ if the Raft does not count its no-ops.
type position struct {
	log     uint64
	applyCh int
}

var (
	// noOps has the indexes at which any node of this run has applied a no-op.
	noOps map[uint64]bool
	// snapshotTerms maps the last index of each saved snapshot of this run to its term.
	snapshotTerms map[uint64]uint64
)

// defaultSnapshotEvery keeps the log short, because every persist encodes all of it.
const defaultSnapshotEvery = 50

// commandPrefix marks client commands. An entry with any other value is the Raft's own, and counts as a no-op.
const commandPrefix = "client:"

// clientCommand returns the command in an entry, or "" for a no-op.
func clientCommand(value any) string {
	if text, ok := value.(string); ok && strings.HasPrefix(text, commandPrefix) {
		return text[len(commandPrefix):]
	}
	return ""
}

// startService resumes from the saved snapshot, which the client has already restored.
func (s *server) startService(snapshot []byte) {
	s.pending = map[string]bool{}
	if index := s.disk.Snapshot.LastIndex; index > 0 {
		s.delivered, _ = decodeSnapshot(snapshot, int(index))
		s.applied = index
	}
}

func (s *server) Request(command string, _ bool) {
	s.pending[command] = true
	if _, _, isLeader := s.raft.Start(commandPrefix + command); !isLeader {
		delete(s.pending, command)
		s.Do.Refuse(command, 0)
	}
}

func (s *server) receive(message raftapi.ApplyMsg) {
	s.flush()
	if message.SnapshotValid {
		s.restore(message)
	} else if command := clientCommand(message.Command); message.CommandValid {
		// The course also accepts a placeholder at index 0.
		if command != "" || message.CommandIndex != 0 {
			s.deliver(message.CommandIndex, command)
		}
	}
}

// deliver applies an entry from applyCh. The Raft may deliver its no-ops, omit them, or also renumber the rest.
// An entry that is out of order is applied as it is, for the checks to report.
func (s *server) deliver(number int, command string) {
	if !s.isNextOnDisk(command) {
		s.skipNoOps()
	}
	index := uint64(max(number, 0))
	if command != "" && number == s.delivered.applyCh+1 {
		index = s.applied + 1
	}
	if isApplied := command == "" && s.delivered.log < index && index <= s.applied; !isApplied {
		s.apply(index, command)
	}
	s.delivered = position{index, number}
	if every := cmp.Or(s.Option("snapshot_every", 0), defaultSnapshotEvery); index%every == 0 && index == s.applied {
		s.raft.Snapshot(number, fmt.Appendf(nil, snapshotFormat, index, number, s.Do.Capture()))
	}
}

// isNextOnDisk reports whether a client's command directly follows the last applied entry. It saves an inspection.
func (s *server) isNextOnDisk(command string) bool {
	next := int(s.applied) - int(s.disk.Snapshot.LastIndex)
	return command != "" && next >= 0 && next < len(s.disk.Log) && s.disk.Log[next].Command == command
}

func (s *server) apply(index uint64, command string) {
	s.applied = index
	s.Do.Apply(index, []ww.Entry{{Command: command}})
	if command == "" {
		noOps[index] = true
	} else if s.pending[command] {
		delete(s.pending, command)
		s.Do.Reply(command, index)
	}
}

// applyNoOps applies the committed no-ops that are next in the log, because applyCh may never deliver them.
func (s *server) applyNoOps(v raft.Inspection) {
	for s.applied < uint64(v.CommitIndex) {
		next := int(s.applied) - v.SnapshotIndex
		if next < 0 || next >= len(v.Log) || clientCommand(v.Log[next].Command) != "" {
			return
		}
		s.apply(s.applied+1, "")
	}
}

// skipNoOps is applyNoOps before an entry from applyCh. A snapshot may have replaced them since it was sent.
func (s *server) skipNoOps() {
	v := s.inspect()
	for s.applied < uint64(v.SnapshotIndex) && noOps[s.applied+1] {
		s.apply(s.applied+1, "")
	}
	s.applyNoOps(v)
}

func (s *server) restore(message raftapi.ApplyMsg) {
	// Some solutions deliver their snapshot at every start, even if they have none.
	if message.SnapshotIndex <= 0 && len(message.Snapshot) == 0 {
		return
	}
	last, state := decodeSnapshot(message.Snapshot, message.SnapshotIndex)
	if isApplied := s.delivered.log <= last.log && last.log <= s.applied; !isApplied {
		// The course's service ignores SnapshotTerm, so many solutions do not set it.
		term, ok := snapshotTerms[last.log]
		if !ok {
			term = uint64(max(message.SnapshotTerm, 0))
		}
		s.Do.Restore(ww.Snapshot{LastIndex: last.log, LastTerm: term, State: state})
		s.applied = last.log
	}
	s.delivered = last
}

// snapshotFormat encodes a position and the handle from Do.Capture.
const snapshotFormat = "%d %d %q"

// decodeSnapshot returns the contents of a snapshot that, according to the Raft, ends at index.
func decodeSnapshot(data []byte, index int) (last position, state string) {
	if _, err := fmt.Sscanf(string(data), snapshotFormat, &last.log, &last.applyCh, &state); err != nil {
		panic(fmt.Sprintf("the snapshot at index %d has lost its data; "+
			"pass it to every Save, and read it back in Make", index))
	}
	if last.log != uint64(index) && last.applyCh != index {
		panic(fmt.Sprintf("the snapshot at index %d has the data of index %d; update both together",
			index, last.log))
	}
	return last, state
}
