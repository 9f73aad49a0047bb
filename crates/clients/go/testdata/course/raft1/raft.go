// Package raft gives the starter Raft the interface of the lab. The test copies that Raft to 6.5840/core.
package raft

import (
	"bytes"
	"os"
	"reflect"
	"time"

	core "6.5840/core"
	"6.5840/labgob"
	"6.5840/labrpc"
	"6.5840/raftapi"
	tester "6.5840/tester1"
)

const leader, candidate = core.Leader, core.Candidate

type Raft struct {
	node      *core.Node
	peers     []*labrpc.ClientEnd
	persister *tester.Persister
	applyCh   chan raftapi.ApplyMsg
	numbering numbering
}

type Reply struct {
	core.Reply
	VoteGranted bool
}

func Make(peers []*labrpc.ClientEnd, me int, persister *tester.Persister, applyCh chan raftapi.ApplyMsg) any {
	tester.Annotate("node", "starts", "")
	var state core.Persistent
	if persister.RaftStateSize() > 0 {
		must(labgob.NewDecoder(bytes.NewReader(persister.ReadRaftState())).Decode(&state))
	}
	state.Snapshot.Data = string(persister.ReadSnapshot())
	rf := &Raft{peers: peers, persister: persister, applyCh: applyCh}
	rf.numbering.restore(state.Snapshot)
	rf.node = core.Start(core.Config{
		ID: me + 1, Nodes: len(peers), Heartbeat: 100 * time.Millisecond,
		MinTimeout: 300 * time.Millisecond, MaxTimeout: 600 * time.Millisecond,
	}, rf, state)
	return rf
}

func (rf *Raft) Start(command any) (int, int, bool) {
	index, ok := rf.node.Propose(command.(string))
	return numberOf(rf.node, index), int(rf.node.Term), ok
}

func (rf *Raft) GetState() (int, bool) { return int(rf.node.Term), rf.node.Role == leader }

func (rf *Raft) Snapshot(index int, data []byte) {
	last := rf.numbering.compact(index, string(data))
	// An uncounted no-op has the number of the command before it, and the snapshot ends at the last such entry.
	for rf.node.Snapshot.Index < last && last < rf.node.CommitIndex && numberOf(rf.node, last+1) == index {
		last++
	}
	rf.node.Compact(last, string(data))
}

func (rf *Raft) RequestVote(args *core.RequestVote, reply *Reply) {
	reply.Reply = rf.node.Handle(*args)
	reply.VoteGranted = reply.Success
}

// PreVote is an RPC that is not in the paper.
func (rf *Raft) PreVote(_ *core.RequestVote, reply *Reply) { reply.VoteGranted = true }

func (rf *Raft) AppendEntries(args core.AppendEntries, reply *Reply) {
	reply.Reply = rf.node.Handle(args)
}

func (rf *Raft) InstallSnapshot(args core.InstallSnapshot, reply *Reply) {
	reply.Reply = rf.node.Handle(args)
}

func (rf *Raft) Call(to int, request any) (core.Reply, bool) {
	method := "Raft." + reflect.TypeOf(request).Name()
	if vote, ok := request.(core.RequestVote); ok { // Arguments may be pointers or values.
		request = &vote
		if os.Getenv("EXTRA_RPC") != "" && !rf.peers[to-1].Call("Raft.PreVote", &vote, &Reply{}) {
			return core.Reply{}, false
		}
	}
	var reply Reply
	ok := rf.peers[to-1].Call(method, request, &reply)
	return reply.Reply, ok
}

func (rf *Raft) Persist(state core.Persistent) {
	var buffer bytes.Buffer
	must(labgob.NewEncoder(&buffer).Encode(state))
	rf.persister.Save(buffer.Bytes(), []byte(state.Snapshot.Data))
}

func (rf *Raft) Apply(index uint64, command string) {
	if command == "" && (noOp == "omitted" || noOp == "uncounted") {
		return
	}
	rf.applyCh <- raftapi.ApplyMsg{
		CommandValid: command != "" || noOp != "invalid",
		CommandIndex: rf.numbering.next(index), Command: value(command),
	}
}

func (rf *Raft) Restore(s core.Snapshot) {
	// Like the course's service, the kit must not rely on SnapshotTerm.
	rf.applyCh <- raftapi.ApplyMsg{SnapshotValid: true, SnapshotIndex: rf.numbering.restore(s), Snapshot: []byte(s.Data)}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
