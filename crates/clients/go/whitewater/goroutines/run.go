// Package goroutines tests a Raft that uses goroutines, package time, blocking RPCs and blocking storage.
//
// Each node is a Process with its own clock. Its goroutines run one at a time, each until it blocks, in an order
// that the seed decides, so an adapter needs no locks. A crash ends them without running deferred calls.
//
// Build the program with `go run whitewater/simbuild`. See goroutines.md in the manual for the limits.
package goroutines

import (
	"fmt"
	"os"
	"runtime"
	"time"

	ww "whitewater"
)

// Server adapts one node. Every call gets its own goroutine and, except for State, may block.
//
// A Server may also implement Elector, Transferrer, Changer, Snapshotter, Rehearser, and whitewater's Tracker,
// QuorumChecker, LeaseHolder and StackReporter. The last four may only read fields.
type Server interface {
	// Serve handles an RPC, and returns the reply with its description for the checks. A nil reply is not sent.
	Serve(from int, request any) (reply any, description ww.Message)
	// Request handles a client command. Report the result with Do.Reply, Do.Answer or Do.Refuse.
	Request(command string, readOnly bool)
	// State is called when all other goroutines are blocked. It must not take a lock that they may hold.
	State() ww.State
}

// Elector is for servers that support the scenario action `timeout`.
type Elector interface {
	// ForceTimeout does what the node does when its election timer expires.
	ForceTimeout()
}

// Transferrer is for servers that support leadership transfer. Report the result with Do.Transferred.
type Transferrer interface{ Transfer(to int) }

// Changer is for servers with the option "members". Report with Do.MembersChanged or Do.ChangeRefused.
type Changer interface{ ChangeMembers(members ww.Members) }

// Snapshotter is for servers that support the scenario action `snapshot`.
type Snapshotter interface{ SnapshotRequested() }

// Config describes the implementation under test.
type Config struct {
	// Program's Start and Transfer are set by Run.
	Program ww.Program
	// Client's ElectionTimer and Snapshots are set by Run.
	Client ww.Config
	// Codec is needed only to test upgrades.
	Codec Codec
	// DropDuplicates serves a request at most once, like RPC over TCP. In a test of upgrades, a node that has restarted
	// may serve it again.
	DropDuplicates bool
	// MaxElectionTimeout is for a Raft whose timeouts are constants. If it is set, a built-in scenario runs the
	// clocks at a rate that makes it equal to the scenario's max election timeout.
	MaxElectionTimeout time.Duration
	// MinWakeInterval is for a Raft that polls, whose sleeps would otherwise cost a step each. Timers cause at
	// most one step in this time on the process's clock. They still fire at their own times on that clock, but
	// what they send or write is late by up to this much, and by at most 10 ms in real time.
	MinWakeInterval time.Duration
	// LargeStacks starts goroutines with 16 KiB of stack. That is faster if most of them make deep calls, as
	// into encoding/gob.
	LargeStacks bool
	// MeasureElectionTimeout sets MaxElectionTimeout and MinWakeInterval before the first run, from how long a node
	// without peers waits until it starts an election.
	MeasureElectionTimeout bool
	// SkipsToElection supports the scenario action `timeout` for a Server that is no Elector: the node's clock runs
	// ahead until it sends a message. The option forced_timeouts, set to 0, turns that off.
	SkipsToElection bool
	// BeforeStep is called before the goroutines of a process run, so that global hooks can tell whose they are.
	BeforeStep func(*Process)
}

const forcedTimeoutsOption = "forced_timeouts"

// scheduler is the type Sim that simbuild adds to package runtime.
type scheduler interface {
	Step(now int64, f func()) (nextTimer int64)
	SetStackSize(size uint32)
	Stacks(report func(reason string, calls []uintptr))
	WrapGo(wrap func(func()) func())
	BeforeLock(address, size uintptr, f func())
	Kill()
}

// newScheduler is nil in an ordinary build, which editors and `go vet` use.
var newScheduler func(seed uint64, onPanic func(any)) scheduler

// cluster is the state of one run.
type cluster struct {
	config    Config
	processes map[int]*Process
	// packets stay in this program. The simulated network carries their indexes, except in a portable run.
	packets []*packet
}

