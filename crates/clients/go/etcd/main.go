// A Whitewater adapter for the Raft library of etcd 3.4, the store behind Kubernetes.
//
// Like etcd's server (etcdserver/raft.go), a leader sends before it writes, and other nodes write first. An
// entry's data is a command, and a snapshot's data is a state handle.
package main

import (
	"reflect"
	"time"

	"go.etcd.io/etcd/raft"

	"whitewater"
)

const (
	// ticksPerHeartbeat can be large, because idle ticks cost nothing. See clock.go.
	ticksPerHeartbeat = 10
	// bytesPerAppend is small, so that a long log takes several messages.
	bytesPerAppend = 1024
	// snapshotEvery is the number of applied entries between two snapshots, unless the scenario says otherwise.
	snapshotEvery = 10_000
)

func main() {
	whitewater.RunWith(whitewater.Program{
		Name:    "etcd-raft",
		Version: "3.4.23",
		Options: []string{
			"pre_vote", "check_quorum", "read_index", "snapshot_every", "progress",
			"members", "single_changes", "auto_leave", "step_down",
		},
		Transfer: true,
		Start:    start,
	}, whitewater.Config{Snapshots: true, MessageReferences: true, FlowControl: true})
}

func start(start whitewater.Start, do *whitewater.Effects) whitewater.Node {
	n := &node{
		id:             uint64(start.Node),
		luck:           start.Luck,
		tick:           start.Heartbeat / ticksPerHeartbeat,
		hasPreVote:     start.Option("pre_vote", 0) == 1,
		hasReadIndex:   start.Option("read_index", 0) == 1,
		snapshotEvery:  start.Option("snapshot_every", snapshotEvery),
		changesMembers: start.Option("members", 0) > 0,
		singleChanges:  start.Option("single_changes", 0) == 1,
		autoLeave:      start.Option("auto_leave", 0) == 1,
		stepsDown:      start.Option("step_down", 1) == 1,
	}
	n.entrySize, _ = do.Sizes()
	n.peers = make([]peer, start.Voters+1)
	// A removed node may not know it, and must not disrupt the others.
	n.checksQuorum = start.Option("check_quorum", 0) == 1 || n.changesMembers
	// A timeout of n ticks ends between n - 1 and n ticks after its start. The library draws from n to 2n - 1.
	n.electionTick = int(start.ElectionTimeout[0]/n.tick) + 1
	// Stagger the ticks of different nodes.
	n.ticked = do.Now() - time.Duration(n.luck)%n.tick
	n.draw(do.Now())
	n.load(&start, do)
	n.open()
	n.finish(do)
	if start.Option("progress", 1) == 0 {
		return n
	}
	return tracked{n}
}

// open starts the library as a follower on the node's storage.
func (n *node) open() {
	raw, err := raft.NewRawNode(&raft.Config{
		ID:                        n.id,
		ElectionTick:              n.electionTick,
		HeartbeatTick:             ticksPerHeartbeat,
		Storage:                   bootStorage{n.storage, n.active.confState(n.autoLeave)},
		Applied:                   n.applied,
		MaxSizePerMsg:             n.maxSizePerMsg(),
		MaxInflightMsgs:           512,
		CheckQuorum:               n.checksQuorum,
		PreVote:                   n.hasPreVote,
		DisableProposalForwarding: true,
	})
	must(err)
	n.raw = raw
	inner := reflect.ValueOf(raw).Elem().FieldByName("raft").Elem()
	n.electionElapsed = inner.FieldByName("electionElapsed")
	n.heartbeatElapsed = inner.FieldByName("heartbeatElapsed")
	n.electionTimeout = inner.FieldByName("randomizedElectionTimeout")
	n.pendingConfIndex = inner.FieldByName("pendingConfIndex")
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
