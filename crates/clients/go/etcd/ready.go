package main

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"whitewater"
)

// A Ready has two parts, which wait in two queues: one for the disk, and one for the state machine. Messages and ticks
// reach the library meanwhile. With AsyncStorageWrites, the queues are the library's two storage threads.

type continuation func(do *whitewater.Effects)

type pipeline struct {
	// awaitsAdvance is true while the library may hand out no further Ready.
	awaitsAdvance bool
	// writes is empty unless an fsync is in progress, which covers the first syncedWrites of them.
	writes       []continuation
	syncedWrites int
	// batches is empty unless applyTask is pending.
	batches   []batch
	applyTask *whitewater.Task
	// lastChangeIndex belongs to the last configuration that a Ready has handed out as committed.
	lastChangeIndex uint64
}

// batch is a list of committed entries, which may be empty.
type batch struct {
	entries []*raftpb.Entry
	then    continuation
}

func (n *node) handleReady(do *whitewater.Effects) {
	ready := n.raw.Ready()
	n.confirmed = append(n.confirmed, ready.ReadStates...)
	hasChange := false
	for _, entry := range ready.CommittedEntries {
		if isChange(entry) {
			hasChange, n.pipeline.lastChangeIndex = true, entry.GetIndex()
		}
	}
	if n.habits.asyncWrites {
		n.dispatch(&ready, hasChange, do)
		return
	}
	n.pipeline.awaitsAdvance = true
	// A leader's term is durable, because its vote requests have waited for that.
	sendsFirst := n.habits.sendsFirst && n.leads()
	if sendsFirst {
		n.sendAll(ready.Messages, do)
	}
	mustSync := n.writeReady(&ready, do)

	// An early Advance would let the library use a configuration that it believes to be replaced.
	isSlow := !raft.IsEmptySnap(ready.Snapshot) || hasChange
	advancesFirst := n.habits.advancesFirst && !isSlow
	unfinishedParts := 2
	finishPart := func(*whitewater.Effects) {
		if unfinishedParts--; unfinishedParts == 0 {
			n.raw.Advance(ready)
			n.pipeline.awaitsAdvance = false
		}
	}
	apply := func(do *whitewater.Effects) {
		if advancesFirst || len(ready.CommittedEntries) == 0 && !isSlow {
			n.queueBatch(batch{entries: ready.CommittedEntries}, false, do)
			finishPart(do)
		} else {
			n.queueBatch(batch{ready.CommittedEntries, finishPart}, isSlow, do)
		}
	}
	if n.habits.appliesFirst {
		apply(do)
	}
	n.queueWrite(mustSync, func(do *whitewater.Effects) {
		n.store(&ready)
		if !sendsFirst {
			n.sendAll(ready.Messages, do)
		}
		if !n.habits.appliesFirst {
			apply(do)
		}
		finishPart(do)
	}, do)
}

// dispatch handles a Ready under AsyncStorageWrites.
func (n *node) dispatch(ready *raft.Ready, hasChange bool, do *whitewater.Effects) {
	var heldVotes []*raftpb.Message
	for _, message := range ready.Messages {
		switch {
		case message.GetTo() == raft.LocalAppendThread:
			stored := readyOf(message)
			// Config.AsyncStorageWrites: a write that has responses must be durable, even that of a commit index.
			stored.MustSync = ready.MustSync || len(message.Responses) > 0 && !raft.IsEmptyHardState(stored.HardState)
			n.queueWrite(n.writeReady(stored, do), func(do *whitewater.Effects) {
				n.store(stored)
				n.sendAll(heldVotes, do)
				n.sendAll(message.Responses, do)
			}, do)
		case message.GetTo() == raft.LocalApplyThread:
			respond := func(do *whitewater.Effects) { n.sendAll(message.Responses, do) }
			n.queueBatch(batch{message.Entries, respond}, hasChange, do)
		case message.GetType() == raftpb.MsgVote && n.holdsVoteRequests():
			heldVotes = append(heldVotes, message)
		default:
			n.send(message, do)
		}
	}
}

