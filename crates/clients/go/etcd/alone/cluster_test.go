// Package alone reproduces findings of reports/found with the library's public API alone.
package alone

import (
	"io"
	"log"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type node struct {
	*raft.RawNode
	config  raft.Config
	storage *raft.MemoryStorage
	// applied has the commands, and reads the read indexes, that the library has handed out.
	applied []string
	reads   []uint64
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func voters(ids ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: ids} }

func snapshotAt(index uint64, members *raftpb.ConfState) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: members, Index: new(index), Term: new(uint64(1))}}
}

// start returns a follower in term 1, with a snapshot at index 1. The config needs only an ID.
func start(config raft.Config, members *raftpb.ConfState) *node {
	n := &node{config: config, storage: raft.NewMemoryStorage()}
	must(n.storage.ApplySnapshot(snapshotAt(1, members)))
	must(n.storage.SetHardState(&raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))}))
	n.config.ElectionTick, n.config.HeartbeatTick, n.config.Storage = 10, 1, n.storage
	n.config.MaxInflightMsgs, n.config.MaxCommittedSizePerReady = 512, 1<<20
	n.config.Logger = &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}
	n.restart()
	return n
}

func (n *node) restart() {
	var err error
	n.RawNode, err = raft.NewRawNode(&n.config)
	must(err)
}

// takeMessages handles every Ready. With AsyncStorageWrites, the disk is so slow that it completes nothing.
func (n *node) takeMessages() (messages []*raftpb.Message) {
	for n.HasReady() {
		ready := n.Ready()
		messages = append(messages, ready.Messages...)
		if n.config.AsyncStorageWrites {
			continue
		}
		// A write that changes only the commit index need not be durable.
		if ready.MustSync && ready.HardState != nil {
			must(n.storage.SetHardState(ready.HardState))
		}
		must(n.storage.Append(ready.Entries))
		for _, entry := range ready.CommittedEntries {
			if entry.GetType() == raftpb.EntryConfChangeV2 {
				change := &raftpb.ConfChangeV2{}
				must(proto.Unmarshal(entry.Data, change))
				n.ApplyConfChange(change)
			} else if len(entry.Data) > 0 {
				n.applied = append(n.applied, string(entry.Data))
			}
		}
		for _, read := range ready.ReadStates {
			n.reads = append(n.reads, read.Index)
		}
		n.Advance(ready)
	}
	return messages
}

// deliver passes on the messages that a node has for the receivers, and drops the others.
func deliver(from *node, receivers ...*node) (count int) {
	for _, message := range from.takeMessages() {
		if i := slices.IndexFunc(receivers, func(n *node) bool { return n.config.ID == message.GetTo() }); i >= 0 {
			// A leader refuses the replies of a node that it has removed.
			if err := receivers[i].Step(message); err != raft.ErrStepPeerNotFound {
				must(err)
			}
			count++
		}
	}
	return count
}

// exchange delivers messages among the nodes until there are no more.
func exchange(nodes ...*node) {
	for count := 1; count > 0; {
		count = 0
		for _, n := range nodes {
			count += deliver(n, nodes...)
		}
	}
}
