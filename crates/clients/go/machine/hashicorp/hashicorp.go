// Package hashicorp tests an unmodified raft.FSM, which it calls as hashicorp/raft does:
//
//	func TestMachine(t *testing.T) {
//		hashicorp.Serve(t, machine.Spec[*fsm]{New: ..., Command: ...})
//	}
//
// A test compares the calls with those of the installed library. They were also read in the source of commit 1837036.
package hashicorp

import (
	"fmt"
	"io"
	"reflect"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

// Serve answers Whitewater's requests until standard input ends. Under a plain `go test` it skips the test.
// In a main package, pass nil for t.
//
// If your raft.Config sets NoSnapshotRestoreOnStart, add "restore_at_start" to spec.Excludes.
//
// Each adjust function edits the raft.Log of a command before the FSM receives it, for example to move a part of Data
// to Extensions. It must give the same result on every replica.
func Serve[M raft.FSM](t machine.T, spec machine.Spec[M], adjust ...func(*raft.Log)) {
	if t != nil {
		t.Helper()
	}
	spec, calls := adapt(spec, adjust)
	machine.Serve(t, spec, calls)
}

func adapt[M raft.FSM](user machine.Spec[M], adjust []func(*raft.Log)) (machine.Spec[M], machine.Calls[M]) {
	// A process hosts one replica at a time.
	var isStopping atomic.Bool
	spec := user
	if user.New != nil && user.Interrupt != nil {
		spec.New = func(env *machine.Env) M {
			isStopping.Store(false)
			return user.New(env)
		}
		spec.Interrupt = func(fsm M) {
			isStopping.Store(true)
			user.Interrupt(fsm)
		}
	}
	var omitted []string
	if user.Durable {
		// A full disk excuses every error of the call, including the adapter's complaint about this.
		omitted = []string{"a snapshot that Persist cancels on a full disk without returning an error"}
	}
	return spec, machine.Calls[M]{
		Apply: func(fsm M, entries []machine.Entry, respond func(any)) {
			logs := make([]*raft.Log, len(entries))
			for i, entry := range entries {
				logs[i] = newLog(entry, adjust)
			}
			apply(fsm, logs, respond)
		},
		Snapshot:       func(fsm M) (machine.Snapshot, error) { return snapshot(fsm, &isStopping) },
		Restore:        func(fsm M, _, _ uint64, data io.Reader) error { return restore(fsm, data) },
		Configurations: mayReceiveConfigurations[M](),
		Replays:        true,
		// The library only logs the error.
		SurvivesFailedRestore: true,
		Omitted:               omitted,
	}
}

func mayReceiveConfigurations[M raft.FSM]() bool {
	var zero M
	switch any(zero).(type) {
	// If M is an interface, the FSM's type is not known until it starts.
	case raft.BatchingFSM, raft.ConfigurationStore, nil:
		return true
	}
	return false
}

// appendedAt is found by reflection, because old versions of the library lack it.
var appendedAt, hasAppendedAt = reflect.TypeOf(raft.Log{}).FieldByName("AppendedAt")

func newLog(entry machine.Entry, adjust []func(*raft.Log)) *raft.Log {
	log := &raft.Log{Index: entry.Index, Term: entry.Term, Type: raft.LogCommand, Data: entry.Command}
	if hasAppendedAt {
		reflect.ValueOf(log).Elem().FieldByIndex(appendedAt.Index).Set(reflect.ValueOf(entry.Time))
	}
	if entry.Voters != nil {
		log.Type, log.Data = raft.LogConfiguration, raft.EncodeConfiguration(configuration(entry.Voters))
		return log
	}
	for _, edit := range adjust {
		edit(log)
	}
	return log
}

func configuration(voters []int) (c raft.Configuration) {
	for _, node := range voters {
		c.Servers = append(c.Servers, raft.Server{
			Suffrage: raft.Voter,
			ID:       raft.ServerID(fmt.Sprint("n", node)),
			Address:  raft.ServerAddress(fmt.Sprintf("n%d.invalid:7000", node)),
		})
	}
	return c
}

func apply(fsm raft.FSM, logs []*raft.Log, respond func(any)) {
	// A batching FSM receives configurations only in its batches, even if it is a ConfigurationStore.
	if batching, ok := fsm.(raft.BatchingFSM); ok && len(logs) > 0 {
		for _, response := range batching.ApplyBatch(logs) {
			respond(response)
		}
		return
	}
	for _, log := range logs {
		var response any
		if log.Type == raft.LogCommand {
			response = fsm.Apply(log)
		} else if store, ok := fsm.(raft.ConfigurationStore); ok && log.Type == raft.LogConfiguration {
			store.StoreConfiguration(log.Index, raft.DecodeConfiguration(log.Data))
		}
		respond(response)
	}
}
