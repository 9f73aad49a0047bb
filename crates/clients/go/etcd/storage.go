package main

import (
	"math"
	"strconv"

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

// load builds the storage from the persisted state.
func (n *node) load(start *whitewater.Start, do *whitewater.Effects) {
	// A node that joins later needs the initial configuration too, because entries hold only differences.
	members := start.InitialMembers()
	if _, stored := do.StoredSnapshot(); stored != nil {
		members = *stored
	}
	n.storage, n.base, n.active = raft.NewMemoryStorage(), fromMembers(&members), fromMembers(&members)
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
	commit, _ := strconv.ParseUint(start.Kept, 10, 64)
	if commit < n.applied {
		commit = n.applied
	}
	must(n.storage.SetHardState(raftpb.HardState{Term: start.Term, Vote: uint64(start.Vote), Commit: commit}))
}

func (n *node) hardState() raftpb.HardState {
	state, _, err := n.storage.InitialState()
	must(err)
	return state
}

// keepCommit adds the commit index to the next record, so that a restart cannot return to an older configuration.
func (n *node) keepCommit(do *whitewater.Effects) {
	if n.changesMembers {
		do.Keep(strconv.FormatUint(n.hardState().Commit, 10))
	}
}

func (n *node) write(record whitewater.Record, do *whitewater.Effects) {
	n.keepCommit(do)
	do.WriteWith(record, whitewater.Attachments{SnapshotMembers: n.base.members()})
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
	n.write(record, do)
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

func (n *node) SnapshotRequested(do *whitewater.Effects) { n.takeSnapshot(1, do) }

// takeSnapshot replaces the applied entries by a snapshot if they reach a threshold other than 0. A leader also renews
// its snapshot after a membership change, because a node rejects a snapshot that does not list it.
func (n *node) takeSnapshot(threshold uint64, do *whitewater.Effects) {
	first, err := n.storage.FirstIndex()
	must(err)
	isOutdated := first > 1 && n.base != n.active && n.leads()
	if !isOutdated && (threshold == 0 || n.applied+1-first < threshold) {
		return
	}
	term, err := n.storage.Term(n.applied)
	must(err)
	name, state := do.Capture(), n.active.confState(n.autoLeave)
	n.base = n.active
	n.write(whitewater.Record{Snapshot: &whitewater.Snapshot{LastIndex: n.applied, LastTerm: term, State: name}}, do)
	_, err = n.storage.CreateSnapshot(n.applied, &state, []byte(name))
	must(err)
	must(n.storage.Compact(n.applied))
}
