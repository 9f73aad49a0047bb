// Package lab tests a solution to the Raft lab of MIT's 6.824 and 6.5840, of any year.
//
// The build redirects the course's labrpc and Persister to this package. See mit-6.5840.md in the manual.
package lab

import (
	"fmt"
	"reflect"
	"time"

	ww "whitewater"
	"whitewater/internal/kit"
)

// Inspection shows a node's fields to the checks.
type Inspection = kit.Inspection

// Raft is what the lab has required in every year.
type Raft interface {
	Start(command any) (index, term int, isLeader bool)
}

type stateGetter interface{ GetState() (int, bool) }

type snapshotter interface{ Snapshot(index int, data []byte) }

type installer interface {
	CondInstallSnapshot(term, index int, data []byte) bool
}

// Spec describes a solution. Only Inspect is required.
type Spec[R Raft] struct {
	// Inspect must not lock: no other goroutine is running.
	Inspect func(R) Inspection
	// ForceTimeout does what the node does when its election timer expires, and locks as usual. Without it, a scenario
	// starts an election by running the node's clock ahead, so the node's other timers expire too.
	ForceTimeout func(R)
	// CondInstallSnapshot is true if the service must call that method for each snapshot, as in 2021 and 2022.
	CondInstallSnapshot bool
	// NoPersistence is for a solution that does not persist yet. Nodes then neither restart nor take snapshots.
	NoPersistence bool
	// MaxElectionTimeout is the longest that a follower waits. By default, it is measured.
	MaxElectionTimeout time.Duration
	// MinNodes is the smallest cluster to test. The default is 2.
	MinNodes int
	// Waivers are the protocol invariants that the solution breaks by design.
	Waivers []ww.Waiver

	_ struct{}
}

// Run hosts all nodes until stdin is closed. makeRaft is the lab's function Make.
func Run[R Raft, End, Persister, Message, Made any](
	makeRaft func([]*End, int, *Persister, chan Message) Made, spec Spec[R],
) {
	var started submissions
	config := kit.Config{
		Program:             ww.Program{Name: "lab-raft", Version: "0.1"},
		Receiver:            findReceiver,
		CheckHandler:        checkHandler,
		DropsFailedRequests: true,
		NewRun: func() {
			disconnectAll()
			started = submissions{}
		},
		MaxElectionTimeout: spec.MaxElectionTimeout, MinNodes: spec.MinNodes, Waivers: spec.Waivers,
		NoPersistence: spec.NoPersistence, CanForceTimeout: spec.ForceTimeout != nil,
		Limits: []string{
			"a leader whose GetState denies that it leads",
			"data races, and the service above the Raft",
		},
	}
	hasSnapshots := !spec.NoPersistence && supportsSnapshots[R, Message]()
	if hasSnapshots {
		config.Program.Options = []string{"snapshot_every"}
		config.Limits = append(config.Limits, "a snapshot just before a no-op, if applyCh omits no-ops")
	}
	kit.Run(config, func(s *kit.Server) {
		persister, messages := new(Persister), make(chan Message)
		connectPersister(s, persister)
		// Until 2020, the tester read applyCh during Make, so a solution may send its snapshot there.
		made, reader := make(chan struct{}), applier{server: s, started: started}
		go func() {
			for message := range messages {
				<-made
				reader.receive(reflect.Indirect(reflect.ValueOf(message)))
				s.PauseService()
			}
		}()
		raft := any(makeRaft(connectPeers[End](s), s.Start.Node-1, persister, messages)).(R)
		if spec.CondInstallSnapshot {
			reader.installer = any(raft).(installer)
		}
		s.Attach(spec.adapt(s, raft, started, hasSnapshots))
		s.Flush()
		close(made)
	})
}

// supportsSnapshots is false until 2020, when each solution had an interface of its own for them.
func supportsSnapshots[R, Message any]() bool {
	_, ok := any(*new(R)).(snapshotter)
	message := reflect.ValueOf(new(Message)).Elem()
	return ok && message.Kind() == reflect.Struct && message.FieldByName("SnapshotValid").IsValid()
}

func (spec Spec[R]) adapt(s *kit.Server, raft R, started submissions, hasSnapshots bool) kit.Raft {
	adapted := kit.Raft{
		Value:        raft,
		Inspect:      func() Inspection { return spec.Inspect(raft) },
		ForceTimeout: func() { spec.ForceTimeout(raft) },
		Submit: func(command string) bool {
			checkGetState(s, raft)
			return started.record(command, func() (int, bool) { return start(s, raft, command) })
		},
	}
	if hasSnapshots {
		adapted.Snapshot = any(raft).(snapshotter).Snapshot
	}
	return adapted
}

func start(s *kit.Server, raft Raft, command string) (index int, isLeader bool) {
	before := s.Inspect()
	index, term, isLeader := raft.Start(command)
	if isLeader {
		checkTerm("Start", term, before, s.Inspect())
	}
	return index, isLeader
}

// checkGetState lets a leader deny its role, as some do until their no-op is committed.
func checkGetState(s *kit.Server, raft Raft) {
	getter, ok := raft.(stateGetter)
	if !ok {
		return
	}
	before := s.Inspect()
	term, isLeader := getter.GetState()
	after := s.Inspect()
	checkTerm("GetState", term, before, after)
	if isLeader && !before.Leader && !after.Leader && before.Term == after.Term {
		panic(fmt.Sprintf("GetState says that this node leads term %d, but Inspect says that it does not", term))
	}
}

// checkTerm allows for a call that blocks while the term changes.
func checkTerm(method string, term int, before, after Inspection) {
	if before.Term == after.Term && term != after.Term {
		panic(fmt.Sprintf("%s returned term %d, but Inspect shows term %d", method, term, after.Term))
	}
}
