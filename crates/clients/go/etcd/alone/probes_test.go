// Package alone reproduces the finding of reports/found/capacity.md with the library's public API alone.
package alone

import (
	"testing"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

type node struct {
	*raft.RawNode
	storage *raft.MemoryStorage
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func start(id uint64) node {
	storage, members := raft.NewMemoryStorage(), raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}
	must(storage.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{ConfState: members, Index: 1, Term: 1}}))
	raw, err := raft.NewRawNode(&raft.Config{
		ID: id, ElectionTick: 10, HeartbeatTick: 1, Storage: storage, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 4,
	})
	must(err)
	return node{raw, storage}
}

func (n node) takeMessages() []raftpb.Message {
	ready := n.Ready()
	must(n.storage.Append(ready.Entries))
	n.Advance(ready)
	return ready.Messages
}

func deliver(from, to node) {
	for _, message := range from.takeMessages() {
		must(to.Step(message))
	}
}

func TestLeaderRepeatsAFullProbeForEveryHeartbeatReply(t *testing.T) {
	leader, learner := start(1), start(2)
	must(leader.Campaign())
	for i := 0; i < 50; i++ {
		must(leader.Propose(make([]byte, 24_000)))
	}
	// The learner was down until now. While it starts, 50 heartbeats wait for it.
	leader.takeMessages()
	for i := 0; i < 50; i++ {
		leader.Tick()
	}
	deliver(leader, learner)
	deliver(learner, leader)

	copies := 0
	for _, message := range leader.takeMessages() {
		if message.Index == 1 && message.Size() > 1_000_000 {
			copies++
		}
	}
	if copies != 50 {
		t.Errorf("the leader sent %d copies of the probe, not 50", copies)
	}
}
