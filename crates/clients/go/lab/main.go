// The adapter for the Raft lab of MIT 6.5840. This file is the service above the Raft.
// See mit-6.5840.md in the manual.
package main

import (
	"fmt"

	raft "6.5840/raft1"
	"6.5840/raftapi"
	ww "whitewater"
	"whitewater/goroutines"
)

func main() {
	config := goroutines.Config{
		Program:            ww.Program{Name: "lab-raft", Version: "0.1", Options: []string{"snapshot_every"}},
		Client:             ww.Config{NewRun: func() { saves = nil }},
		DropDuplicates:     true,
		MaxElectionTimeout: raft.WhitewaterMaxElectionTimeout,
	}
	if _, ok := any(&raft.Raft{}).(goroutines.Elector); ok {
		goroutines.Run(config, func(p *goroutines.Process) elector { return elector{boot(p)} })
	} else {
		goroutines.Run(config, boot)
	}
}

// elector is the server for a Raft that has the optional method ForceTimeout.
type elector struct{ *server }

func (e elector) ForceTimeout() { any(e.raft).(goroutines.Elector).ForceTimeout() }

type server struct {
	*goroutines.Process
	raft    *raft.Raft
	applied uint64
	// pending has the commands whose clients are waiting for this node.
	pending map[string]bool
	// unsavedLog is true if the log in memory differed from the saved one after the previous step.
	unsavedLog bool
}

func boot(p *goroutines.Process) *server {
	s := &server{Process: p, applied: p.Disk().Snapshot.LastIndex, pending: map[string]bool{}}
	messages := make(chan raftapi.ApplyMsg)
	s.raft = any(raft.Make(s.peers(), p.Start.Node-1, s.openPersister(), messages)).(*raft.Raft)
	s.checkRecovery()
	go func() {
		for message := range messages {
			if message.SnapshotValid {
				s.restore(decodeSnapshot(message.Snapshot, message.SnapshotIndex, message.SnapshotTerm))
			} else if message.CommandValid {
				s.apply(message.CommandIndex, message.Command)
			}
		}
	}()
	return s
}

func (s *server) Request(command string, _ bool) {
	s.pending[command] = true
	if _, _, isLeader := s.raft.Start(command); !isLeader {
		delete(s.pending, command)
		s.Do.Refuse(command, 0)
	}
}

func (s *server) State() ww.State {
	v := s.raft.Inspect()
	s.showUnsavedLog(v)
	// A snapshot is committed, even if commitIndex restarts at 0 as in figure 2.
	commitIndex := uint64(max(v.CommitIndex, v.SnapshotIndex))
	state := ww.State{Term: uint64(v.Term), CommitIndex: commitIndex, LastApplied: s.applied}
	if v.Leader {
		state.Role = ww.Leader
	} else if v.Candidate {
		state.Role = ww.Candidate
	}
	return state
}

func (s *server) apply(index int, value any) {
	command, _ := value.(string)
	s.applied = uint64(index)
	s.Do.Apply(s.applied, []ww.Entry{{Command: command}})
	if s.pending[command] {
		delete(s.pending, command)
		s.Do.Reply(command, s.applied)
	}
	if every := s.Option("snapshot_every", 0); every > 0 && s.applied%every == 0 {
		s.raft.Snapshot(index, fmt.Appendf(nil, snapshotFormat, index, s.Do.Capture()))
	}
}

func (s *server) restore(snapshot ww.Snapshot) {
	// Some solutions deliver the snapshot that the service has already loaded at its start.
	if snapshot.LastIndex != s.applied {
		s.Do.Restore(snapshot)
		s.applied = snapshot.LastIndex
	}
}

// snapshotFormat encodes the last applied index and the handle from Do.Capture.
const snapshotFormat = "%d %q"

func decodeSnapshot(data []byte, index, term int) (snapshot ww.Snapshot) {
	if index == 0 && len(data) == 0 {
		return snapshot
	}
	if _, err := fmt.Sscanf(string(data), snapshotFormat, &snapshot.LastIndex, &snapshot.State); err != nil {
		panic(fmt.Sprintf("the snapshot at index %d has lost its data; "+
			"pass it to every Save, and read it back in Make", index))
	}
	if snapshot.LastIndex != uint64(index) {
		panic(fmt.Sprintf("the snapshot at index %d has the data of index %d; update both together",
			index, snapshot.LastIndex))
	}
	snapshot.LastTerm = uint64(term)
	return snapshot
}
