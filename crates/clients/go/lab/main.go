// The adapter for the Raft lab of MIT 6.5840. This file starts a node and reports its state.
// See mit-6.5840.md in the manual.
package main

import (
	raft "6.5840/raft1"
	"6.5840/raftapi"
	ww "whitewater"
	"whitewater/goroutines"
)

func main() {
	config := goroutines.Config{
		Program:            ww.Program{Name: "lab-raft", Version: "0.1", Options: []string{"snapshot_every"}},
		Client:             ww.Config{NewRun: newRun},
		DropDuplicates:     true,
		MaxElectionTimeout: raft.WhitewaterMaxElectionTimeout,
		MinWakeInterval:    raft.WhitewaterMaxElectionTimeout / 15,
		LargeStacks:        true,
	}
	if _, ok := any(&raft.Raft{}).(goroutines.Elector); ok {
		goroutines.Run(config, func(p *goroutines.Process) elector { return elector{boot(p)} })
	} else {
		goroutines.Run(config, boot)
	}
}

func newRun() {
	saves, noOps, snapshotTerms = nil, map[uint64]bool{}, map[uint64]uint64{}
}

// elector is the server for a Raft that has the optional method ForceTimeout.
type elector struct{ *server }

func (e elector) ForceTimeout() { any(e.raft).(goroutines.Elector).ForceTimeout() }

type server struct {
	*goroutines.Process
	raft *raft.Raft
	// commitIndex is the highest that this process has had at an inspection.
	commitIndex uint64
	service
	storage
}

func boot(p *goroutines.Process) *server {
	s := &server{Process: p}
	persister := s.openPersister()
	s.startService(persister.ReadSnapshot())
	messages := make(chan raftapi.ApplyMsg)
	s.raft = any(raft.Make(s.peers(), p.Start.Node-1, persister, messages)).(*raft.Raft)
	s.checkRecovery()
	go func() {
		for message := range messages {
			s.receive(message)
		}
	}()
	return s
}

// inspect returns the Raft's state, whose log is valid until the next call on any node.
func (s *server) inspect() raft.Inspection {
	v := s.raft.Inspect()
	// No election has term 0, so any initial votedFor means none.
	if v.Term == 0 || v.VotedFor < 0 || v.VotedFor >= s.Start.Voters {
		v.VotedFor = -1
	}
	if v.SnapshotIndex <= 0 {
		v.SnapshotIndex, v.SnapshotTerm = 0, 0
	}
	// In figure 2, commitIndex restarts at 0 despite a snapshot, and a late AppendEntries can lower it.
	v.CommitIndex = max(v.CommitIndex, v.SnapshotIndex, int(s.commitIndex))
	s.commitIndex = uint64(v.CommitIndex)
	return v
}

func (s *server) State() ww.State {
	s.flush()
	v := s.inspect()
	s.showUnsavedLog(v)
	s.applyNoOps(v)
	state := ww.State{Term: uint64(v.Term), CommitIndex: s.commitIndex, LastApplied: s.applied}
	if v.Leader {
		state.Role = ww.Leader
	} else if v.Candidate {
		state.Role = ww.Candidate
	}
	return state
}
