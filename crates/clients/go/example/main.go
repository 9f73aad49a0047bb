// A small but complete Raft: elections, replication, persistence, the commit rule and redirects. Section
// numbers and names follow the extended Raft paper (figure 2).
package main

import (
	"time"

	"whitewater"
)

func main() {
	program := whitewater.Program{Name: "example", Version: "0.1", Start: start}
	whitewater.RunWith(program, whitewater.Config{InterleaveRuns: true, MessageReferences: true})
}

type node struct {
	id, voters int
	heartbeat  time.Duration

	// Persistent state. log[i] is entry i, and log[0] is a sentinel.
	currentTerm uint64
	votedFor    int
	log         []whitewater.Entry
	// isUnsynced is true if there were writes since the last sync.
	isUnsynced bool

	// Volatile state.
	role                     whitewater.Role
	leader                   int
	commitIndex, lastApplied uint64

	// Candidate state: the votes received.
	votes map[int]bool

	// Leader state, indexed by node ID.
	nextIndex, matchIndex []uint64
}

// message represents all four Raft message types, distinguished by Kind.
type message = whitewater.RPC

func start(start whitewater.Start, do *whitewater.Effects) whitewater.Node {
	do.SetElectionTimer()
	return &node{
		id:          start.Node,
		voters:      start.Voters,
		heartbeat:   start.Heartbeat,
		currentTerm: start.Term,
		votedFor:    start.Vote,
		log:         append([]whitewater.Entry{{}}, start.Log...),
	}
}

func (n *node) State() whitewater.State {
	return whitewater.State{
		Role: n.role, Term: n.currentTerm, CommitIndex: n.commitIndex, LastApplied: n.lastApplied,
	}
}

func (n *node) Timer(timer whitewater.Timer, do *whitewater.Effects) {
	if timer == whitewater.Interval {
		n.replicate(do)
	} else if n.role != whitewater.Leader {
		n.stand(do)
	}
}

func (n *node) Request(command string, _ bool, do *whitewater.Effects) {
	if n.role != whitewater.Leader {
		do.Refuse(command, n.leader)
		return
	}
	n.write(n.lastIndex()+1, []whitewater.Entry{{Term: n.currentTerm, Command: command}}, do)
	n.replicate(do)
	n.commit(do)
}

func (n *node) Message(from int, body []byte, do *whitewater.Effects) {
	m := do.ReceiveRPC(body)
	if m.Term > n.currentTerm {
		n.follow(m.Term, do)
	}
	switch m.Kind {
	case whitewater.RequestVote:
		n.requestVote(from, &m, do)
	case whitewater.AppendEntries:
		n.appendEntries(from, &m, do)
	case whitewater.RequestVoteReply:
		if n.role == whitewater.Candidate && m.Term == n.currentTerm && m.Granted {
			n.votes[from] = true
			n.countVotes(do)
		}
	case whitewater.AppendEntriesReply:
		if n.role == whitewater.Leader && m.Term == n.currentTerm {
			n.appendEntriesReply(from, &m, do)
		}
	}
}

// follow becomes a follower in a newer term.
func (n *node) follow(term uint64, do *whitewater.Effects) {
	if n.role == whitewater.Leader {
		do.CancelTimer(whitewater.Interval)
		do.SetElectionTimer()
	}
	n.role, n.leader = whitewater.Follower, 0
	n.vote(term, 0, do)
}

// stand starts an election (§5.2).
func (n *node) stand(do *whitewater.Effects) {
	do.SetElectionTimer()
	n.role, n.leader = whitewater.Candidate, 0
	n.vote(n.currentTerm+1, n.id, do)
	n.votes = map[int]bool{n.id: true}
	last := n.lastIndex()
	n.broadcast(func(int) message {
		return message{Kind: whitewater.RequestVote, PrevIndex: last, PrevTerm: n.log[last].Term}
	}, do)
	n.countVotes(do)
}

func (n *node) requestVote(from int, m *message, do *whitewater.Effects) {
	last := n.lastIndex()
	lastTerm := n.log[last].Term
	isUpToDate := m.PrevTerm > lastTerm || m.PrevTerm == lastTerm && m.PrevIndex >= last // §5.4.1
	isFree := n.votedFor == 0 || n.votedFor == from
	isGranted := m.Term == n.currentTerm && isFree && isUpToDate
	if isGranted {
		n.vote(n.currentTerm, from, do)
		do.SetElectionTimer()
	}
	n.send(from, message{Kind: whitewater.RequestVoteReply, Granted: isGranted}, do)
}

func (n *node) countVotes(do *whitewater.Effects) {
	if 2*len(n.votes) <= n.voters {
		return
	}
	n.role, n.leader = whitewater.Leader, n.id
	do.CancelTimer(whitewater.Election)
	n.nextIndex, n.matchIndex = make([]uint64, n.voters+1), make([]uint64, n.voters+1)
	for peer := range n.nextIndex {
		n.nextIndex[peer] = n.lastIndex() + 1
	}
	// A no-op in the new term lets the leader commit entries from earlier terms (§8).
	n.write(n.lastIndex()+1, []whitewater.Entry{{Term: n.currentTerm}}, do)
	n.replicate(do)
	n.commit(do)
}

// replicate sends each peer its missing entries. It also serves as the heartbeat.
func (n *node) replicate(do *whitewater.Effects) {
	do.SetTimer(whitewater.Interval, n.heartbeat)
	n.broadcast(n.entriesFor, do)
}

