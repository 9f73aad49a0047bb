// Package hashicorp tests an unmodified raft.LogStore, raft.StableStore or raft.SnapshotStore, or several together.
// It calls them as hashicorp/raft does:
//
//	func TestStore(t *testing.T) {
//		hashicorp.Serve(t, hashicorp.Spec[*BoltStore]{
//			Open: func(dir string) (*BoltStore, error) { return NewBoltStore(dir + "/raft.db") },
//		})
//	}
//
// A test compares the writes with those of the installed library. They were also read in the source of commit 1837036.
package hashicorp

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/hashicorp/raft"

	"whitewater/internal/program"
	"whitewater/store"
)

// Spec describes a store of type S. Only Open is required. All constructors receive the same folder, which exists and
// must hold all files. A store that is an io.Closer is closed.
type Spec[S any] struct {
	// Name appears in reports. The default is the name of S.
	Name string
	// Open creates a store or recovers it. It is tested as each of the three interfaces that S implements.
	Open func(dir string) (S, error)
	// OpenStable, unless it is nil, opens a separate store for the term and the vote.
	OpenStable func(dir string) (raft.StableStore, error)
	// OpenSnapshots, unless it is nil, opens a separate store for snapshots.
	OpenSnapshots func(dir string) (raft.SnapshotStore, error)
	// NoExtensions is true if the application never sets raft.Log.Extensions, so that the store need not keep it.
	NoExtensions bool
	// NoCommitTracking is true if the application never sets raft.Config.RestoreCommittedLogs, so that a
	// raft.CommitTrackingLogStore is tested as an ordinary log store.
	NoCommitTracking bool
	// DetectsCorruption is true if the stores must refuse to open, or load correctly, after a bit is flipped.
	DetectsCorruption bool
	// Limits is what the stores accept. By default, they must accept binary data, any term and conflicting snapshots.
	Limits store.Limits
}

// Serve answers Whitewater's requests until standard input ends. Under a plain `go test` it skips the test.
// In a main package, pass nil for t.
func Serve[S any](t store.T, spec Spec[S]) {
	if t == nil {
		t = program.Main{}
	}
	t.Helper()
	if err := spec.validate(); err != nil {
		t.Fatal(err)
		return
	}
	name := spec.Name
	if name == "" {
		name = strings.TrimPrefix(typeOf[S]().String(), "*")
	}
	store.Serve(t, store.Spec[*node]{
		Name:              name,
		Open:              spec.open,
		Parts:             spec.parts(),
		DetectsCorruption: spec.DetectsCorruption,
		LateCompactions:   store.No,
		Limits:            spec.limits(),
	})
}

func typeOf[S any]() reflect.Type { return reflect.TypeOf((*S)(nil)).Elem() }

// implements looks at the declared type, so a constructor that returns an interface selects only that interface.
func implements[S, Interface any]() bool { return typeOf[S]().Implements(typeOf[Interface]()) }

func (s Spec[S]) validate() error {
	if s.Open == nil {
		return errors.New("Spec.Open is nil; set it to a function that opens the store")
	}
	if !implements[S, raft.LogStore]() && !implements[S, raft.StableStore]() && !implements[S, raft.SnapshotStore]() {
		return fmt.Errorf("Spec.Open returns %v; return a raft.LogStore, raft.StableStore or raft.SnapshotStore", typeOf[S]())
	}
	return nil
}

// limits adds what the library needs from every store, so that an error is not taken for a limit.
func (s Spec[S]) limits() store.Limits {
	limits := s.Limits
	if limits.MaxTerm == 0 {
		limits.MaxTerm = store.Unlimited().MaxTerm
	}
	if limits.Binary == 0 {
		limits.Binary = store.Yes
	}
	if limits.Conflicts == 0 {
		limits.Conflicts = store.Yes
	}
	return limits
}

func (s Spec[S]) parts() (parts []store.Part) {
	if s.OpenStable != nil || implements[S, raft.StableStore]() {
		parts = append(parts, store.VotePart)
	}
	if implements[S, raft.LogStore]() {
		parts = append(parts, store.LogPart)
	}
	if s.OpenSnapshots != nil || implements[S, raft.SnapshotStore]() {
		parts = append(parts, store.SnapshotPart)
	}
	return parts
}

func (s Spec[S]) open(dir string) (*node, error) {
	// The constructors run in Load, so that Close releases the first store even if the second one panics.
	n := &node{extensions: !s.NoExtensions}
	n.construct = func() error { return s.construct(n, dir) }
	return n, nil
}

func (s Spec[S]) construct(n *node, dir string) error {
	first, err := construct(n, s.Open, dir)
	if err != nil {
		return err
	}
	if implements[S, raft.LogStore]() {
		n.logs = any(first).(raft.LogStore)
	}
	if tracking, ok := n.logs.(commitStore); ok && !s.NoCommitTracking {
		n.commits = commitTracker{store: tracking, dir: dir, maxEntryBytes: s.Limits.MaxEntryBytes}
	}
	if implements[S, raft.StableStore]() {
		n.stable = any(first).(raft.StableStore)
	}
	if implements[S, raft.SnapshotStore]() {
		n.snapshots = any(first).(raft.SnapshotStore)
	}
	if s.OpenStable != nil {
		n.stable, err = construct(n, s.OpenStable, dir)
	}
	if s.OpenSnapshots != nil && err == nil {
		n.snapshots, err = construct(n, s.OpenSnapshots, dir)
	}
	return err
}

func construct[S any](n *node, open func(dir string) (S, error), dir string) (S, error) {
	opened, err := open(dir)
	if closer, ok := any(opened).(io.Closer); ok && err == nil {
		n.closers = append(n.closers, closer)
	}
	return opened, err
}
