package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

const (
	// retainedSnapshots is how many snapshots a node keeps.
	retainedSnapshots = 2
	// snapshotsKey is the named value that holds them.
	snapshotsKey = "snapshots"
)

type snapshot struct {
	ID                       string
	Index, Term, ConfigIndex uint64
	Members                  ww.Members
	// Data is a value of type captured, in JSON.
	Data string
	// Meta is set in a portable run. It is what a FileSnapshotStore of the writer's release has in meta.json.
	Meta json.RawMessage `json:",omitempty"`
}

func recoverSnapshots(p *goroutines.Process) (snapshots []snapshot) {
	if stored := p.Value(snapshotsKey); stored != nil {
		must(json.Unmarshal(stored, &snapshots))
	} else if prepared := p.Start.Snapshot; prepared != nil {
		// The scenario has put this one on the disk.
		data, err := json.Marshal(prepared)
		must(err)
		snapshots = []snapshot{{
			ID: "prepared", Index: prepared.LastIndex, Term: prepared.LastTerm, ConfigIndex: bootstrapIndex,
			Members: p.Start.InitialMembers(), Data: string(data),
		}}
	}
	return snapshots
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (s snapshot) meta() *raft.SnapshotMeta {
	if s.Meta != nil {
		meta := &raft.SnapshotMeta{}
		must(json.Unmarshal(s.Meta, meta))
		return meta
	}
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: s.ID, Index: s.Index, Term: s.Term, Size: int64(len(s.Data)),
		Configuration: toConfiguration(s.Members), ConfigurationIndex: s.ConfigIndex,
	}
}

func (s snapshot) open() io.ReadCloser { return io.NopCloser(strings.NewReader(s.Data)) }

func (s *store) List() (all []*raft.SnapshotMeta, _ error) {
	for _, stored := range s.durable.snapshots {
		all = append(all, stored.meta())
	}
	return all, nil
}

func (s *store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	for _, stored := range s.durable.snapshots {
		if stored.ID == id {
			return stored.meta(), stored.open(), nil
		}
	}
	return nil, nil, fmt.Errorf("no snapshot %s", id)
}

func (s *store) Create(
	_ raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &sink{store: s, snapshot: snapshot{
		ID: fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli()), Index: index, Term: term,
		ConfigIndex: configIndex, Members: *toMembers(configuration),
	}}, nil
}

// sink is a snapshot that is being written. It appears atomically, like the renamed folder of a FileSnapshotStore.
type sink struct {
	store    *store
	snapshot snapshot
}

func (s *sink) ID() string    { return s.snapshot.ID }
func (s *sink) Cancel() error { return nil }

func (s *sink) Write(data []byte) (int, error) {
	s.snapshot.Data += string(data)
	return len(data), nil
}

func (s *sink) Close() error {
	// The snapshot may end after the FSM's last command, with a barrier or a configuration.
	data, err := json.Marshal(s.snapshot.shown())
	must(err)
	s.snapshot.Data = string(data)
	if s.store.process.Start.Portable {
		s.snapshot.Meta, err = json.Marshal(s.snapshot.meta())
		must(err)
	}
	next := s.store.persist(func(c *contents) []goroutines.Value {
		c.snapshotWrites++
		c.snapshots = append([]snapshot{s.snapshot}, c.snapshots...)
		slices.SortStableFunc(c.snapshots, func(a, b snapshot) int {
			return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
		})
		c.snapshots = c.snapshots[:min(len(c.snapshots), retainedSnapshots)]
		data, err := json.Marshal(c.snapshots)
		must(err)
		return []goroutines.Value{{Name: snapshotsKey, Data: data}}
	})
	// One fsync may complete two snapshots, whose goroutines then resume in either order.
	if durable := &s.store.durable; next.snapshotWrites > durable.snapshotWrites {
		durable.snapshots, durable.snapshotWrites = next.snapshots, next.snapshotWrites
	}
	return nil
}

// shown returns the snapshot with the index and term that the library gave it.
func (s snapshot) shown() ww.Snapshot {
	var content captured
	must(json.Unmarshal([]byte(s.Data), &content))
	return ww.Snapshot{LastIndex: s.Index, LastTerm: s.Term, State: content.State}
}
