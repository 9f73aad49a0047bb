// Reads applyCh as the course's tester does.

package lab

import (
	"fmt"
	"reflect"

	"whitewater/internal/kit"
)

type applier struct {
	server *kit.Server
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
			a.server.Deliver(index, field("Command").Interface())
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
