// Package netrpc tests an unchanged Raft that uses net/rpc. Its own calls of net.Listen, rpc.Register, rpc.Dial and
// Client.Call reach the simulated network, and its files the simulated disk. See net-rpc.md in the manual.
package netrpc

import (
	"fmt"
	"time"

	ww "whitewater"
	"whitewater/internal/kit"
)

// Inspection shows a node's fields to the checks.
type Inspection = kit.Inspection

// Spec describes a Raft whose nodes have the type R. Start, Submit and Inspect are required.
type Spec[R any] struct {
	// Start starts a node, at first and after each crash. It must return, so call a blocking method with `go`.
	Start func(*Node) R
	// Submit proposes a command to a leader, and may block. It may put the command anywhere in a struct, a string or
	// bytes, as long as the text stays intact. The client gets its answer when this node applies the command.
	Submit func(raft R, command string)
	// Inspect must not lock: no other goroutine is running.
	Inspect func(R) Inspection
	// ForceTimeout does what the node does when its election timer expires, and locks as usual. Without it, a scenario
	// starts an election by running the node's clock ahead, so the node's other timers expire too.
	ForceTimeout func(R)
	// NoPersistence is for a Raft that keeps its state only in memory. Nodes are then never restarted.
	NoPersistence bool
	// AtomicWrites assumes that a crash never separates consecutive writes, and that files need no fsync.
	AtomicWrites bool
	// MaxElectionTimeout is the longest that a follower waits. By default, it is measured.
	MaxElectionTimeout time.Duration
	// MinNodes is the smallest cluster to test. The default is 2.
	MinNodes int
	// Waivers are the protocol invariants that the Raft breaks by design.
	Waivers []ww.Waiver

	_ struct{}
}

// Node has what a Raft needs to start. It lasts until the next crash.
type Node struct {
	// Index is this node's position in Addresses. Traces show it as n1 if that is 0.
	Index int
	// Peers has the positions of the other nodes.
	Peers []int
	// Addresses has a host and port for each node.
	Addresses []string
	// Hosts has another host for each node, for a Raft that uses one port on all of them.
	Hosts []string
	// Storage survives a crash. So do files with relative paths, because each node has its own working directory.
	Storage *Storage

	server  *kit.Server
	servers *servers
	folder  *folder
}

// Apply reports that the Raft has applied its next entry. Pass the command, or any value that contains it.
func (n *Node) Apply(entry any) { n.server.DeliverNext(entry) }

// ApplyChannel returns a channel whose values go to Node.Apply.
func ApplyChannel[T any](n *Node) chan T {
	entries := make(chan T)
	go func() {
		for entry := range entries {
			n.Apply(entry)
			n.server.PauseService()
		}
	}()
	return entries
}

// Acknowledge checks that a command is committed. Call it in Submit when the Raft has said so.
func Acknowledge(command string) { current().server.CheckCommitted(command) }

var (
	// nodes has the nodes of this run by ID. running is the ID of the one whose step it is.
	nodes   map[int]*Node
	running int
)

func current() *Node { return nodes[running] }

// installHooks does nothing in an ordinary build, which editors and `go vet` use.
var installHooks = func() {}

// Run hosts all nodes until stdin is closed.
func Run[R any](spec Spec[R]) {
	config := kit.Config{
		Program:            ww.Program{Name: "net-rpc-raft", Version: "0.1", Options: []string{handshakeOption}},
		MaxElectionTimeout: spec.MaxElectionTimeout, MinNodes: spec.MinNodes, Waivers: spec.Waivers,
		NoPersistence: spec.NoPersistence, AtomicWrites: spec.AtomicWrites, CanForceTimeout: spec.ForceTimeout != nil,
		Limits: []string{
			"one missing fsync among others, torn writes, and reconnecting",
			"data races, your state machine, and snapshots",
			"the Raft's own replies; they are checked only where Submit calls Acknowledge",
		},
		Receiver: findReceiver,
		NewRun:   func() { nodes, listeners, hasSynced = map[int]*Node{}, map[string]int{}, false },
		BeforeStep: func(node int) {
			if node != running {
				running = node
				enterFolder(node)
			}
		},
	}
	if spec.AtomicWrites {
		// The name records the assumption.
		config.Program.Name += "-with-atomic-writes"
	}
	installHooks()
	removeAbandonedFolders()
	kit.Run(config, func(s *kit.Server) {
		node := newNode(s)
		if !spec.AtomicWrites && !spec.NoPersistence {
			s.BeforeSync = node.checkSynced
		}
		s.Attach(spec.adapt(s, spec.Start(node)))
	})
}

func newNode(s *kit.Server) *Node {
	n := &Node{Index: s.Start.Node - 1, server: s, servers: newServers(), folder: folders[s.Start.Node]}
	for i := 0; i < s.Start.Voters; i++ {
		n.Addresses = append(n.Addresses, addressOf(i+1))
		n.Hosts = append(n.Hosts, fmt.Sprint(hostPrefix, i+1))
		listeners[portOf(n.Addresses[i])] = i + 1
		if i != n.Index {
			n.Peers = append(n.Peers, i)
		}
	}
	// The hooks must not take the recovery for the Raft's own writes.
	delete(nodes, s.Start.Node)
	n.recoverDisk()
	nodes[s.Start.Node] = n
	return n
}

func (spec Spec[R]) adapt(s *kit.Server, raft R) kit.Raft {
	return kit.Raft{
		Value:        raft,
		Inspect:      func() Inspection { return spec.Inspect(raft) },
		ForceTimeout: func() { spec.ForceTimeout(raft) },
		Submit: func(command string) bool {
			// An error from the Raft would not tell whether the command can still be committed.
			if !s.Inspect().Leader {
				return false
			}
			spec.Submit(raft, command)
			return true
		},
	}
}
