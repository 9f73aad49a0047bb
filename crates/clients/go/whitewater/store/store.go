// Package store tests a Raft log store under power failures: after a crash at any file operation, it must load a state
// that Raft allows, and accept writes.
//
// For the stores of hashicorp/raft, call Serve in whitewater/store/hashicorp. For any other, write a type that
// implements Store and at least one of VoteStore, LogStore and SnapshotStore, and call this package's Serve.
//
// An ordinary build is enough. Use small segments, so that short workloads rotate them.
package store

import (
	"os"

	"whitewater/internal/program"
)

// Spec describes a store of type S. Only Open is required.
type Spec[S Store] struct {
	// Name appears in reports. The default is the name of S.
	Name string
	// Open creates the store or recovers it. The folder exists, and must hold all of the store's files.
	// An error means that the store refuses to start.
	Open func(dir string) (S, error)
	// Parts selects what is tested. The default is every part whose interface S implements.
	Parts []Part
	// Atomic is true if a crash loses only whole writes, and only the newest. A Truncate and its Append are one write.
	Atomic bool
	// Retries is true if the node continues after an error. A request that fails is then repeated a few times.
	Retries bool
	// DetectsCorruption is true if the store must refuse to open, or load correctly, after a bit of its files is flipped.
	DetectsCorruption bool
}

// Part is a kind of state that a store can keep.
type Part string

const (
	VotePart     Part = "vote"
	LogPart      Part = "log"
	SnapshotPart Part = "snapshot"
)

// Store is what every store implements.
type Store interface {
	// Load returns what Open has recovered. It is called once, before any write.
	Load() (State, error)
	// Sync returns once everything that was loaded or written is durable. No other method needs to wait for the disk.
	Sync() error
	// Close releases files and stops goroutines. It is also called after an error.
	Close() error
}

// VoteStore keeps the current term and the vote.
type VoteStore interface {
	// Vote stores both. The vote is a node from 1 to 3, or 0 for none.
	Vote(term, vote uint64) error
}

// LogStore keeps the log.
type LogStore interface {
	// Append appends entries. The first follows the last entry or the compacted index, whichever is higher.
	Append(entries []Entry) error
	// Truncate deletes the entries from index on. An Append at that index always follows.
	Truncate(index uint64) error
	// Compact may delete the entries up to index, which can be past the end of the log, or be repeated after Open.
	Compact(index, term uint64) error
}

// SnapshotStore keeps the newest snapshot.
type SnapshotStore interface {
	// Snapshot stores a snapshot, which replaces the previous one.
	Snapshot(snapshot Snapshot) error
}

// Entry is a log entry. Data is ASCII, and can be empty or contain any control character.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Snapshot is a snapshot of the entries up to Index.
type Snapshot struct {
	Index, Term uint64
	Data        []byte
}

// State is what a store has loaded. Leave out what it does not have.
type State struct {
	Term, Vote uint64
	Snapshot   *Snapshot
	// Log may include entries that were compacted.
	Log []Entry
}

// T is the part of *testing.T that Serve uses.
type T interface {
	Helper()
	Skip(args ...any)
	Fatal(args ...any)
}

// Serve answers Whitewater's requests until standard input ends. Under a plain `go test` it skips the test.
// In a main package, pass nil for t.
func Serve[S Store](t T, spec Spec[S]) {
	if t == nil {
		t = program.Main{}
	}
	t.Helper()
	if os.Getenv("WHITEWATER_STORE") == "" {
		t.Skip("Whitewater drives this log store test; run `whitewater test`, with `store = \"COMMAND\"` in whitewater.toml")
		return
	}
	responses, err := program.TakeStdout()
	if err == nil {
		err = (&server[S]{spec: spec}).serve(os.Stdin, responses)
	}
	if err != nil {
		t.Fatal(err)
	}
}
