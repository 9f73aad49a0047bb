package main

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// guards are precautions that the library needs, although its documentation does not ask for them. Each avoids a finding
// of reports/found/etcd-raft.md, which would otherwise hide new failures of its kind. The option `guards=0` removes them.
type guards struct {
	isOn, hasLeases bool
	startedAt       time.Duration
}

// holdsVoteRequests is true if these wait for their term to be durable. The others' votes can elect a candidate before
// that, and after a crash it would lead the same term again.
func (n *node) holdsVoteRequests() bool { return n.guards.isOn }

// refusesSnapshots is true while a membership change waits. The library would apply it on top of a newer snapshot.
func (n *node) refusesSnapshots() bool {
	return n.guards.isOn && n.pipeline.lastChangeIndex > n.applied
}

// window is the highest limit on messages in flight. A large window of small messages makes a storm if they are reordered.
func (g guards) window(bytesPerAppend uint64) int {
	switch entries := bytesPerAppend / encodedEntryBytes; {
	case g.isOn && entries <= 4:
		return 8
	case g.isOn && entries <= 8:
		return 64
	default:
		return maxInflightMessages
	}
}

// refusesReads is true on a new leader that is the only voter. The library would not wait for its first commit.
func (n *node) refusesReads() bool {
	isOnlyVoter := !n.active.isJoint() && n.active.Voters.count() == 1
	return n.guards.isOn && n.leads() && isOnlyVoter && n.appliedTerm < *n.inner.term
}

// mayHaveForgottenLease is true after a start, while the lease of a leader may still depend on this node.
func (n *node) mayHaveForgottenLease(now time.Duration) bool {
	return n.guards.isOn && n.guards.hasLeases && now-n.guards.startedAt < time.Duration(n.electionTick)*n.tick
}

// refusesCampaign is true while Campaign would make the node grant votes during a lease.
func (n *node) refusesCampaign(now time.Duration) bool {
	hasLeader := *n.inner.leader != raft.None && *n.inner.electionElapsed < n.electionTick
	return n.guards.isOn && n.guards.hasLeases && hasLeader || n.mayHaveForgottenLease(now)
}

// maxQuorumSilence is how long a leader accepts transfers without hearing from a quorum. Each postpones CheckQuorum.
func (n *node) maxQuorumSilence() time.Duration { return 2 * ticksPerHeartbeat * n.tick }

func (n *node) refusesTransfer(now time.Duration) bool {
	heard := setOf(n.id)
	for id, peer := range n.peers {
		if peer.heardAt > 0 && now-peer.heardAt <= n.maxQuorumSilence() {
			heard |= setOf(id)
		}
	}
	return n.guards.isOn && n.checksQuorum && !n.active.isQuorum(heard)
}

// ignores is true if a message must be treated as lost.
func (n *node) ignores(message *raftpb.Message, now time.Duration) bool {
	switch message.GetType() {
	case raftpb.MsgReadIndex:
		return n.refusesReads()
	case raftpb.MsgTransferLeader:
		return n.leads() && n.refusesTransfer(now)
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return n.mayHaveForgottenLease(now)
	default:
		return false
	}
}
