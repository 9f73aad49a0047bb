package main

import (
	"encoding/json"
	"io"

	ww "whitewater"

	"github.com/hashicorp/raft"
)

// fsm forwards to Whitewater's state machine.
type fsm struct {
	do *ww.Effects
	// last has the index and term of the last command or restored snapshot.
	last ww.Snapshot
	// isBooting is true during NewRaft. The client has already restored the node's snapshot by then.
	isBooting bool
}

// Apply responds with the index, so that a response that reaches another request's future is noticed.
func (f *fsm) Apply(log *raft.Log) any {
	f.do.Apply(log.Index, []ww.Entry{toEntry(log)})
	f.last = ww.Snapshot{LastIndex: log.Index, LastTerm: log.Term}
	return log.Index
}

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	return captured{f.last.LastIndex, f.last.LastTerm, f.do.Capture()}, nil
}

func (f *fsm) Restore(source io.ReadCloser) error {
	if err := json.NewDecoder(source).Decode(&f.last); err != nil {
		return err
	}
	if !f.isBooting {
		f.do.Restore(f.last)
	}
	return nil
}

// fsmKind selects the optional interface that the library sees. It decides which entries can end a snapshot.
type fsmKind int

const (
	plainFSM fsmKind = iota
	configurationStoreFSM
	batchingFSM
)

func (f *fsm) as(kind fsmKind) raft.FSM {
	switch kind {
	case configurationStoreFSM:
		return configurationStore{f}
	case batchingFSM:
		return batching{f}
	default:
		return f
	}
}

type configurationStore struct{ *fsm }

func (f configurationStore) StoreConfiguration(uint64, raft.Configuration) {}

type batching struct{ *fsm }

func (f batching) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	for i, log := range logs {
		if log.Type == raft.LogCommand {
			responses[i] = f.Apply(log)
		}
	}
	return responses
}

// captured is the content of a snapshot.
type captured ww.Snapshot

func (c captured) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(c) }
func (c captured) Release()                             {}
