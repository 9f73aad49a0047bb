package raft

import (
	"slices"
	"time"
)

// AppendEntries is the request of §5.3.
type AppendEntries struct {
	Term, PrevLogIndex, PrevLogTerm, LeaderCommit uint64
	Entries                                       []Entry
}

// InstallSnapshot is the request of §7, in one chunk.
type InstallSnapshot struct {
	Term, LastIncludedIndex, LastIncludedTerm uint64
	Data                                      string
}

func (n *Node) lead() {
	n.Role = Leader
	n.matchIndex = make([]uint64, n.config.Nodes+1)
	n.nextIndex = slices.Repeat([]uint64{n.lastIndex() + 1}, n.config.Nodes+1)
	n.appendCommand("") // A no-op commits the entries of earlier terms (§8).
	go n.sendHeartbeats(n.Term)
}

func (n *Node) sendHeartbeats(term uint64) {
	for leading := true; leading; {
		time.Sleep(n.config.Heartbeat)
		n.mu.Lock()
		if leading = n.Term == term; leading {
			n.eachPeer(n.replicate)
		}
		n.mu.Unlock()
	}
}

func (n *Node) appendCommand(command string) {
	n.Log = append(n.Log, Entry{n.Term, command})
	n.persist()
	n.acknowledge(n.config.ID, n.lastIndex())
	n.eachPeer(n.replicate)
}

func (n *Node) replicate(peer int) {
	previous, last := n.nextIndex[peer]-1, n.lastIndex()
	var request any
	if s := n.Snapshot; previous < s.Index {
		request, last = InstallSnapshot{n.Term, s.Index, s.Term, s.Data}, s.Index
	} else {
		entries := slices.Clone(n.after(previous))
		request = AppendEntries{n.Term, previous, n.termAt(previous), n.CommitIndex, entries}
	}
	n.call(peer, request, func(reply Reply) {
		if reply.Success {
			n.acknowledge(peer, last)
		} else if next := max(reply.NextIndex, n.matchIndex[peer]+1); next < n.nextIndex[peer] {
			n.nextIndex[peer] = next
			n.replicate(peer)
		}
	})
}

// acknowledge records that a node has persisted the log up to index, and commits what a majority has.
func (n *Node) acknowledge(node int, index uint64) {
	n.matchIndex[node] = max(n.matchIndex[node], index)
	n.nextIndex[node] = n.matchIndex[node] + 1
	majority := slices.Sorted(slices.Values(n.matchIndex[1:]))[(n.config.Nodes-1)/2]
	if majority > n.CommitIndex && n.termAt(majority) == n.Term { // §5.4.2
		n.commit(majority)
	}
}

func (n *Node) appendEntries(r AppendEntries) bool {
	if !n.hasEntry(r.PrevLogIndex, r.PrevLogTerm) {
		return false
	}
	for i, entry := range r.Entries {
		// Truncate only at a conflict: the request may be older than the log.
		if previous := r.PrevLogIndex + uint64(i); !n.hasEntry(previous+1, entry.Term) {
			n.Log = append(n.Log[:previous-n.Snapshot.Index], r.Entries[i:]...)
			n.persist()
			break
		}
	}
	n.commit(min(r.LeaderCommit, r.PrevLogIndex+uint64(len(r.Entries))))
	return true
}
