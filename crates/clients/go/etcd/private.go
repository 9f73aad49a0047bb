package main

import (
	"fmt"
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

func findPrivateFields(raw *raft.RawNode) privateFields {
	state := field(reflect.ValueOf(raw), "raft")
	log := field(state, "raftLog")
	unstable := field(log, "unstable")
	return privateFields{
		role:             address[raft.StateType](state, "state"),
		term:             address[uint64](state, "Term"),
		leader:           address[uint64](state, "lead"),
		transferee:       address[uint64](state, "leadTransferee"),
		committed:        address[uint64](log, "committed"),
		applied:          address[uint64](log, "applied"),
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
		panic(fmt.Sprintf("AdapterError: %s has no field %s; correct its name in private.go", owner.Type(), name))
	}
	return value
}

func address[T any](owner reflect.Value, name string) *T {
	value := field(owner, name)
	if value.Type() != reflect.TypeFor[T]() {
		panic(fmt.Sprintf("AdapterError: the field %s is a %s; correct its type in private.go", name, value.Type()))
	}
	return (*T)(unsafe.Pointer(value.UnsafeAddr()))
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
