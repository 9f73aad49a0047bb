package wal

import (
	"testing"

	"whitewater/store"
)

// Run this with `whitewater test`. Under `go test`, it is skipped here, and TestWhitewater runs it.
// A store for hashicorp/raft needs only a constructor: see whitewater/store/hashicorp.
func TestStore(t *testing.T) {
	store.Serve(t, store.Spec[check]{
		Name: "wal",
		Open: func(dir string) (check, error) {
			w, err := Open(dir)
			return check{w}, err
		},
		Atomic: true,
		// If your store has limits, declare them: store.Limits{MaxEntryBytes: 65535}.
		Limits: store.Unlimited(),
	})
}

// check connects the store to Whitewater. Sync and Close are those of the WAL. Omit the methods of any part that your
// store does not keep: the vote, the log or the snapshot.
type check struct{ *WAL }

func (c check) Load() (store.State, error) {
	state := store.State{Term: c.State.Vote.Term, Vote: c.State.Vote.Node, Snapshot: (*store.Snapshot)(c.State.Snapshot)}
	for _, entry := range c.State.Entries {
		state.Log = append(state.Log, store.Entry(entry))
	}
	return state, nil
}

func (c check) Vote(term, vote uint64) error {
	return c.Write(Record{Vote: &Vote{Term: term, Node: vote}})
}

func (c check) Append(entries []store.Entry) error {
	var record Record
	for _, entry := range entries {
		record.Entries = append(record.Entries, Item(entry))
	}
	return c.Write(record)
}

func (c check) ReadBack(first, last uint64) (entries []store.Entry, _ error) {
	for _, entry := range c.State.Entries {
		if first <= entry.Index && entry.Index <= last {
			entries = append(entries, store.Entry(entry))
		}
	}
	return entries, nil
}

// Truncate does nothing, because the Append that follows replaces the entries.
func (check) Truncate(uint64) error { return nil }

func (c check) Compact(index, _ uint64) error { return c.WAL.Compact(index) }

func (c check) Snapshot(snapshot store.Snapshot) error {
	return c.Write(Record{Snapshot: (*Item)(&snapshot)})
}
