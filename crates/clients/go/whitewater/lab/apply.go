// Reads applyCh as the course's tester does.

package lab

import (
	"fmt"
	"reflect"

	"whitewater/internal/kit"
)

// submissions has the calls of Start in a run, by command. A client that retries causes several.
type submissions map[string][]*submission

type submission struct {
	index                 int
	isLeader, hasReturned bool
}

// record makes a call, which may block or end in a crash, and returns whether the node was the leader.
func (s submissions) record(command string, start func() (index int, isLeader bool)) bool {
	call := &submission{}
	s[command] = append(s[command], call)
	call.index, call.isLeader = start()
	call.hasReturned = true
	return call.isLeader
}

// check fails the run if a command is applied at an index that no call of Start has promised.
func (s submissions) check(command any, index int) {
	text, _ := command.(string)
	var promised *submission
	for _, call := range s[text] {
		if !call.hasReturned || call.isLeader && call.index == index {
			return
		}
		if call.isLeader {
			promised = call
		}
	}
	if promised != nil {
		panic(fmt.Sprintf("Start returned index %d for %s, but applyCh has it with CommandIndex %d",
			promised.index, text, index))
	}
}

type applier struct {
	server  *kit.Server
	started submissions
	// installer is nil unless the service calls CondInstallSnapshot. installed is the last index that it accepted.
	installer installer
	installed int
}

// receive takes an ApplyMsg, whose package and fields depend on the year.
func (a *applier) receive(message reflect.Value) {
	field := func(name string) reflect.Value {
		value := message.FieldByName(name)
		if !value.IsValid() {
			panic(fmt.Sprintf("%v has no field %s; the kit needs the course's ApplyMsg of 2018 or later", message.Type(), name))
		}
		return value
	}
	if valid := message.FieldByName("SnapshotValid"); valid.IsValid() && valid.Bool() {
		// Some solutions deliver their snapshot at every start, even if they have none.
		if index, data := int(field("SnapshotIndex").Int()), field("Snapshot").Bytes(); index > 0 || len(data) > 0 {
			a.install(int(field("SnapshotTerm").Int()), index, data)
		}
	} else if field("CommandValid").Bool() {
		// Entries may be in flight when CondInstallSnapshot replaces them. The tester of 2021 ignores those.
		if index := int(field("CommandIndex").Int()); a.installed == 0 || index > a.installed {
			command := field("Command").Interface()
			// In a portable run, the call that has promised this index may have been in another process.
			if !a.server.Start.Portable {
				a.started.check(command, index)
			}
			a.server.Deliver(index, command)
		}
	}
}

func (a *applier) install(term, index int, data []byte) {
	if a.installer != nil {
		if !a.installer.CondInstallSnapshot(term, index, data) {
			return
		}
		a.installed = index
	}
	a.server.Restore(index, data)
}
