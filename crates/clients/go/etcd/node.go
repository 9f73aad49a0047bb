package main

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/raft/tracker"

	"whitewater"
)

// patience is the number of heartbeats after which an unacknowledged snapshot is reported as failed.
const patience = 4

type node struct {
	id      uint64
	raw     *raft.RawNode
	storage *raft.MemoryStorage
	luck    uint64

	checksQuorum, hasPreVote, hasReadIndex bool
	snapshotEvery                          uint64
	applied                                uint64

	changesMembers, singleChanges, autoLeave, stepsDown bool
	// base is the configuration before the first entry of the log, and active the one that the library uses.
	base, active configuration
	// wanted is the configuration that an administrator waits for, or nil.
	wanted *configuration
	// pendingConfIndex is the index that the library must apply before it accepts another change.
	pendingConfIndex reflect.Value

	// For clock.go: the tick length, the time of the last tick and the timer's deadline.
	tick, ticked, deadline time.Duration
	electionTick           int
	// Counters of the library, in ticks.
	electionElapsed, heartbeatElapsed, electionTimeout reflect.Value

	// reads counts the reads, and confirmed are those that wait for the state machine.
	reads     int
	confirmed []raft.ReadState
	// transferTarget is 0 unless an administrator waits for a transfer.
	transferTarget int
	// rings counts active ticks. On a leader these are mostly heartbeats.
	rings int

	// For flow.go: the simulated size of an entry, which is 0 without capacity, and the peers by ID.
	entrySize uint64
	peers     []peer

	// entries is a scratch buffer.
	entries []whitewater.Entry
}

func (n *node) Timer(timer whitewater.Timer, do *whitewater.Effects) {
	if timer == whitewater.Interval {
		n.ring(do.Now())
		n.giveUpSnapshots()
	} else {
		n.pass(do.Now())
		must(n.raw.Campaign())
	}
	n.finish(do)
}

func (n *node) Message(_ int, body []byte, do *whitewater.Effects) {
	n.pass(do.Now())
	message := *do.Shared(string(body)).(*raftpb.Message)
	// The library may append to this slice, which points into the sender's log.
	message.Entries = append([]raftpb.Entry(nil), message.Entries...)
	n.noteReply(&message, do.Now())
	// The library rejects replies from nodes outside its configuration.
	if err := n.raw.Step(message); err != raft.ErrStepPeerNotFound || !n.changesMembers {
		must(err)
	}
	n.finish(do)
}

func (n *node) Request(command string, readOnly bool, do *whitewater.Effects) {
	n.pass(do.Now())
	status := n.raw.BasicStatus()
	switch {
	case readOnly && n.hasReadIndex && status.Lead != 0:
		// Followers forward reads to the leader, so the context must be unique across nodes and restarts.
		n.reads++
		n.raw.ReadIndex([]byte(fmt.Sprintf("%s n%d %d %d", command, n.id, do.Now(), n.reads)))
	case status.RaftState != raft.StateLeader:
		do.Refuse(command, int(status.Lead))
	case n.raw.Propose([]byte(command)) != nil:
		do.Refuse(command, 0)
	}
	n.finish(do)
}

func (n *node) leads() bool { return n.raw.BasicStatus().RaftState == raft.StateLeader }

// LeadsUnheard covers two quorum checks, because a peer may fall silent right after the first.
func (n *node) LeadsUnheard() time.Duration {
	if !n.checksQuorum {
		return 0
	}
	return 2 * time.Duration(n.electionTick+1) * n.tick
}

func (n *node) State() whitewater.State {
	status := n.raw.BasicStatus()
	state := whitewater.State{Term: status.Term, CommitIndex: status.Commit, LastApplied: status.Applied}
	switch status.RaftState {
	case raft.StateLeader:
		state.Role = whitewater.Leader
	case raft.StateCandidate:
		state.Role = whitewater.Candidate
	}
	if n.changesMembers {
		state.Members = n.active.members()
	}
	return state
}

// tracked is a node that exposes its replication progress.
type tracked struct{ *node }

func (n tracked) Progress(peer int) (match, next uint64) {
	n.raw.WithProgress(func(id uint64, _ raft.ProgressType, progress tracker.Progress) {
		if id == uint64(peer) {
			match, next = progress.Match, progress.Next
		}
	})
	return match, next
}

// giveUpSnapshots reports unacknowledged snapshots as failed, so that replication to those peers resumes.
func (n *node) giveUpSnapshots() {
	if n.rings++; n.rings%patience != 0 {
		return
	}
	var waiting []uint64
	n.raw.WithProgress(func(id uint64, _ raft.ProgressType, progress tracker.Progress) {
		if progress.State == tracker.StateSnapshot && n.hasLostSnapshot(id) {
			waiting = append(waiting, id)
		}
	})
	for _, id := range waiting {
		n.raw.ReportSnapshot(id, raft.SnapshotFailure)
	}
}

