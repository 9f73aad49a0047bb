// Package dragonboat tests an unmodified IStateMachine, IConcurrentStateMachine or IOnDiskStateMachine, which it calls
// as dragonboat v3 or v4 does:
//
//	func TestMachine(t *testing.T) {
//		dragonboat.Serve(t, machine.Spec[sm.IStateMachine]{New: ..., Command: ...})
//	}
//
// It finds the methods by reflection, so it depends on neither version of the library.
//
// The calls and the forgiven errors were compared with a running NodeHost of v4, at commit 076c7f6. Those of v3 were
// only read, in the source of v3.3.8.
package dragonboat

import (
	"errors"
	"io"
	"os"
	"reflect"
	"sync/atomic"

	"whitewater/internal/program"
	"whitewater/machine"
)

// Serve answers Whitewater's requests until standard input ends. Under a plain `go test` it skips the test.
// In a main package, pass nil for t.
//
// M is one of the three interfaces, or a type that implements one. Serve calls its Open and Close, closes its stop
// channel, and excludes what the library never does. Spec.Close and Spec.Interrupt are only for further work.
// An on-disk machine is Durable, and must keep its files in Env.Dir.
func Serve[M any](t machine.T, spec machine.Spec[M]) {
	if t == nil {
		t = program.Main{}
	}
	t.Helper()
	spec, calls, err := adapt(spec)
	if err != nil {
		t.Fatal(err)
		return
	}
	machine.Serve(t, spec, calls)
}

func adapt[M any](user machine.Spec[M]) (spec machine.Spec[M], calls machine.Calls[M], err error) {
	api, err := inspect(reflect.TypeOf((*M)(nil)).Elem())
	switch {
	case err != nil:
		return spec, calls, err
	case user.New == nil:
		return spec, calls, errors.New("Spec.New is nil; set it to a function that creates the state machine")
	case user.Applied != nil:
		return spec, calls, errors.New("Spec.Applied is set, but dragonboat asks only Open for the applied index; remove it")
	}
	// A process hosts one replica at a time.
	var current atomic.Pointer[node]
	spec = user
	spec.Excludes = append(api.kind.exclusions(), user.Excludes...)
	spec.New = func(env *machine.Env) M {
		files, err := os.ReadDir(env.Dir)
		isNew := err == nil && len(files) == 0
		m := user.New(env)
		// A replica that has panicked was not closed.
		if previous := current.Swap(startNode(api, m, env, isNew)); previous != nil {
			previous.files.release()
		}
		return m
	}
	spec.Interrupt = followedBy(func() { current.Load().signalStop() }, user.Interrupt)
	spec.Close = followedBy(func() { current.Load().close() }, user.Close)
	var omitted []string
	if api.kind == onDisk {
		spec.Durable, spec.Applied = true, func(M) uint64 { return current.Load().openIndex }
		// The library's local snapshots call only Sync, but every snapshot here needs data.
		omitted = []string{
			"what Sync stores without the help of PrepareSnapshot and SaveSnapshot",
			"which error SaveSnapshot returns after a failed stream",
		}
	}
	return spec, machine.Calls[M]{
		Apply:          func(_ M, entries []machine.Entry, respond func(any)) { current.Load().apply(entries, respond) },
		Snapshot:       func(M) (machine.Snapshot, error) { return current.Load().snapshot() },
		SnapshotHeader: func() []byte { return current.Load().recordSnapshot() },
		Restore:        func(_ M, _, _ uint64, data io.Reader) error { return current.Load().restore(data) },
		// The local snapshots of an on-disk machine have no data.
		RequiresSnapshotIndex: api.kind == onDisk,
		Omitted:               omitted,
	}, nil
}

func followedBy[M any](first func(), optional func(M)) func(M) {
	return func(m M) {
		first()
		if optional != nil {
			optional(m)
		}
	}
}
