package main

import (
	"encoding/json"
	"math"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"whitewater"
)

// bootStorage adds a configuration to the library's storage, which accepts one only in a snapshot.
type bootStorage struct {
	*raft.MemoryStorage
	members raftpb.ConfState
}

func (s bootStorage) InitialState() (raftpb.HardState, raftpb.ConfState, error) {
	state, _, err := s.MemoryStorage.InitialState()
	return state, s.members, err
}

// metadata is persisted with every record if the membership can change.
type metadata struct {
	// Commit keeps a restarted node from returning to an older configuration.
	Commit uint64
	// Base is the configuration before the first entry of the log.
	Base configuration
}

// load builds the storage from the persisted state.
func (n *node) load(start *whitewater.Start) {
	founders := uint64(start.Voters)
	if n.changesMembers {
		founders = start.Options["members"]
	}
	// A node that joins later needs the initial configuration too, because entries hold only differences.
	kept := metadata{Base: configuration{Voters: 1<<founders - 1}}
	if start.Kept != "" {
		must(json.Unmarshal([]byte(start.Kept), &kept))
	}
	n.storage, n.base, n.active = raft.NewMemoryStorage(), kept.Base, kept.Base
	if snapshot := start.Snapshot; snapshot != nil {
		n.applied = snapshot.LastIndex
		state := n.base.confState(n.autoLeave)
		must(n.storage.ApplySnapshot(raftpb.Snapshot{
			Data:     []byte(snapshot.State),
			Metadata: raftpb.SnapshotMetadata{ConfState: state, Index: n.applied, Term: snapshot.LastTerm},
		}))
	}
	entries, before := make([]raftpb.Entry, len(start.Log)), n.base
	for i, entry := range start.Log {
		entries[i] = raftpb.Entry{Term: entry.Term, Index: n.applied + 1 + uint64(i), Data: []byte(entry.Command)}
		if entry.Members != nil {
			change := before.changeTo(fromMembers(entry.Members), n.autoLeave)
			data, err := change.Marshal()
			must(err)
			entries[i].Type, entries[i].Data, before = raftpb.EntryConfChangeV2, data, before.after(change)
		}
	}
	must(n.storage.Append(entries))
	if kept.Commit < n.applied {
		kept.Commit = n.applied
	}
	must(n.storage.SetHardState(raftpb.HardState{Term: start.Term, Vote: uint64(start.Vote), Commit: kept.Commit}))
}

func (n *node) hardState() raftpb.HardState {
	state, _, err := n.storage.InitialState()
	must(err)
	return state
}

// keepMetadata adds the metadata to the next record.
func (n *node) keepMetadata(do *whitewater.Effects) {
	if n.changesMembers {
		text, err := json.Marshal(metadata{Commit: n.hardState().Commit, Base: n.base})
		must(err)
		do.Keep(string(text))
	}
}

func (n *node) persist(ready *raft.Ready, do *whitewater.Effects) {
	if !raft.IsEmptyHardState(ready.HardState) {
		must(n.storage.SetHardState(ready.HardState))
	}
	snapshot := received(&ready.Snapshot)
	if !ready.MustSync && snapshot == nil {
		return
	}
	record := whitewater.Record{Term: ready.HardState.Term, Vote: int(ready.HardState.Vote), Snapshot: snapshot}
	if snapshot != nil {
		must(n.storage.ApplySnapshot(ready.Snapshot))
		n.base = fromConfState(&ready.Snapshot.Metadata.ConfState)
		n.applied, n.active = snapshot.LastIndex, n.base
		// The library drops its whole log for a snapshot.
		record.From = snapshot.LastIndex + 1
	}
	must(n.storage.Append(ready.Entries))
	if len(ready.Entries) > 0 {
		record.From, record.Entries = ready.Entries[0].Index, n.translated(ready.Entries)
	}
	n.keepMetadata(do)
	do.Write(record)
	do.Sync()
	if snapshot != nil {
		do.Restore(*snapshot)
	}
}

func received(snapshot *raftpb.Snapshot) *whitewater.Snapshot {
	if raft.IsEmptySnap(*snapshot) {
		return nil
	}
	metadata := &snapshot.Metadata
	return &whitewater.Snapshot{LastIndex: metadata.Index, LastTerm: metadata.Term, State: string(snapshot.Data)}
}

// translated converts entries that are stored but not applied. The result is valid until the next call.
func (n *node) translated(entries []raftpb.Entry) []whitewater.Entry {
	n.entries = n.entries[:0]
	for i := range entries {
		entry := whitewater.Entry{Term: entries[i].Term}
		if entries[i].Type == raftpb.EntryNormal {
			entry.Command = string(entries[i].Data)
		} else {
			entry.Members = n.configurationAt(entries[i].Index).members()
		}
		n.entries = append(n.entries, entry)
	}
	return n.entries
}

// configurationAt returns the configuration after an entry that is stored but not applied.
func (n *node) configurationAt(index uint64) configuration {
	entries, err := n.storage.Entries(n.applied+1, index+1, math.MaxUint64)
	must(err)
	result := n.active
	for i := range entries {
		if change, isChange := changeIn(&entries[i]); isChange {
			result = result.after(change)
		}
	}
	return result
}

// takeSnapshot replaces the applied entries by a snapshot if there are enough of them. A leader also renews its
// snapshot after a membership change, because a node rejects a snapshot that does not list it.
func (n *node) takeSnapshot(do *whitewater.Effects) {
	first, err := n.storage.FirstIndex()
	must(err)
	isOutdated := first > 1 && n.base != n.active && n.leads()
	if !isOutdated && (n.snapshotEvery == 0 || n.applied+1-first < n.snapshotEvery) {
		return
	}
	term, err := n.storage.Term(n.applied)
	must(err)
	name, state := do.Capture(), n.active.confState(n.autoLeave)
	n.base = n.active
	n.keepMetadata(do)
	do.Write(whitewater.Record{Snapshot: &whitewater.Snapshot{LastIndex: n.applied, LastTerm: term, State: name}})
	_, err = n.storage.CreateSnapshot(n.applied, &state, []byte(name))
	must(err)
	must(n.storage.Compact(n.applied))
}
