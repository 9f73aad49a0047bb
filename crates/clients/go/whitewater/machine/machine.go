// Package machine tests a replicated state machine: replicas that reach the same index by different paths must have
// the same state and results.
//
// For a raft.FSM of hashicorp/raft, call Serve in whitewater/machine/hashicorp. For other libraries, describe their
// interface with Calls, and call this package's Serve.
//
// Build with `go run whitewater/simbuild -test`, so that the clock, map order, random numbers and scheduling depend
// only on the seed, and file changes are crash points. An ordinary build works without these.
package machine

import (
	"errors"
	"io"
	"os"
	"time"

	"whitewater/internal/program"
)

// Spec describes a state machine of type M. Only New and Command are required.
type Spec[M any] struct {
	// Name appears in reports. The default is the name of M.
	Name string
	// New starts a replica, at first and after every restart.
	New func(*Env) M
	// Command draws a command that is valid in the machine's current state. It must not change the machine.
	Command func(*Random, M) []byte

	// State selects the replicated state. The default is the whole machine. It is compared by reflection, including
	// unexported fields, but not locks, channels, functions, loggers, metrics, files, connections or timers.
	// A passing test lists those that could hold data.
	State func(M) any
	// Result selects the part of a command's result that must be equal on all replicas. The default is all of it.
	Result func(result any) any
	// Invariant is checked whenever the state is read.
	Invariant func(M) error
	// Describe shows a binary command in reports.
	Describe func(command []byte) string
	// Close shuts a replica down cleanly.
	Close func(M)
	// Applied returns the index that a Durable machine has stored. After a restart it receives only later entries,
	// unless its library never asks for that index, as hashicorp/raft does not. It is also called after Persist and
	// Restore, which must not leave it stale.
	Applied func(M) uint64
	// Interrupt begins a clean shutdown while a call is running, for example by canceling a context. It runs on its own
	// goroutine, just before the call or at one of its crash points. The call may then return an error, and Close follows.
	Interrupt func(M)
	// Lead tells the machine that its node has gained or lost the leadership, which must not change the state.
	Lead func(m M, isLeader bool)

	// Durable machines keep files in Env.Dir.
	Durable bool
	// Deduplicates is true if a command that is in the log twice must take effect once.
	Deduplicates bool
	// NoSnapshots is true if the machine does not implement snapshots.
	NoSnapshots bool
	// Isolated starts a process for each replica. Set it if the state is in global variables.
	Isolated bool
	// ConsecutiveIndexes is true if the machine needs every index. Otherwise indexes skip Raft's own entries.
	ConsecutiveIndexes bool
	// RollingUpgrades is true if the old build must work under a leader with this one. Random.Upgrading is the version gate.
	RollingUpgrades bool
	// Rollbacks is true if a node may also return to the old build until the upgrade is complete.
	Rollbacks bool
	// Excludes names what your library or your deployment never does, such as "restore_during_snapshot".
	// `whitewater schema machine` lists the names.
	Excludes []string
}

// Env describes one replica.
type Env struct {
	// Node is the replica's ID, from 1 to 3.
	Node int
	// Dir is a folder that survives restarts. It is set only if the machine is Durable.
	Dir string

	crash crashPoints
}

// CrashPoint marks a moment at which the replica may be killed. With simbuild, the moments between file changes
// through package os need no mark.
func (e *Env) CrashPoint() { e.crash.mark() }

// Calls adapts the state machine interface of a Raft library.
type Calls[M any] struct {
	// Apply applies a batch, and calls respond once for each entry, in order. respond reads the result at once, so
	// later entries may change what it points to.
	Apply func(m M, entries []Entry, respond func(result any))
	// Snapshot captures the state. An error declines the snapshot, and does not fail the run.
	Snapshot func(M) (Snapshot, error)
	// Restore replaces the state with the snapshot of the given index and term. In some calls, reads are short or fail.
	Restore func(m M, index, term uint64, data io.Reader) error
	// Configurations is true if Apply also receives membership changes.
	Configurations bool
	// Replays is true if, after a restart, the library applies all entries after the latest snapshot, whatever
	// Spec.Applied says.
	Replays bool
	// SurvivesFailedRestore is true if the library may continue with entries after Restore has returned an error.
	SurvivesFailedRestore bool
	// SnapshotHeader, unless it is nil, returns the library's own part of the snapshot that was just persisted.
	// Restore reads it before the machine's data. Unlike Persist, it never overlaps another call.
	SnapshotHeader func() []byte
	// RequiresSnapshotIndex is true if the library refuses to start when Spec.Applied is below the index of a snapshot
	// that the replica has taken or restored.
	RequiresSnapshotIndex bool
	// Omitted names data on which the library relies, and which this test cannot compare. A pass lists it.
	Omitted []string
}

// Entry is a committed log entry.
type Entry struct {
	Index, Term uint64
	// Time is the leader's clock when it appended the entry.
	Time    time.Time
	Command []byte
	// Voters is nil unless the entry is a membership change.
	Voters []int
}

// Snapshot is a captured state. More entries may be applied before it is persisted.
type Snapshot struct {
	// Persist is called at most once. An error fails the run, unless it wraps ErrDeclined. In some calls a write
	// fails, and Persist must then return an error.
	Persist func(io.Writer) error
	// Release, unless it is nil, is called last, even if Persist was not called.
	Release func()
}

// ErrDeclined is returned by Snapshot.Persist to abandon a snapshot without failing the run.
var ErrDeclined = errors.New("the snapshot was canceled")

// T is the part of *testing.T that Serve uses.
type T interface {
	Helper()
	Skip(args ...any)
	Fatal(args ...any)
}

// Serve answers Whitewater's requests until standard input ends. Under a plain `go test` it skips the test.
// In a main package, pass nil for t.
func Serve[M any](t T, spec Spec[M], calls Calls[M]) {
	if t == nil {
		t = program.Main{}
	}
	t.Helper()
	if path := os.Getenv("WHITEWATER_CALLS"); path != "" {
		if err := newServer(spec, calls).repeatSavedCalls(path); err != nil {
			t.Fatal(err)
		}
		return
	}
	if os.Getenv("WHITEWATER_MACHINE") == "" {
		t.Skip("Whitewater drives this state machine test; run `whitewater test`")
		return
	}
	responses, err := program.Begin(t)
	if err == nil {
		err = newServer(spec, calls).serve(os.Stdin, responses)
	}
	if err != nil {
		t.Fatal(err)
	}
}
