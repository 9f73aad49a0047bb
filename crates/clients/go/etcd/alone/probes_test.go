package alone

import (
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func TestLeaderRepeatsAFullProbeForEveryHeartbeatReply(t *testing.T) {
	members := &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}
	leader, learner := start(raft.Config{ID: 1, MaxSizePerMsg: 1 << 20}, members), start(raft.Config{ID: 2}, members)
	must(leader.Campaign())
	leader.takeMessages()
	for range 50 {
		must(leader.Propose(make([]byte, 24_000)))
	}
	// The learner was down until now. While it starts, 50 heartbeats wait for it.
	leader.takeMessages()
	for range 50 {
		leader.Tick()
	}
	deliver(leader, learner)
	deliver(learner, leader)

	copies := 0
	for _, message := range leader.takeMessages() {
		if message.GetIndex() == 1 && proto.Size(message) > 1_000_000 {
			copies++
		}
	}
	if copies != 50 {
		t.Errorf("the leader sent %d copies of the probe, not 50", copies)
	}
}

func TestReorderedMessagesMakeTheLeaderRepeatItsWindow(t *testing.T) {
	leader, follower := start(raft.Config{ID: 1}, voters(1, 2)), start(raft.Config{ID: 2}, voters(1, 2))
	must(leader.Campaign())
	exchange(leader, follower)
	const entries = 100
	for range entries {
		must(leader.Propose([]byte("a")))
	}
	// No message is lost, but the leader's arrive in reverse order.
	sent := 0
	for len(follower.applied) < entries {
		messages := leader.takeMessages()
		if len(messages) == 0 {
			leader.Tick()
		}
		for i := range messages {
			message := messages[len(messages)-1-i]
			sent += len(message.Entries)
			must(follower.Step(message))
		}
		deliver(follower, leader)
	}
	if sent < 20*entries {
		t.Errorf("the leader sent only %d entries for %d", sent, entries)
	}
}
