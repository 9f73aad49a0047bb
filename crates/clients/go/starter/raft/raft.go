// Package raft is a small Raft with goroutines, a mutex and blocking I/O. It knows nothing about Whitewater.
package raft

import (
	"math/rand"
	"sync"
	"time"
)

// Role is a node's role in its term.
type Role int

// The roles of §5.1.
const (
	Follower Role = iota
	Candidate
	Leader
)

// Entry is a log entry. An empty command is a no-op.
type Entry struct {
	Term    uint64
	Command string
}

// Snapshot is the state machine as of an entry.
type Snapshot struct {
	Index, Term uint64
	Data        string
}

// Persistent is the state that survives a crash. Log starts after Snapshot.
type Persistent struct {
	Term     uint64
	VotedFor int
	Snapshot Snapshot
	Log      []Entry
}

// Host provides the network, the disk and the state machine. Every method may block.
type Host interface {
	// Call passes a request to Handle on another node, and reports whether a reply arrived.
	Call(to int, request any) (Reply, bool)
	Persist(state Persistent)
	Apply(index uint64, command string)
	Restore(snapshot Snapshot)
}

// Config has a node's settings. IDs are 1 to Nodes.
type Config struct {
	ID, Nodes                         int
	Heartbeat, MinTimeout, MaxTimeout time.Duration
}

// Reply answers any request.
type Reply struct {
	Term    uint64
	Success bool
	// NextIndex is where the leader should continue after a rejection.
	NextIndex uint64
}

// Node is one member of a cluster.
type Node struct {
	config Config
	host   Host

	mu sync.Mutex
	Persistent
	Role                  Role
	CommitIndex           uint64
	nextIndex, matchIndex []uint64
	electionTimer         *time.Timer
	committed             *sync.Cond
}

// Start starts a node. The state machine must already contain state.Snapshot.
func Start(config Config, host Host, state Persistent) *Node {
	n := &Node{config: config, host: host, Persistent: state, CommitIndex: state.Snapshot.Index}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.committed = sync.NewCond(&n.mu)
	n.electionTimer = time.AfterFunc(n.randomTimeout(), n.Campaign)
	go n.applyCommitted(n.CommitIndex)
	return n
}

// Propose appends a command if this node is the leader.
func (n *Node) Propose(command string) (index uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Role != Leader {
		return 0, false
	}
	n.appendCommand(command)
	return n.lastIndex(), true
}

// Compact replaces the log up to an applied index with a snapshot (§7).
func (n *Node) Compact(index uint64, data string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if index > n.Snapshot.Index {
		n.saveSnapshot(Snapshot{index, n.termAt(index), data})
	}
}

// Handle serves a request from another node.
func (n *Node) Handle(request any) Reply {
	n.mu.Lock()
	defer n.mu.Unlock()
	var reply Reply
	switch r := request.(type) {
	case RequestVote:
		reply.Success = n.observeTerm(r.Term) && n.vote(r)
	case AppendEntries:
		reply.Success = n.follow(r.Term) && n.appendEntries(r)
	case InstallSnapshot:
		if reply.Success = n.follow(r.Term); reply.Success && r.LastIncludedIndex > n.CommitIndex {
			n.commit(r.LastIncludedIndex)
			n.saveSnapshot(Snapshot{r.LastIncludedIndex, r.LastIncludedTerm, r.Data})
		}
	}
	reply.Term, reply.NextIndex = n.Term, n.CommitIndex+1
	return reply
}

// observeTerm adopts a newer term (§5.1), and reports whether term is now the current one.
func (n *Node) observeTerm(term uint64) bool {
	if term > n.Term {
		n.Role, n.Term, n.VotedFor = Follower, term, 0
		n.persist()
	}
	return term == n.Term
}

// call sends a request in the background. onReply runs under the lock, unless the term or role has changed.
func (n *Node) call(to int, request any, onReply func(Reply)) {
	term, role := n.Term, n.Role
	go func() {
		if reply, ok := n.host.Call(to, request); ok {
			n.mu.Lock()
			defer n.mu.Unlock()
			if n.observeTerm(reply.Term) && n.Term == term && n.Role == role {
				onReply(reply)
			}
		}
	}()
}

// applyCommitted feeds the state machine. It releases the lock first, because Apply may call Compact.
func (n *Node) applyCommitted(applied uint64) {
	for {
		n.mu.Lock()
		for applied >= n.CommitIndex {
			n.committed.Wait()
		}
		if snapshot := n.Snapshot; applied < snapshot.Index {
			n.mu.Unlock()
			n.host.Restore(snapshot)
			applied = snapshot.Index
			continue
		}
		entry := n.after(applied)[0]
		n.mu.Unlock()
		applied++
		n.host.Apply(applied, entry.Command)
	}
}

func (n *Node) saveSnapshot(snapshot Snapshot) {
	var rest []Entry
	if n.hasEntry(snapshot.Index, snapshot.Term) {
		rest = n.after(snapshot.Index)
	}
	n.Snapshot, n.Log = snapshot, rest
	n.persist()
}

func (n *Node) commit(index uint64) {
	n.CommitIndex = max(n.CommitIndex, index)
	n.committed.Signal()
}

func (n *Node) eachPeer(f func(peer int)) {
	for peer := 1; peer <= n.config.Nodes; peer++ {
		if peer != n.config.ID {
			f(peer)
		}
	}
}

func (n *Node) randomTimeout() time.Duration {
	return n.config.MinTimeout + time.Duration(rand.Int63n(int64(n.config.MaxTimeout-n.config.MinTimeout)+1))
}

func (n *Node) persist()                   { n.host.Persist(n.Persistent) }
func (n *Node) lastIndex() uint64          { return n.Snapshot.Index + uint64(len(n.Log)) }
func (n *Node) after(index uint64) []Entry { return n.Log[index-n.Snapshot.Index:] }

func (n *Node) termAt(index uint64) uint64 {
	if index == n.Snapshot.Index {
		return n.Snapshot.Term
	}
	return n.after(index - 1)[0].Term
}

// hasEntry reports whether the log has a leader's entry. Compacted entries are committed, so they match.
func (n *Node) hasEntry(index, term uint64) bool {
	return index < n.Snapshot.Index || index <= n.lastIndex() && n.termAt(index) == term
}
