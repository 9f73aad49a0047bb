package main

import (
	"math/bits"

	"go.etcd.io/etcd/raft/raftpb"

	"whitewater"
)

// The library's entries hold differences between configurations, and Whitewater's hold whole configurations.
// This file converts between the two.

// set has bit i - 1 for node i.
type set uint64

func setOf[ID int | uint64](ids ...ID) (nodes set) {
	for _, id := range ids {
		nodes |= 1 << (id - 1)
	}
	return nodes
}

func list[ID int | uint64](nodes set) (ids []ID) {
	for ; nodes != 0; nodes &= nodes - 1 {
		ids = append(ids, ID(bits.TrailingZeros64(uint64(nodes))+1))
	}
	return ids
}

// configuration is joint if it has outgoing voters. A voter that is being demoted is in Outgoing and Learners.
type configuration struct{ Voters, Outgoing, Learners set }

func fromMembers(members *whitewater.Members) configuration {
	return configuration{setOf(members.Voters...), setOf(members.Outgoing...), setOf(members.Learners...)}
}

func fromConfState(state *raftpb.ConfState) configuration {
	learners := setOf(state.Learners...) | setOf(state.LearnersNext...)
	return configuration{setOf(state.Voters...), setOf(state.VotersOutgoing...), learners}
}

func (c configuration) isJoint() bool { return c.Outgoing != 0 }

func (c configuration) hasVoter(id uint64) bool { return (c.Voters|c.Outgoing)&setOf(id) != 0 }

func (c configuration) members() *whitewater.Members {
	return &whitewater.Members{
		Voters:   list[int](c.Voters),
		Outgoing: list[int](c.Outgoing),
		Learners: list[int](c.Learners),
	}
}

func (c configuration) confState(autoLeave bool) raftpb.ConfState {
	return raftpb.ConfState{
		Voters:         list[uint64](c.Voters),
		VotersOutgoing: list[uint64](c.Outgoing),
		Learners:       list[uint64](c.Learners &^ c.Outgoing),
		LearnersNext:   list[uint64](c.Learners & c.Outgoing),
		AutoLeave:      autoLeave && c.isJoint(),
	}
}

// changeTo returns the change that leads to next. An empty change leaves a joint configuration.
func (c configuration) changeTo(next configuration, autoLeave bool) (change raftpb.ConfChangeV2) {
	add := func(kind raftpb.ConfChangeType, nodes set) {
		for _, id := range list[uint64](nodes) {
			change.Changes = append(change.Changes, raftpb.ConfChangeSingle{Type: kind, NodeID: id})
		}
	}
	add(raftpb.ConfChangeAddNode, next.Voters&^c.Voters)
	add(raftpb.ConfChangeAddLearnerNode, next.Learners&^c.Learners)
	add(raftpb.ConfChangeRemoveNode, (c.Voters|c.Learners)&^(next.Voters|next.Learners))
	if next.isJoint() && autoLeave {
		change.Transition = raftpb.ConfChangeTransitionJointImplicit
	} else if next.isJoint() {
		change.Transition = raftpb.ConfChangeTransitionJointExplicit
	}
	return change
}

// after returns the configuration that results from a change.
func (c configuration) after(change raftpb.ConfChangeV2) configuration {
	c.Outgoing = 0
	if _, isJoint := change.EnterJoint(); isJoint {
		c.Outgoing = c.Voters
	}
	for _, single := range change.Changes {
		node := setOf(single.NodeID)
		c.Voters &^= node
		c.Learners &^= node
		switch single.Type {
		case raftpb.ConfChangeAddNode:
			c.Voters |= node
		case raftpb.ConfChangeAddLearnerNode:
			c.Learners |= node
		}
	}
	return c
}

func changeIn(entry *raftpb.Entry) (change raftpb.ConfChangeV2, isChange bool) {
	if isChange = entry.Type == raftpb.EntryConfChangeV2; isChange {
		must(change.Unmarshal(entry.Data))
	}
	return change, isChange
}
