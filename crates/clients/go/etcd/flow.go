package main

import (
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/raft/tracker"
)

// The library leaves part of flow control to the application: how large a message is, when a snapshot has failed, and
// when to compact the log. Only scenarios with capacity use the rules in this file.

const (
	// These are the limits of etcd's server: the bytes in a message, and the entries kept for slow followers.
	simulatedBytesPerAppend = 1 << 20
	catchUpEntries          = 5000
	// encodedEntryBytes is about the size of one of the adapter's entries, as the library counts it.
	encodedEntryBytes = 13
	// A peer that has been silent for maxSilentTicks is taken to be down.
	maxSilentTicks = 20 * ticksPerHeartbeat
	// Replies to earlier heartbeats can span maxAnsweredTimeouts.
	maxAnsweredTimeouts = 2
)

type peer struct {
	downAt    time.Duration
	heardRing int
	// answeredTimeouts counts the snapshot timeouts in which the peer has replied, but not to its snapshot.
	answeredTimeouts int
}

func (n *node) maxSizePerMsg() uint64 {
	if n.entrySize == 0 {
		return bytesPerAppend
	}
	return simulatedBytesPerAppend / n.entrySize * encodedEntryBytes
}

func (n *node) noteReply(message *raftpb.Message, now time.Duration) {
	// A peer that still waits for its snapshot also sends vote requests.
	if n.entrySize == 0 || message.Type != raftpb.MsgHeartbeatResp && message.Type != raftpb.MsgAppResp {
		return
	}
	p := &n.peers[message.From]
	if n.raw.Status().Progress[message.From].State != tracker.StateSnapshot {
		p.answeredTimeouts = 0
	} else if n.rings/patience > p.heardRing/patience {
		p.answeredTimeouts++
	}
	p.downAt, p.heardRing = now+maxSilentTicks*n.tick, n.rings
}

// hasLostSnapshot stands in for a real transport, which knows when a transfer fails. Here, heartbeats queue behind a
// snapshot, so a peer that keeps answering them has lost it.
func (n *node) hasLostSnapshot(id uint64) bool {
	return n.entrySize == 0 || n.peers[id].answeredTimeouts > maxAnsweredTimeouts
}

// compactionThreshold is higher while compacting would force another snapshot on a peer that is catching up.
func (n *node) compactionThreshold(now time.Duration) uint64 {
	if n.entrySize == 0 || n.snapshotEvery == 0 || !n.leads() {
		return n.snapshotEvery
	}
	threshold := n.snapshotEvery
	n.raw.WithProgress(func(id uint64, _ raft.ProgressType, progress tracker.Progress) {
		if progress.Match < n.applied && (now < n.peers[id].downAt || progress.State == tracker.StateSnapshot) {
			threshold = n.snapshotEvery + catchUpEntries
		}
	})
	return threshold
}
