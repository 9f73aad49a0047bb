// The adapter between Whitewater and the Raft in ./raft. Replace that package with yours, and adjust this file.
// `go doc -all whitewater/goroutines` prints the reference.
package main

import (
	"starter/raft"

	ww "whitewater"
	"whitewater/goroutines"
)

func main() {
	program := ww.Program{Name: "my-raft", Version: "0.1", Options: []string{"snapshot_every"}}
	goroutines.Run(goroutines.Config{Program: program}, boot)
}

// server is a goroutines.Server for Whitewater, and a raft.Host for the Raft.
type server struct {
	process *goroutines.Process
	node    *raft.Node
	applied uint64
	// pending has the commands whose clients are waiting for this node.
	pending map[string]bool
}

func boot(p *goroutines.Process) *server {
	disk := p.Disk()
	state := raft.Persistent{Term: disk.Term, VotedFor: disk.Vote, Snapshot: raft.Snapshot{
		Index: disk.Snapshot.LastIndex, Term: disk.Snapshot.LastTerm, Data: disk.Snapshot.State,
	}}
	for _, entry := range disk.Log {
		state.Log = append(state.Log, raft.Entry{Term: entry.Term, Command: entry.Command})
	}
	config := raft.Config{
		ID: p.Start.Node, Nodes: p.Start.Voters, Heartbeat: p.Start.Heartbeat,
		MinTimeout: p.Start.ElectionTimeout[0], MaxTimeout: p.Start.ElectionTimeout[1],
	}
	s := &server{process: p, applied: state.Snapshot.Index, pending: map[string]bool{}}
	s.node = raft.Start(config, s, state)
	return s
}

func (s *server) State() ww.State {
	n := s.node
	return ww.State{Role: ww.Role(n.Role), Term: n.Term, CommitIndex: n.CommitIndex, LastApplied: s.applied}
}

func (s *server) ForceTimeout() { s.node.Campaign() }

func (s *server) Request(command string, _ bool) {
	s.pending[command] = true
	if _, ok := s.node.Propose(command); !ok {
		delete(s.pending, command)
		s.process.Do.Refuse(command, 0)
	}
}

func (s *server) Serve(_ int, request any) (any, ww.Message) {
	reply, asked := s.node.Handle(request), describe(request)
	message := ww.Message{Kind: ww.RequestVoteReply, Term: reply.Term, Granted: reply.Success}
	if asked.Kind != ww.RequestVote {
		message.Kind, message.Acknowledged = ww.AppendEntriesReply, asked.PrevLogIndex+uint64(asked.Entries)
	}
	return reply, message
}

func (s *server) Call(to int, request any) (raft.Reply, bool) {
	message := describe(request)
	message.To = to
	switch r := request.(type) {
	case raft.RequestVote:
		s.process.Do.LogPosition(r.LastLogIndex, r.LastLogTerm)
	case raft.AppendEntries:
		s.process.Do.LogPosition(r.PrevLogIndex, r.PrevLogTerm)
	}
	reply, ok := s.process.Call(message, request, 10*s.process.Start.ElectionTimeout[1]).(raft.Reply)
	return reply, ok
}

// describe tells the checks what a request means.
func describe(request any) ww.Message {
	switch r := request.(type) {
	case raft.RequestVote:
		return ww.Message{Kind: ww.RequestVote, Term: r.Term}
	case raft.AppendEntries:
		return ww.Message{
			Kind: ww.AppendEntries, Term: r.Term,
			PrevLogIndex: r.PrevLogIndex, Entries: len(r.Entries), CommitIndex: r.LeaderCommit,
		}
	case raft.InstallSnapshot:
		return ww.Message{Kind: ww.InstallSnapshot, Term: r.Term, PrevLogIndex: r.LastIncludedIndex}
	}
	panic("unknown request type; add it to describe")
}

func (s *server) Persist(state raft.Persistent) {
	log := make([]ww.Entry, len(state.Log))
	for i, entry := range state.Log {
		log[i] = ww.Entry{Term: entry.Term, Command: entry.Command}
	}
	snapshot := convert(state.Snapshot)
	s.process.Persist(goroutines.Disk{Term: state.Term, Vote: state.VotedFor, Snapshot: snapshot, Log: log})
}

func (s *server) Apply(index uint64, command string) {
	do := s.process.Do
	do.Apply(index, []ww.Entry{{Command: command}})
	s.applied = index
	if s.pending[command] {
		delete(s.pending, command)
		do.Reply(command, index)
	}
	if every := s.process.Option("snapshot_every", 0); every > 0 && index%every == 0 {
		s.node.Compact(index, do.Capture())
	}
}

func (s *server) SnapshotRequested() {
	s.node.Compact(s.applied, s.process.Do.Capture())
}

func (s *server) Restore(snapshot raft.Snapshot) {
	s.process.Do.Restore(convert(snapshot))
	s.applied = snapshot.Index
}

func convert(snapshot raft.Snapshot) ww.Snapshot {
	return ww.Snapshot{LastIndex: snapshot.Index, LastTerm: snapshot.Term, State: snapshot.Data}
}
