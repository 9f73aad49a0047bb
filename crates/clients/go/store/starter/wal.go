// Package wal is a Raft log store in one file. Replace it with your own.
//
// Each line of the file is one write, with a checksum. Recovery stops at the first line that a crash has torn.
package wal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
)

// Item is an entry or a snapshot.
type Item struct {
	Index, Term uint64
	Data        []byte
}

// Vote is the current term, and the node that was voted for in it, or 0.
type Vote struct{ Term, Node uint64 }

// Record is one write. Entries replace those from their first index on.
type Record struct {
	Vote     *Vote  `json:",omitempty"`
	Snapshot *Item  `json:",omitempty"`
	Entries  []Item `json:",omitempty"`
}

type WAL struct {
	// State is the sum of all records.
	State Record

	dir  string
	file *os.File
	// err is the first I/O error. After it the file may end in a torn line, or the kernel may have dropped data that a
	// second fsync would not store, so nothing more is written.
	err error
}

func Open(dir string) (*WAL, error) {
	w := &WAL{dir: dir, State: Record{Vote: &Vote{}}}
	data, err := os.ReadFile(filepath.Join(dir, "wal"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, line := range bytes.Split(data, []byte("\n")) {
		var record Record
		sum, text, _ := bytes.Cut(line, []byte(" "))
		if string(sum) != checksum(text) || json.Unmarshal(text, &record) != nil {
			break
		}
		w.apply(record)
	}
	// This drops a torn tail, and makes durable what a killed process had not yet synced.
	if err := w.rewrite(); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *WAL) Write(record Record) error {
	if w.err == nil {
		w.apply(record)
		_, w.err = w.file.Write(encode(record))
	}
	return w.err
}

// Compact deletes the entries up to index.
func (w *WAL) Compact(index uint64) error {
	if w.err == nil {
		for len(w.State.Entries) > 0 && w.State.Entries[0].Index <= index {
			w.State.Entries = w.State.Entries[1:]
		}
		w.err = w.rewrite()
	}
	return w.err
}

func (w *WAL) Sync() error {
	if w.err == nil {
		w.err = w.file.Sync()
	}
	return w.err
}

func (w *WAL) Close() error { return w.file.Close() }

func (w *WAL) apply(record Record) {
	if record.Vote != nil {
		w.State.Vote = record.Vote
	}
	if record.Snapshot != nil {
		w.State.Snapshot = record.Snapshot
	}
	if len(record.Entries) > 0 {
		kept := w.State.Entries
		for len(kept) > 0 && kept[len(kept)-1].Index >= record.Entries[0].Index {
			kept = kept[:len(kept)-1]
		}
		w.State.Entries = append(kept, record.Entries...)
	}
}

// rewrite replaces the file atomically with one that holds only the current state.
func (w *WAL) rewrite() (err error) {
	// The old file's contents are all in State, so an error in closing it loses nothing.
	w.file.Close()
	if w.file, err = os.Create(filepath.Join(w.dir, "wal.tmp")); err != nil {
		return err
	}
	if _, err := w.file.Write(encode(w.State)); err != nil {
		return err
	}
	// To see a failure, delete this statement and run `whitewater test`.
	if err := w.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(w.file.Name(), filepath.Join(w.dir, "wal")); err != nil {
		return err
	}
	return syncDir(w.dir)
}

func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) }

func encode(record Record) []byte {
	// A Record holds only numbers and bytes, which always encode.
	text, _ := json.Marshal(record)
	return fmt.Appendf(nil, "%s %s\n", checksum(text), text)
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
