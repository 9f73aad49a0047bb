// Package store tests a Raft log store under power failures: after a crash at any file operation, it must load a state
// that Raft allows, and accept writes.
//
// For the stores of hashicorp/raft, call Serve in whitewater/store/hashicorp. For any other, write a type that
// implements Store and at least one of VoteStore, LogStore and SnapshotStore, and call this package's Serve.
//
// An ordinary build is enough. Use small segments, so that short workloads rotate them.
package store

import (
	"encoding/json"
	"fmt"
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
	// Limits is what the store accepts.
	Limits Limits
	// DiscardsConflicts is true if the store itself deletes the entries behind a snapshot that conflicts with the log.
	// Otherwise Truncate follows the compaction.
	DiscardsConflicts bool
	// CompactsAfterOpen tells whether the node compacts at startup if no entry follows its snapshot. By default, it does
	// so only if that compaction was not synced.
	CompactsAfterOpen Choice
	// LateCompactions says whether the node can compact up to a lower index than before, because a leader's snapshot has
	// overtaken its own. Unless it is No, the store must ignore such a compaction.
	LateCompactions Choice
}

// Choice is Yes, No, or zero for the default.
type Choice int

const (
	Yes Choice = iota + 1
	No
)

// MarshalJSON encodes Yes as true, and No as false.
func (c Choice) MarshalJSON() ([]byte, error) { return json.Marshal(c == Yes) }

// Limits is what a store accepts. Workloads stay within them, and an error within them is a failure.
//
// Where a size, the term, Binary or Conflicts is zero, Whitewater first tries it on a new store. It takes an error for a
// limit, and reports the rest as not tested.
type Limits struct {
	MaxEntryBytes    uint64 `json:"max_entry_bytes,omitempty"`
	MaxSnapshotBytes uint64 `json:"max_snapshot_bytes,omitempty"`
	// MaxEntries is the number of entries that one workload appends, for a store with a fixed capacity.
	MaxEntries uint64 `json:"max_entries,omitempty"`
	MaxIndex   uint64 `json:"max_index,omitempty"`
	MaxTerm    uint64 `json:"max_term,omitempty"`
	// Binary is No if the data must be ASCII.
	Binary Choice `json:"binary,omitempty"`
	// Conflicts is No if a snapshot never has another term than the log's entry at its index.
	Conflicts Choice `json:"conflicts,omitempty"`
}

// Unlimited returns the limits of a store that accepts every workload.
func Unlimited() Limits {
	return Limits{MaxEntryBytes: 1 << 40, MaxSnapshotBytes: 1 << 40, MaxTerm: 1 << 40, Binary: Yes, Conflicts: Yes}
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

// LogReader is optional. It lets Whitewater check what the running store returns.
type LogReader interface {
	// ReadBack returns the entries from first to last. They are synced, and not compacted.
	ReadBack(first, last uint64) ([]Entry, error)
}

// SnapshotStore keeps the newest snapshot.
type SnapshotStore interface {
	// Snapshot stores a snapshot, which replaces the previous one.
	Snapshot(snapshot Snapshot) error
}

// Entry is a log entry. Data can be empty, and can have any bytes.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Kind is for a store that keeps a kind with each entry: 0 for a command, 1 for a no-op, or 2 for a configuration.
func (e Entry) Kind() uint8 {
	const configurationPeriod = 5
	switch rare := (e.Index+e.Term)%configurationPeriod == 0; {
	case rare && len(e.Data) > 0:
		return 2
	case !rare && len(e.Data) == 0:
		return 1
	}
	return 0
}

// LoadedAs checks the kind that the store has loaded. A wrong one is reported as corruption.
func (e Entry) LoadedAs(kind uint8) Entry {
	if kind != e.Kind() {
		e.Data = fmt.Appendf(nil, "(kind %d instead of %d) %s", kind, e.Kind(), e.Data)
	}
	return e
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
	responses, err := program.Begin(t)
	if err == nil {
		err = (&server[S]{spec: spec}).serve(os.Stdin, responses)
	}
	if err != nil {
		t.Fatal(err)
	}
}
