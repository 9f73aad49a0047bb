package main

import (
	"fmt"
	"log"
	"reflect"
	"unsafe"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// privateFields points to the state of the library that its API hides, or returns only in a new copy. The adapter
// never writes through these pointers. For a fork that renames a field, change its name here.
type privateFields struct {
	role                           *raft.StateType
	term, leader, transferee       *uint64
	committed, applied             *uint64
	progress                       *tracker.ProgressMap
	electionElapsed, electionLimit *int
	heartbeatElapsed               *int
	// pendingConfIndex is the index that the library must apply before it accepts another change.
	pendingConfIndex *uint64

	// The unstable log. A Ready has handed out the entries before firstUnhanded.
	entries          *[]*raftpb.Entry
	firstUnhanded    *uint64
	snapshot         **raftpb.Snapshot
	isSnapshotHanded *bool
}

// checkPrivateFields stops the program before any run if the library lacks a field, which is no failure of the library.
func checkPrivateFields() {
	raw, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 2, HeartbeatTick: 1, Storage: raft.NewMemoryStorage(), MaxInflightMsgs: 1,
	})
	must(err)
	findPrivateFields(raw)
}

func findPrivateFields(raw *raft.RawNode) privateFields {
	state := field(reflect.ValueOf(raw), "raft")
	raftLog := field(state, "raftLog")
	unstable := field(raftLog, "unstable")
	return privateFields{
		role:             address[raft.StateType](state, "state"),
		term:             address[uint64](state, "Term"),
		leader:           address[uint64](state, "lead"),
		transferee:       address[uint64](state, "leadTransferee"),
		committed:        address[uint64](raftLog, "committed"),
		applied:          address[uint64](raftLog, "applied"),
		progress:         address[tracker.ProgressMap](field(state, "trk"), "Progress"),
		electionElapsed:  address[int](state, "electionElapsed"),
		electionLimit:    address[int](state, "randomizedElectionTimeout"),
		heartbeatElapsed: address[int](state, "heartbeatElapsed"),
		pendingConfIndex: address[uint64](state, "pendingConfIndex"),
		entries:          address[[]*raftpb.Entry](unstable, "entries"),
		firstUnhanded:    address[uint64](unstable, "offsetInProgress"),
		snapshot:         address[*raftpb.Snapshot](unstable, "snapshot"),
		isSnapshotHanded: address[bool](unstable, "snapshotInProgress"),
	}
}

func field(owner reflect.Value, name string) reflect.Value {
	value := reflect.Indirect(owner).FieldByName(name)
	if !value.IsValid() {
		log.Fatalf("%s has no field %s; correct its name in private.go", owner.Type(), name)
	}
	return value
}

func address[T any](owner reflect.Value, name string) *T {
	value := field(owner, name)
	if value.Type() != reflect.TypeFor[T]() {
		log.Fatalf("the field %s is a %s; correct its type in private.go", name, value.Type())
	}
	return (*T)(unsafe.Pointer(value.UnsafeAddr()))
}

// checkStatus compares what the library's API reports with the fields.
func (f *privateFields) checkStatus(raw *raft.RawNode) {
	status := raw.Status()
	for _, basic := range []raft.BasicStatus{status.BasicStatus, raw.BasicStatus()} {
		got := [...]uint64{basic.GetTerm(), basic.GetCommit(), basic.Applied, basic.Lead, basic.LeadTransferee, uint64(basic.RaftState)}
		if want := [...]uint64{*f.term, *f.committed, *f.applied, *f.leader, *f.transferee, uint64(*f.role)}; got != want {
			panic(fmt.Sprintf("the status has the term, commit, applied, leader, transfer target and role %v, not %v", got, want))
		}
	}
	for id, want := range *f.progress {
		if got := status.Progress[id]; *f.role == raft.StateLeader && (got.Match != want.Match || got.Next != want.Next) {
			panic("the status has another matchIndex or nextIndex than the leader")
		}
	}
}

// unhandedEntries returns the entries that the next Ready will have.
func (f *privateFields) unhandedEntries() []*raftpb.Entry {
	entries := *f.entries
	if len(entries) == 0 {
		return nil
	}
	return entries[*f.firstUnhanded-entries[0].GetIndex():]
}

func (f *privateFields) hasUnhandedSnapshot() bool { return *f.snapshot != nil && !*f.isSnapshotHanded }