// readyOf returns what a MsgStorageAppend asks to write.
func readyOf(message *raftpb.Message) *raft.Ready {
	state := &raftpb.HardState{Term: message.Term, Vote: message.Vote, Commit: message.Commit}
	return &raft.Ready{HardState: state, Entries: message.Entries, Snapshot: message.Snapshot}
}

// queueWrite continues once everything written so far is durable, as far as the library requires that.
func (n *node) queueWrite(mustSync bool, then continuation, do *whitewater.Effects) {
	p := &n.pipeline
	switch {
	case len(p.writes) > 0:
		p.writes = append(p.writes, then)
	case !mustSync:
		then(do)
	case n.habits.syncsInBackground || n.habits.asyncWrites:
		p.writes, p.syncedWrites = append(p.writes, then), 1
		do.SyncAsync(0)
	default:
		n.sync(do)
		then(do)
	}
}

func (n *node) Durable(_ uint64, do *whitewater.Effects) {
	n.pass(do.Now())
	p := &n.pipeline
	for _, then := range p.writes[:p.syncedWrites] {
		then(do)
	}
	p.writes = slices.Delete(p.writes, 0, p.syncedWrites)
	// The writes that arrived during one fsync share the next.
	if p.syncedWrites = len(p.writes); p.syncedWrites > 0 {
		do.SyncAsync(0)
	} else {
		n.log.hasUnsyncedOverwrite = false
	}
	n.finish(do)
}

// queueBatch applies entries, now or later. Those that arrive during a wait are applied at its end.
func (n *node) queueBatch(b batch, isSlow bool, do *whitewater.Effects) {
	if len(b.entries) == 0 && b.then == nil {
		return
	}
	p := &n.pipeline
	if p.batches = append(p.batches, b); p.applyTask != nil {
		return
	}
	delay := n.drawApplyDelay(isSlow)
	if delay == 0 {
		n.applyWaitingEntries(do)
		return
	}
	p.applyTask = do.After(delay, func(do *whitewater.Effects) {
		n.pass(do.Now())
		n.applyWaitingEntries(do)
		n.finish(do)
	})
}

func (n *node) drawApplyDelay(isSlow bool) time.Duration {
	limit := n.habits.slowApply
	// A leader sends no heartbeats before Advance, and no node keeps up if every command is slow.
	if !isSlow || n.leads() && !n.habits.asyncWrites {
		limit = min(limit, n.tick*ticksPerHeartbeat/2)
	}
	if limit == 0 || draws.oneIn(2) || !isSlow && !draws.oneIn(4) {
		return 0
	}
	return draws.below(limit)
}

func (n *node) applyWaitingEntries(do *whitewater.Effects) {
	p := &n.pipeline
	p.applyTask.Cancel()
	p.applyTask = nil
	for _, b := range p.batches {
		n.apply(b.entries, do)
		if b.then != nil {
			b.then(do)
		}
	}
	p.batches = p.batches[:0]
}

func (n *node) apply(entries []*raftpb.Entry, do *whitewater.Effects) {
	// A snapshot may have overtaken these entries. See habits.drainsApply.
	for len(entries) > 0 && entries[0].GetIndex() <= n.applied {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return
	}
	commands := n.log.commands(entries)
	do.Apply(entries[0].GetIndex(), commands)
	for i, entry := range entries {
		n.applied, n.appliedTerm = entry.GetIndex(), entry.GetTerm()
		if isChange(entry) {
			if n.habits.syncsCommit {
				n.beginRecord(do)
				n.sync(do)
			}
			n.active = fromConfState(n.raw.ApplyConfChange(changeIn(entry)))
		} else if n.takeClient(entry.Data) {
			do.Reply(commands[i].Command, n.applied)
		}
	}
}