// Run hosts all nodes until stdin is closed. Call it from main.
//
// boot starts a node, at first and after every crash. It may block; RPCs and requests wait until it returns.
// S must be the server's concrete type, because its methods determine what the program declares.
func Run[S Server](config Config, boot func(*Process) S) {
	var zero S
	if any(zero) == nil {
		exit("the function passed to goroutines.Run returns an interface; return the server's concrete type")
	}
	if newScheduler == nil {
		exit("this program needs the deterministic runtime; build it with `go run whitewater/simbuild`")
	}
	runtime.GOMAXPROCS(1)

	clusters := map[int]*cluster{}
	program, client := config.Program, config.Client
	launch := func(p *Process) {
		p.step(func() {
			p.booted = make(chan struct{})
			p.server = boot(p)
			close(p.booted)
		})
	}
	ownTimeout := func() time.Duration {
		if config.MeasureElectionTimeout && config.MaxElectionTimeout == 0 {
			config.MaxElectionTimeout = measureElectionTimeout(config, launch)
			config.MinWakeInterval = config.MaxElectionTimeout / WakesPerTimeout
		}
		return config.MaxElectionTimeout
	}
	if config.MeasureElectionTimeout || config.MaxElectionTimeout > 0 {
		client.OwnTimeout = ownTimeout
	}
	client.NewRun = func() {
		ownTimeout()
		if config.Client.NewRun != nil {
			config.Client.NewRun()
		}
	}
	client.NewRunInSlot = func(slot int) {
		if old := clusters[slot]; old != nil {
			old.kill()
		}
		clusters[slot] = &cluster{config: config, processes: map[int]*Process{}}
		if config.Client.NewRunInSlot != nil {
			config.Client.NewRunInSlot(slot)
		}
	}
	client.ElectionTimer = ww.UnforceableTimer
	if _, ok := any(zero).(Elector); ok {
		client.ElectionTimer, config.SkipsToElection = ww.OwnTimer, false
	} else if config.SkipsToElection {
		client.ElectionTimer = ww.OwnTimer
		program.Options = append([]string{forcedTimeoutsOption}, program.Options...)
	}
	_, program.Transfer = any(zero).(Transferrer)
	_, client.Snapshots = any(zero).(Snapshotter)
	program.Start = func(start ww.Start, do *ww.Effects) ww.Node {
		c := clusters[do.Slot()]
		if _, ok := any(zero).(Rehearser); ok && start.Portable && len(c.processes) == 0 {
			rehearse(config, start, launch)
		}
		p := c.restart(start, do)
		p.recoverStorage(do.StoredValues(), do.RetainedEntries())
		launch(p)
		if _, ok := any(zero).(ww.Tracker); ok {
			return trackingNode{node{p}}
		}
		return node{p}
	}
	client.SlowSteps, client.MessageReferences, client.Stacks = true, true, true
	ww.RunWith(program, client)
}

func exit(message string) {
	fmt.Fprintln(os.Stderr, "error:", message)
	os.Exit(2)
}

func (c *cluster) kill() {
	for _, p := range c.processes {
		p.scheduler.Kill()
	}
}

// node passes the client's events to a Process.
type node struct{ *Process }

func (n node) State() ww.State { return n.state }

func (n node) Timer(timer ww.Timer, _ *ww.Effects) {
	if timer == ww.Election {
		if !n.cluster.config.SkipsToElection {
			n.handle(func() { n.server.(Elector).ForceTimeout() })
		} else if n.Option(forcedTimeoutsOption, 1) != 0 {
			n.skipToElection()
		}
		return
	}
	n.catchUp()
	n.wakeAt, n.nextWake = 0, n.now()+n.minWakeInterval()
	n.step(nil)
}

func (n node) Message(from int, body []byte, _ *ww.Effects) {
	var in *packet
	if !n.Start.Portable {
		in = n.cluster.packet(body)
	} else if in = n.unseal(body); in == nil {
		return
	}
	receive := func() { n.receive(from, in) }
	// A step that receives a PreVote must change nothing, but any step fires the timers that are overdue, as
	// after a pause. So the request waits for the next step, which is at the latest that of wakeTimer.
	if in.kind == "PreVote" && n.nextTimer != 0 && n.nextTimer <= n.now() {
		n.deferred = append(n.deferred, receive)
		return
	}
	n.step(receive)
}

func (n node) Durable(token uint64, _ *ww.Effects) {
	n.step(func() { n.synced(token) })
}

func (n node) Request(command string, readOnly bool, _ *ww.Effects) {
	n.handle(func() { n.server.Request(command, readOnly) })
}

func (n node) Transfer(to int, _ *ww.Effects) {
	n.handle(func() { n.server.(Transferrer).Transfer(to) })
}

func (n node) ChangeMembers(members ww.Members, _ *ww.Effects) {
	n.handle(func() { n.server.(Changer).ChangeMembers(members) })
}

func (n node) SnapshotRequested(_ *ww.Effects) {
	n.handle(func() { n.server.(Snapshotter).SnapshotRequested() })
}

func (n node) LeadsUnheard() time.Duration {
	if checker, ok := n.server.(ww.QuorumChecker); ok {
		return n.toScenario(checker.LeadsUnheard())
	}
	return 0
}

func (n node) HasStrictLease() bool {
	holder, ok := n.server.(ww.LeaseHolder)
	return ok && holder.HasStrictLease()
}

type trackingNode struct{ node }

func (n trackingNode) Progress(peer int) (match, next uint64) {
	return n.server.(ww.Tracker).Progress(peer)
}
