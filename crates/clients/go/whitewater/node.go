// Package whitewater connects a Raft written in Go to Whitewater, which simulates Raft clusters and checks them.
//
// Call Run with a function that starts a node. Whitewater launches the program, and one process hosts all
// nodes of a cluster. A node does no real I/O: it receives events as method calls and responds through
// Effects.
//
// Nodes must be deterministic. Seed randomness only from Start.Luck, read time only from Effects.Now, and do
// not depend on map iteration order or other goroutines. Printing is safe: stdout is redirected to stderr.
package whitewater

import "time"

// Program describes the implementation under test.
type Program struct {
	Name    string
	Version string
	// Options are the names of the options that a scenario may set.
	Options []string
	// Transfer is true if the nodes implement Transferrer.
	Transfer bool
	// Leases is true if leaders serve reads under a clock-based lease.
	Leases bool
	// Start is called at first boot and after every crash. It must build the node from start alone.
	Start func(start Start, do *Effects) Node
}

// Waiver names a protocol invariant that is not checked. Reports show the reason.
type Waiver struct {
	Property, Reason string
}

// Node is the required interface of a node; those below are optional. Node IDs start at 1, and 0 means none.
type Node interface {
	// Timer is called when a timer has fired.
	Timer(timer Timer, do *Effects)
	// Message is called with the Body of a message that has arrived. The bytes are valid until the method returns.
	Message(from int, body []byte, do *Effects)
	// Request is called with a client command, such as "c1#5".
	Request(command string, readOnly bool, do *Effects)
	// State is called after every step to expose the node's state to the checkers.
	State() State
}

// Waiter is for nodes that call SyncAsync.
type Waiter interface {
	// Durable is called when everything written before the SyncAsync with this token is durable.
	Durable(token uint64, do *Effects)
}

// Tracker is for nodes that expose a leader's replication progress to the checkers.
type Tracker interface {
	// Progress returns matchIndex and nextIndex of another node. It is not called for nodes outside
	// State.Members.
	Progress(peer int) (match, next uint64)
}

// QuorumChecker is for nodes with CheckQuorum.
type QuorumChecker interface {
	// LeadsUnheard returns the max time that a leader remains leader without hearing from a quorum, or 0 if
	// CheckQuorum is disabled.
	LeadsUnheard() time.Duration
}

// LeaseHolder is for nodes that have every lease read checked.
type LeaseHolder interface {
	// HasStrictLease reports whether a lease relies only on followers refusing votes for the min election
	// timeout, and is void for the rest of the term once the leader sends TimeoutNow.
	HasStrictLease() bool
}

// Transferrer is for nodes that support leadership transfer.
type Transferrer interface {
	// Transfer handles a transfer request. Report the outcome with Effects.Transferred.
	Transfer(to int, do *Effects)
}

// Changer is for nodes that support membership changes. Program.Options must include "members".
type Changer interface {
	// ChangeMembers handles a membership change request. Report the outcome with Effects.MembersChanged or
	// Effects.ChangeRefused.
	ChangeMembers(members Members, do *Effects)
}

// Snapshotter is for nodes that take snapshots on request. Config.Snapshots must be true.
type Snapshotter interface {
	// SnapshotRequested takes a snapshot now, unless no entry was applied since the last one.
	SnapshotRequested(do *Effects)
}

// Reconnecter is for nodes that rely on connections.
type Reconnecter interface {
	// Reconnected is called when messages to or from this peer may have been lost.
	Reconnected(peer int, do *Effects)
}

// StackReporter is for nodes that can show where they are blocked. Config.Stacks must be true.
type StackReporter interface {
	// Stacks is called after a run has stalled. It returns a short line for each place, the most suspicious first.
	Stacks() []string
}

// Start contains a node's settings and persisted state.
type Start struct {
	Node int
	// Voters is the number of nodes in the cluster.
	Voters    int
	Heartbeat time.Duration
	// ElectionTimeout is the min and max timeout that SetElectionTimer picks from.
	ElectionTimeout [2]time.Duration
	// RealTime is true if a program with Config.OwnTimeout must not scale the node's clock.
	RealTime bool
	// Portable is true in a test of upgrades. The node's peers and its next start may then be in another build of the
	// program, so no message or stored value may refer to this one's memory. Handles from Effects.Capture stay valid.
	Portable bool
	// Luck is the node's random seed, unchanged by restarts. Use no other randomness.
	Luck    uint64
	Options map[string]uint64

	Term uint64
	// Vote is votedFor in Term, or 0.
	Vote int
	// Snapshot is nil if there is none. Otherwise it is already restored, and Log starts after it.
	Snapshot *Snapshot
	Log      []Entry
	// Kept is the metadata stored with Effects.Keep.
	Kept string
}

// Option returns the value of one of Program.Options, or fallback if the scenario does not set it.
func (s *Start) Option(name string, fallback uint64) uint64 {
	if value, isSet := s.Options[name]; isSet {
		return value
	}
	return fallback
}

// InitialMembers returns the configuration that the cluster starts with: the number of voters in the option
// "members", or else all nodes.
func (s *Start) InitialMembers() (members Members) {
	count := int(s.Options["members"])
	if count == 0 {
		count = s.Voters
	}
	for node := 1; node <= count; node++ {
		members.Voters = append(members.Voters, node)
	}
	return members
}

// Entry is a log entry: a client command, a configuration, or a no-op if it has neither.
type Entry struct {
	Term    uint64 `json:"term"`
	Command string `json:"command,omitempty"`
	// Members is set in a configuration entry.
	Members *Members `json:"members,omitempty"`
}

// Snapshot replaces the log up to an index.
type Snapshot struct {
	LastIndex uint64
	LastTerm  uint64
	// State is a handle returned by Effects.Capture on any node.
	State string
}

// Role is the role of a node in its term.
type Role int

// The roles of Raft. A node that asks for pre-votes is still a follower.
const (
	Follower Role = iota
	Candidate
	Leader
)

// State is a node's state after a step.
type State struct {
	Role        Role
	Term        uint64
	CommitIndex uint64
	LastApplied uint64
	// Members is the active configuration, or nil if membership is fixed.
	Members *Members
}

// Timer is one of the timers of a node: Election, Interval, or a number from 0 to 255.
type Timer int

// The predefined timers.
const (
	Election Timer = -1 - iota
	Interval
)
