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
	removal := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(3))}
	data, err := proto.Marshal(removal)
	must(err)
	entry := &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Index: new(uint64(2)), Term: new(uint64(1)), Data: data}
	request := fromLeader(raftpb.MsgApp)
	request.Index, request.LogTerm, request.Commit = new(uint64(1)), new(uint64(1)), new(uint64(2))
	request.Entries = []*raftpb.Entry{entry}
	must(n.Step(request))
	ready := n.Ready()

	// The cluster has added n3 again.
	request = fromLeader(raftpb.MsgSnap)
	request.Snapshot = snapshotAt(9, voters(1, 2, 3))
	must(n.Step(request))
	must(n.storage.Append(ready.Entries))
	n.ApplyConfChange(removal)
	n.Advance(ready)
	ready = n.Ready()
	must(n.storage.ApplySnapshot(ready.Snapshot))
	n.Advance(ready)
	if used := n.Status().Config.Voters.String(); used != "(1 2)" {
		t.Errorf("the node uses the voters %s, not (1 2)", used)
	}
}