// finish processes the library's Ready after a step.
func (n *node) finish(do *whitewater.Effects) {
	n.setTimer(do)
	for n.raw.HasReady() || n.leaveJoint() {
		ready := n.raw.Ready()
		sendsFirst := n.maySendFirst(&ready)
		if sendsFirst {
			n.send(ready.Messages, do)
		}
		n.persist(&ready, do)
		if !sendsFirst {
			n.send(ready.Messages, do)
		}
		n.apply(ready.CommittedEntries, do)
		n.confirmed = append(n.confirmed, ready.ReadStates...)
		n.raw.Advance(ready)
	}
	n.answerReads(do)
	n.takeSnapshot(n.compactionThreshold(do.Now()), do)
	n.reportChange(do)
	n.stepDownIfRemoved()
	n.reportTransfer(do)
	// A membership change may have moved the next active tick.
	n.setTimer(do)
}

// maySendFirst reports whether messages may be sent while the Ready is being persisted (thesis §10.2.1). A single
// voter must wait: it wins elections and commits entries before they are durable.
func (n *node) maySendFirst(ready *raft.Ready) bool {
	status := n.raw.BasicStatus()
	commitsUnwritten := len(ready.Entries) > 0 && status.Commit >= ready.Entries[0].Index
	return n.leads() && status.Term == n.hardState().Term && !commitsUnwritten
}

func (n *node) apply(entries []raftpb.Entry, do *whitewater.Effects) {
	if len(entries) == 0 {
		return
	}
	status := n.raw.BasicStatus()
	do.Apply(entries[0].Index, n.translated(entries))
	for i, entry := range n.entries {
		n.applied = entries[i].Index
		if change, isChange := changeIn(&entries[i]); isChange {
			n.keepCommit(do)
			do.Sync()
			n.active = fromConfState(n.raw.ApplyConfChange(change))
		}
		// A leader has proposed the entries of its term itself.
		if entry.Command != "" && status.RaftState == raft.StateLeader && entry.Term == status.Term {
			do.Reply(entry.Command, n.applied)
		}
	}
}

// answerReads answers the confirmed reads whose index is applied.
func (n *node) answerReads(do *whitewater.Effects) {
	waiting := n.confirmed[:0]
	for _, read := range n.confirmed {
		if read.Index > n.applied {
			waiting = append(waiting, read)
			continue
		}
		command, _, _ := bytes.Cut(read.RequestCtx, []byte(" "))
		do.Answer(string(command))
	}
	n.confirmed = waiting
}

func (n *node) send(messages []raftpb.Message, do *whitewater.Effects) {
	for i := range messages {
		sent := n.described(&messages[i])
		sent.Body = []byte(do.Share(&messages[i]))
		if sent.Kind != whitewater.AppendEntriesReply {
			do.LogPosition(messages[i].Index, messages[i].LogTerm)
		}
		do.Send(sent)
	}
}

// described describes a message to the checkers.
func (n *node) described(message *raftpb.Message) whitewater.Message {
	sent := whitewater.Message{
		To:           int(message.To),
		Term:         message.Term,
		Granted:      !message.Reject,
		PrevLogIndex: message.Index,
		Entries:      len(message.Entries),
		CommitIndex:  message.Commit,
	}
	switch message.Type {
	case raftpb.MsgVote:
		sent.Kind = whitewater.RequestVote
	case raftpb.MsgVoteResp:
		sent.Kind = whitewater.RequestVoteReply
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		sent.Kind = whitewater.AppendEntries
	case raftpb.MsgAppResp:
		sent.Kind, sent.Acknowledged = whitewater.AppendEntriesReply, message.Index
	case raftpb.MsgHeartbeatResp:
		// It acknowledges no entries.
		sent.Kind = "HeartbeatReply"
	case raftpb.MsgSnap:
		sent.Kind, sent.PrevLogIndex = whitewater.InstallSnapshot, message.Snapshot.Metadata.Index
	case raftpb.MsgPreVote, raftpb.MsgPreVoteResp:
		// These carry a proposed term, not the sender's current term.
		sent.Kind, sent.Term = "PreVote", n.raw.BasicStatus().Term
		if message.Type == raftpb.MsgPreVoteResp {
			sent.Kind = "PreVoteReply"
		}
	default:
		sent.Kind = whitewater.Kind(strings.TrimPrefix(message.Type.String(), "Msg"))
	}
	return sent
}
