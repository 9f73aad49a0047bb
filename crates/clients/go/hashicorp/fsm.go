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

func (f *fsm) Apply(log *raft.Log) any {
	f.do.Apply(log.Index, []ww.Entry{toEntry(log)})
	f.last = ww.Snapshot{LastIndex: log.Index, LastTerm: log.Term}
	return nil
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

// captured is the content of a snapshot.
type captured ww.Snapshot

func (c captured) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(c) }
func (c captured) Release()                             {}
