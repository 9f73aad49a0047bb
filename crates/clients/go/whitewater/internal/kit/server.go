// Package kit is what the packages lab and netrpc share. It adapts a Raft that has its own RPC types and storage
// format, by inspecting its memory.
package kit

import (
	"reflect"
	"time"

	ww "whitewater"
	"whitewater/goroutines"
)

// Config describes the Raft. The Spec of package lab or netrpc explains the fields.
type Config struct {
	Program                                      ww.Program
	MaxElectionTimeout                           time.Duration
	MinNodes                                     int
	Waivers                                      []ww.Waiver
	NoPersistence, AtomicWrites, CanForceTimeout bool
	// BeforeStep, unless it is nil, is called with the ID of the node that runs next.
	BeforeStep func(node int)
	// Receiver runs on the node that is called, and may block. It returns a value that has the method.
	Receiver func(s *Server, route Route, service, method string) (any, error)
	// CheckHandler, unless it is nil, panics if the library would not pass such arguments to such a method.
	CheckHandler func(name string, method, args reflect.Type)
	// DropsFailedRequests is true if the library starts no handler for a call that has failed.
	DropsFailedRequests bool
	// NewRun is called before each run.
	NewRun func()
	// Limits lists what the kit cannot test.
	Limits []string
}

// Raft is a started node.
type Raft struct {
	// Value is the Raft itself.
	Value   any
	Inspect func() Inspection
	// Submit returns false if the command certainly has no effect.
	Submit       func(command string) bool
	ForceTimeout func()
	// Snapshot is nil if the Raft takes none.
	Snapshot func(index int, data []byte)
}

// Server is a node from one start to the next crash.
type Server struct {
	*goroutines.Process
	config Config
	raft   Raft
	// started is closed when raft is set.
	started chan struct{}
	// unreachedSince has, by node, the time of the first request since one last reached it.
	unreachedSince []time.Time
	// commitIndex is the highest that this process has had at an inspection, and lastIndex the latest.
	commitIndex, lastIndex uint64
	// shownCommitIndex is the one that the checks see.
	shownCommitIndex uint64
	// handlerError is the last error that a handler has returned, and failedMethod the name of that handler.
	handlerError, failedMethod string
	choices
	service
	storage
}

// runState is what the nodes of one run share.
type runState struct {
	conventions
	// ids maps the name that the Raft has for a node to Whitewater's.
	ids map[nodeName]int
	// saves has what the nodes have written. The simulated disk stores an index into it, because gob's bytes depend
	// on the types that earlier runs have encoded.
	saves []*save
	// noOps has the indexes at which any node has applied a no-op.
	noOps map[uint64]bool
	// isPortable is true once a node has started with Start.Portable. Only conventions and ids are then shared.
	isPortable bool
}

var run runState

func resetRun() {
	run = runState{ids: map[nodeName]int{}, noOps: map[uint64]bool{}}
}

// Run hosts all nodes until stdin is closed. start starts a Raft, and passes it to Attach.
func Run(config Config, start func(*Server)) {
	if config.MinNodes == 0 {
		// Most Rafts count votes only when a reply arrives.
		config.MinNodes = 2
	}
	config.Program.Options = append(config.Program.Options, choiceNames[:]...)
	if !config.CanForceTimeout {
		config.Limits = append(config.Limits, "an election that starts before the node's other timers are due; "+
			"set ForceTimeout in the test")
	}
	settings := goroutines.Config{
		Program: config.Program,
		Client: ww.Config{
			MinNodes: config.MinNodes, NoPersistence: config.NoPersistence, NoPreloading: true, Waivers: config.Waivers,
			KitLimits: append(config.Limits, "a commitIndex that falls"),
			NewRun: func() {
				resetRun()
				config.NewRun()
			},
		},
		Codec:                  portableCodec,
		DropDuplicates:         true,
		MaxElectionTimeout:     config.MaxElectionTimeout,
		MinWakeInterval:        config.MaxElectionTimeout / goroutines.WakesPerTimeout,
		MeasureElectionTimeout: config.MaxElectionTimeout == 0,
		LargeStacks:            true,
		SkipsToElection:        true,
	}
	if config.BeforeStep != nil {
		settings.BeforeStep = func(p *goroutines.Process) { config.BeforeStep(p.Start.Node) }
	}
	boot := func(p *goroutines.Process) *Server {
		if p.Start.Portable && !run.isPortable {
			beginPortableRun()
		}
		s := &Server{Process: p, config: config, started: make(chan struct{})}
		s.unreachedSince = make([]time.Time, p.Start.Voters+1)
		s.startChoices()
		s.openStorage()
		s.startService()
		start(s)
		return s
	}
	if config.CanForceTimeout {
		goroutines.Run(settings, func(p *goroutines.Process) elector { return elector{boot(p)} })
	} else {
		goroutines.Run(settings, boot)
	}
}

type elector struct{ *Server }

func (e elector) ForceTimeout() { e.raft.ForceTimeout() }

// Raft returns the value that was attached.
func (s *Server) Raft() any { return s.raft.Value }

// Attach completes the start of a node.
func (s *Server) Attach(raft Raft) {
	s.raft = raft
	s.delayGoroutines(raft.Value)
	close(s.started)
}

// State ends a step.
func (s *Server) State() ww.State {
	s.Flush()
	s.readContents = nil
	v := s.inspect()
	// A handler may wait for the service to read a snapshot, and save it only then. Until either has happened, the
	// checks know nothing of that snapshot, so they must not see the log and commit index that depend on it.
	isInstalling := v.snapshotIndex > s.disk.Snapshot.LastIndex && v.snapshotIndex > s.applied
	if !isInstalling {
		s.showUnsavedLog(v)
		s.shownCommitIndex = s.commitIndex
	}
	s.applyUndelivered(v)
	s.settled = v.summary
	return ww.State{Role: v.role, Term: v.term, CommitIndex: s.shownCommitIndex, LastApplied: s.applied}
}
