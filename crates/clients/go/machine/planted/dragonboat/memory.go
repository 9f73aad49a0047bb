package main

import (
	"encoding/json"
	"fmt"
	"io"
)

// tally counts keys. The command "+a" counts a, and "-a" forgets it.
type tally struct {
	Counts  map[string]uint64
	Applied uint64
}

func newTally() tally { return tally{Counts: map[string]uint64{}} }

func (t *tally) counts() any             { return t.Counts }
func (t *tally) Lookup(any) (any, error) { return t.Counts, nil }
func (t *tally) Close() error            { return nil }

func (t *tally) execute(command []byte) (Result, error) {
	switch key := string(command[1:]); {
	case command[0] == '+':
		t.Counts[key]++
		return Result{Value: t.Counts[key]}, nil
	case bug == "rejects-with-error" && t.Counts[key] == 0:
		return Result{}, fmt.Errorf("no key %q", key)
	default:
		delete(t.Counts, key)
		return Result{}, nil
	}
}

func stopError(stop <-chan struct{}) error {
	select {
	case <-stop:
		if bug == "wraps-stop" {
			return fmt.Errorf("tally: %w", ErrSnapshotStopped)
		}
		return ErrSnapshotStopped
	default:
		return nil
	}
}

func save(state any, w io.Writer, stop <-chan struct{}) error {
	if err := stopError(stop); err != nil {
		if bug == "hides-stop" {
			return nil
		}
		return err
	}
	if err := json.NewEncoder(w).Encode(state); bug != "drops-write-error" {
		return err
	}
	return nil
}

func (t *tally) RecoverFromSnapshot(r io.Reader, _ []SnapshotFile, stop <-chan struct{}) error {
	// Clearing first is correct, because no entry follows a failed recovery.
	if bug != "merges" {
		*t = newTally()
	}
	if err := stopError(stop); err != nil {
		return err
	}
	return json.NewDecoder(r).Decode(t)
}

type regular struct{ tally }

func (m *regular) Update(entry Entry) (Result, error) { return m.execute(entry.Cmd) }

func (m *regular) SaveSnapshot(w io.Writer, _ ISnapshotFileCollection, stop <-chan struct{}) error {
	return save(m.tally, w, stop)
}

type regularV3 struct{ regular }

func (m *regularV3) Update(command []byte) (Result, error) { return m.execute(command) }

type concurrent struct{ tally }

func (m *concurrent) Update(entries []Entry) (_ []Entry, err error) {
	for i, entry := range entries {
		if entries[i].Result, err = m.execute(entry.Cmd); err != nil {
			return nil, err
		}
		m.Applied = entry.Index
	}
	return entries, nil
}

func (m *concurrent) PrepareSnapshot() (any, error) {
	if bug == "aborts-prepare" && len(m.Counts) == 1 {
		return nil, ErrSnapshotAborted
	}
	if bug == "shallow-copy" {
		return m.tally, nil
	}
	data, err := json.Marshal(m.tally)
	return json.RawMessage(data), err
}

func (m *concurrent) SaveSnapshot(prepared any, w io.Writer, _ ISnapshotFileCollection, stop <-chan struct{}) error {
	return save(prepared, w, stop)
}
