// The service above the Raft: it submits commands, applies entries and answers clients.

package kit

import (
	"fmt"

	ww "whitewater"
)

type service struct {
	// applied is the log index of the last applied entry. It includes no-ops that applyCh has not delivered.
	applied uint64
	// delivered is the last message that the service has processed.
	delivered position
	// queued has the commands that the Raft has applied while it was starting.
	queued []string
	// pending has the commands whose clients are waiting for this node.
	pending map[string]bool
	// noOps has the indexes of committed no-ops. The nodes share it, unless the run is portable.
	noOps map[uint64]bool
}

// position is an entry's index in the log and on applyCh. They differ if the Raft does not count its no-ops.
type position struct {
	log     uint64
	applyCh int
}

// startService resumes from the saved snapshot, which the client has already restored.
func (s *Server) startService() {
	s.pending, s.noOps = map[string]bool{}, run.noOps
	if s.Start.Portable {
		s.noOps = map[uint64]bool{}
	}
	if index := s.disk.Snapshot.LastIndex; index > 0 {
		s.delivered, _ = decodeSnapshot(s.saved.snapshot, int(index))
		s.applied = index
	}
}

// Request submits a command. Reads also go through the log.
func (s *Server) Request(command string, _ bool) {
	s.pending[command] = true
	if !s.raft.Submit(commandPrefix + command + commandSuffix) {
		delete(s.pending, command)
		s.Do.Refuse(command, 0)
	}
}

// DeliverNext applies the command in a value as the next one. It ignores a value without one.
func (s *Server) DeliverNext(value any) {
	if command := clientCommand(value); command != "" {
		s.queued = append(s.queued, command)
	}
	if s.raft.Inspect != nil {
		s.Flush()
		s.deliverQueued()
	}
}

func (s *Server) deliverQueued() {
	for _, command := range s.queued {
		s.deliver(s.delivered.applyCh+1, command)
	}
	s.queued = s.queued[:0]
}

// Deliver applies an entry with its index on applyCh.
func (s *Server) Deliver(number int, value any) {
	s.Flush()
	// The course also accepts a placeholder at index 0.
	if command := clientCommand(value); command != "" || number != 0 {
		s.deliver(number, command)
	}
}

// deliver applies an entry from applyCh. The Raft may deliver its no-ops, omit them, or also renumber the rest.
// An entry that is out of order is applied as it is, for the checks to report.
func (s *Server) deliver(number int, command string) {
	if !s.isNextOnDisk(command) {
		s.skipNoOps()
	}
	index := natural(number)
	if command != "" && number == s.delivered.applyCh+1 {
		index = s.applied + 1
	}
	if isApplied := command == "" && s.delivered.log < index && index <= s.applied; !isApplied {
		s.apply(index, command)
	}
	s.delivered = position{index, number}
	s.snapshotIfDue()
}

// isNextOnDisk reports whether a client's command directly follows the last applied entry. It saves an inspection.
func (s *Server) isNextOnDisk(command string) bool {
	next := int(s.applied) - int(s.disk.Snapshot.LastIndex)
	return command != "" && next >= 0 && next < len(s.disk.Log) && s.disk.Log[next].Command == command
}

func (s *Server) apply(index uint64, command string) {
	s.applied = index
	s.Do.Apply(index, []ww.Entry{{Command: command}})
	if command == "" {
		s.noOps[index] = true
	} else if s.pending[command] {
		delete(s.pending, command)
		s.Do.Reply(command, index)
	}
}

// applyUndelivered applies what the Raft has applied without the service, at the end of a step.
func (s *Server) applyUndelivered(v view) {
	s.deliverQueued()
	for s.applied < v.lastApplied {
		entry, _ := v.entry(s.applied + 1)
		s.apply(s.applied+1, entry.Command)
	}
	s.applyNoOps(v)
	// No other node can tell this one about the no-ops that a snapshot replaces before the service reaches them.
	for index := s.applied + 1; s.Start.Portable && index <= s.commitIndex; index++ {
		if entry, ok := v.entry(index); ok && entry.Command == "" {
			s.noOps[index] = true
		}
	}
}

// applyNoOps applies the committed no-ops that are next in the log, because applyCh may never deliver them.
func (s *Server) applyNoOps(v view) {
	for s.applied < s.commitIndex {
		if entry, ok := v.entry(s.applied + 1); !ok || entry.Command != "" {
			return
		}
		s.apply(s.applied+1, "")
	}
}

// skipNoOps is applyNoOps before an entry from applyCh. A snapshot may have replaced them since it was sent.
func (s *Server) skipNoOps() {
	v := s.inspect()
	for s.applied < v.snapshotIndex && s.noOps[s.applied+1] {
		s.apply(s.applied+1, "")
	}
	s.applyNoOps(v)
}

// CheckCommitted fails the run unless this node has committed the command in a value.
func (s *Server) CheckCommitted(value any) {
	v, command := s.inspect(), clientCommand(value)
	for index := s.commitIndex; index > 0; index-- {
		if entry, _ := v.entry(index); entry.Command == command {
			return
		}
	}
	panic(fmt.Sprintf("the Raft reported success for %s, which it has not committed; "+
		"it must wait for the commit, and check that the entry is still the same", command))
}
