// Package lab tests a solution to the Raft lab of MIT's 6.824 and 6.5840, of any year.
//
// The build redirects the course's labrpc and Persister to this package. See mit-6.5840.md in the manual.
package lab

import (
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

type snapshotter interface{ Snapshot(index int, data []byte) }

type installer interface {
	CondInstallSnapshot(term, index int, data []byte) bool
}

// Spec describes a solution. Only Inspect is required.
type Spec[R Raft] struct {
	// Inspect must not lock: no other goroutine is running.
	Inspect func(R) Inspection
	// ForceTimeout does what the node does when its election timer expires, and locks as usual. With it, scenarios
	// can force simultaneous elections, which finds voting bugs sooner.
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
	config := kit.Config{
		Program: ww.Program{Name: "lab-raft", Version: "0.1"}, NewRun: disconnectAll,
		MaxElectionTimeout: spec.MaxElectionTimeout, MinNodes: spec.MinNodes, Waivers: spec.Waivers,
		NoPersistence: spec.NoPersistence, CanForceTimeout: spec.ForceTimeout != nil,
		Limits: []string{
			"GetState, and the index and term that Start returns",
			"data races, and the service above the Raft",
		},
	}
	hasSnapshots := !spec.NoPersistence && supportsSnapshots[R, Message]()
	if hasSnapshots {
		config.Program.Options = []string{"snapshot_every"}
	}
	kit.Run(config, func(s *kit.Server) {
		persister, messages := new(Persister), make(chan Message)
		connectPersister(s, persister)
		// Until 2020, the tester read applyCh during Make, so a solution may send its snapshot there.
		made, reader := make(chan struct{}), applier{server: s}
		go func() {
			for message := range messages {
				<-made
				reader.receive(reflect.Indirect(reflect.ValueOf(message)))
			}
		}()
		raft := any(makeRaft(connectPeers[End](s), s.Start.Node-1, persister, messages)).(R)
		if spec.CondInstallSnapshot {
			reader.installer = any(raft).(installer)
		}
		s.Register("Raft", raft)
		s.Attach(spec.adapt(raft, hasSnapshots))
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

func (spec Spec[R]) adapt(raft R, hasSnapshots bool) kit.Raft {
	adapted := kit.Raft{
		Inspect:      func() Inspection { return spec.Inspect(raft) },
		ForceTimeout: func() { spec.ForceTimeout(raft) },
		Submit: func(command string) bool {
			_, _, isLeader := raft.Start(command)
			return isLeader
		},
	}
	if hasSnapshots {
		adapted.Snapshot = any(raft).(snapshotter).Snapshot
	}
	return adapted
}
