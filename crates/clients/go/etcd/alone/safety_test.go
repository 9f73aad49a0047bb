package alone

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func TestAsyncWritesLetANodeLeadATermTwiceAndDivergeTheStateMachines(t *testing.T) {
	members := voters(1, 2, 3)
	n1 := start(raft.Config{ID: 1, AsyncStorageWrites: true}, members)
	n2, n3 := start(raft.Config{ID: 2}, members), start(raft.Config{ID: 3}, members)
	must(n1.Campaign())
	deliver(n1, n2, n3)
	deliver(n2, n1)
	deliver(n3, n1)
	must(n1.Propose([]byte("a")))
	exchange(n1, n2)

	// None of its writes has completed. From now on its disk works.
	n1.config.AsyncStorageWrites = false
	n1.restart()
	must(n1.Campaign())
	exchange(n1, n3)
	must(n1.Propose([]byte("b")))
	exchange(n1, n3)
	n1.Tick()
	exchange(n1, n2, n3)
	if !slices.Equal(n2.applied, []string{"a"}) || !slices.Equal(n3.applied, []string{"b"}) {
		t.Errorf("n2 applied %v and n3 applied %v, not [a] and [b]", n2.applied, n3.applied)
	}
}

// replaceVoterBehindACrash replaces n3 by n4 while n2 is away. n2 crashes in the write of what it has missed, and then
// starts an election in which only n3 takes part. The result is what n1 and n2 have applied after one write to each.
func replaceVoterBehindACrash(writesHardState bool) (onN1, onN2 []string) {
	var nodes []*node
	for id := range uint64(4) {
		nodes = append(nodes, start(raft.Config{ID: id + 1, MaxSizePerMsg: 1 << 20}, voters(1, 2, 3)))
	}
	n1, n2, n3, n4 := nodes[0], nodes[1], nodes[2], nodes[3]
	must(n1.Campaign())
	exchange(n1, n2, n3)
	must(n1.ProposeConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{
		{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(4))},
		{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(3))},
	}}))
	exchange(n1, n3, n4)

	// A heartbeat and a rejected append tell the leader what n2 lacks.
	n1.Tick()
	for range 2 {
		deliver(n1, n2)
		deliver(n2, n1)
	}
	deliver(n1, n2)
	// The README's order is "Entries first, then HardState".
	ready := n2.Ready()
	must(n2.storage.Append(ready.Entries))
	if writesHardState {
		must(n2.storage.SetHardState(ready.HardState))
	}
	n2.restart()
	n2.takeMessages()

	must(n1.Propose([]byte("a")))
	exchange(n1, n4)
	must(n2.Campaign())
	deliver(n2, n3)
	deliver(n3, n2)
	if n2.Propose([]byte("b")) == nil {
		// Its first append is lost. The next has "b" too, which so commits before n2 applies the change.
		n2.takeMessages()
		n2.Tick()
		exchange(n2, n3)
	}
	return n1.applied, n2.applied
}

func TestCrashBeforeTheHardStateLetsAnOldConfigurationCommit(t *testing.T) {
	if onN1, onN2 := replaceVoterBehindACrash(false); !slices.Equal(onN1, []string{"a"}) || !slices.Equal(onN2, []string{"b"}) {
		t.Errorf("n1 applied %v and n2 applied %v, not [a] and [b]", onN1, onN2)
	}
	if onN1, onN2 := replaceVoterBehindACrash(true); !slices.Equal(onN1, []string{"a"}) || len(onN2) > 0 {
		t.Errorf("after the whole write, n1 applied %v and n2 applied %v, not [a] and nothing", onN1, onN2)
	}
}

func TestRestartedOnlyVoterGivesAStaleReadIndex(t *testing.T) {
	n := start(raft.Config{ID: 1}, voters(1))
	must(n.Campaign())
	n.takeMessages()
	must(n.Propose([]byte("a")))
	n.takeMessages()
	completed := n.BasicStatus().GetCommit()

	n.restart()
	must(n.Campaign())
	vote := n.Ready()
	must(n.storage.SetHardState(vote.HardState))
	n.Advance(vote)
	n.ReadIndex([]byte("read"))
	n.takeMessages()
	if len(n.reads) != 1 || n.reads[0] >= completed {
		t.Errorf("the read indexes are %v, not one below %d", n.reads, completed)
	}
}

func TestLeaseOutlivesATransfer(t *testing.T) {
	var nodes []*node
	for id := range uint64(3) {
		nodes = append(nodes, start(raft.Config{ID: id + 1, CheckQuorum: true, ReadOnlyOption: raft.ReadOnlyLeaseBased}, voters(1, 2, 3)))
	}
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	must(n1.Campaign())
	exchange(nodes...)
	n1.TransferLeader(2)
	deliver(n1, n2)
	exchange(n2, n3)
	must(n2.Propose([]byte("a")))
	exchange(n2, n3)
	completed := n2.BasicStatus().GetCommit()

	n1.ReadIndex([]byte("read"))
	n1.takeMessages()
	if len(n2.applied) != 1 || len(n1.reads) != 1 || n1.reads[0] >= completed {
		t.Errorf("the read indexes are %v, not one below %d", n1.reads, completed)
	}
}

func TestChangeIsAppliedOnTopOfANewerSnapshot(t *testing.T) {
	n := start(raft.Config{ID: 2}, voters(1, 2, 3))
	fromLeader := func(kind raftpb.MessageType) *raftpb.Message {
		return &raftpb.Message{Type: kind.Enum(), From: new(uint64(1)), To: new(uint64(2)), Term: new(uint64(1))}
	}
	addition := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(4))}
	data, err := proto.Marshal(addition)
	must(err)
	entry := &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Index: new(uint64(2)), Term: new(uint64(1)), Data: data}
	request := fromLeader(raftpb.MsgApp)
	request.Index, request.LogTerm, request.Commit = new(uint64(1)), new(uint64(1)), new(uint64(2))
	request.Entries = []*raftpb.Entry{entry}
	must(n.Step(request))
	ready := n.Ready()

	// The cluster has removed n4 since.
	request = fromLeader(raftpb.MsgSnap)
	request.Snapshot = snapshotAt(9, voters(1, 2, 3))
	must(n.Step(request))
	must(n.storage.Append(ready.Entries))
	n.ApplyConfChange(addition)
	n.Advance(ready)
	ready = n.Ready()
	must(n.storage.ApplySnapshot(ready.Snapshot))
	n.Advance(ready)
	if used := n.Status().Config.Voters.String(); used != "(1 2 3 4)" {
		t.Errorf("the node uses the voters %s, not (1 2 3 4)", used)
	}
}