func (n *node) entriesFor(peer int) message {
	next := n.nextIndex[peer]
	return message{
		Kind:        whitewater.AppendEntries,
		PrevIndex:   next - 1,
		PrevTerm:    n.log[next-1].Term,
		Entries:     n.log[next:],
		CommitIndex: n.commitIndex,
	}
}

func (n *node) appendEntries(from int, m *message, do *whitewater.Effects) {
	reply := message{Kind: whitewater.AppendEntriesReply}
	if m.Term == n.currentTerm {
		n.role, n.leader = whitewater.Follower, from
		do.SetElectionTimer()
		if m.PrevIndex <= n.lastIndex() && n.log[m.PrevIndex].Term == m.PrevTerm {
			reply.Granted, reply.MatchIndex = true, m.PrevIndex+uint64(len(m.Entries))
			n.merge(m.PrevIndex+1, m.Entries, do)
			n.apply(min(m.CommitIndex, reply.MatchIndex), do)
		} else {
			reply.MatchIndex = n.lastPossibleMatch(m.PrevIndex)
		}
	}
	n.send(from, reply, do)
}

// lastPossibleMatch returns where the leader should retry after a mismatch at index. It skips a whole term at once.
func (n *node) lastPossibleMatch(index uint64) uint64 {
	if index > n.lastIndex() {
		return n.lastIndex()
	}
	term := n.log[index].Term
	for index > n.commitIndex && n.log[index].Term == term {
		index--
	}
	return index
}

// merge appends new entries and truncates only on a conflict, because the request may be stale (§5.3).
func (n *node) merge(from uint64, entries []whitewater.Entry, do *whitewater.Effects) {
	for i, entry := range entries {
		index := from + uint64(i)
		if index > n.lastIndex() || n.log[index].Term != entry.Term {
			n.write(index, entries[i:], do)
			return
		}
	}
}

func (n *node) appendEntriesReply(from int, m *message, do *whitewater.Effects) {
	if m.Granted {
		n.matchIndex[from] = max(n.matchIndex[from], m.MatchIndex)
		n.nextIndex[from] = max(n.nextIndex[from], m.MatchIndex+1)
		n.commit(do)
		return
	}
	// Ignore stale rejections. If each caused a retry, duplicated messages would multiply.
	if n.matchIndex[from] <= m.MatchIndex && m.MatchIndex+1 < n.nextIndex[from] {
		n.nextIndex[from] = m.MatchIndex + 1
		n.send(from, n.entriesFor(from), do)
	}
}

// commit commits up to the highest entry stored on a majority, if it is from the current term (§5.4.2).
func (n *node) commit(do *whitewater.Effects) {
	n.matchIndex[n.id] = n.lastIndex()
	highest := n.commitIndex
	for _, index := range n.matchIndex {
		if index > highest && 2*n.copies(index) > n.voters {
			highest = index
		}
	}
	if n.log[highest].Term == n.currentTerm {
		n.apply(highest, do)
	}
}

// copies counts the nodes that are known to store an entry.
func (n *node) copies(index uint64) (count int) {
	for _, match := range n.matchIndex[1:] {
		if match >= index {
			count++
		}
	}
	return count
}

func (n *node) apply(commitIndex uint64, do *whitewater.Effects) {
	if commitIndex <= n.commitIndex {
		return
	}
	n.sync(do)
	n.commitIndex = commitIndex
	entries := n.log[n.lastApplied+1 : commitIndex+1]
	do.Apply(n.lastApplied+1, entries)
	for _, entry := range entries {
		n.lastApplied++
		// Only the leader that appended an entry replies to its client.
		if n.role == whitewater.Leader && entry.Term == n.currentTerm && entry.Command != "" {
			do.Reply(entry.Command, n.lastApplied)
		}
	}
}

func (n *node) lastIndex() uint64 { return uint64(len(n.log)) - 1 }

// vote writes the term and the vote, if they have changed.
func (n *node) vote(term uint64, vote int, do *whitewater.Effects) {
	if term != n.currentTerm || vote != n.votedFor {
		n.currentTerm, n.votedFor, n.isUnsynced = term, vote, true
		do.Write(whitewater.Record{Term: term, Vote: vote})
	}
}

// write replaces the log starting at index from.
func (n *node) write(from uint64, entries []whitewater.Entry, do *whitewater.Effects) {
	n.log, n.isUnsynced = append(n.log[:from], entries...), true
	do.Write(whitewater.Record{From: from, Entries: entries})
}

// sync makes all earlier writes durable.
func (n *node) sync(do *whitewater.Effects) {
	if n.isUnsynced {
		do.Sync()
		n.isUnsynced = false
	}
}

func (n *node) broadcast(content func(peer int) message, do *whitewater.Effects) {
	for peer := 1; peer <= n.voters; peer++ {
		if peer != n.id {
			n.send(peer, content(peer), do)
		}
	}
}

// send syncs before sending, because the message may depend on earlier writes.
func (n *node) send(to int, m message, do *whitewater.Effects) {
	n.sync(do)
	m.Term = n.currentTerm
	if m.Kind == whitewater.AppendEntriesReply && !m.Granted {
		do.LogPosition(m.MatchIndex, 0) // Explanations use the index that a rejection suggests.
	}
	do.SendRPC(to, m)
}

func min(a, b uint64) uint64 {
	if a < b {
		return a
	}
	return b
}

func max(a, b uint64) uint64 {
	if a > b {
		return a
	}
	return b
}
