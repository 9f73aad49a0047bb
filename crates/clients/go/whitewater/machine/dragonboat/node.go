package dragonboat

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"whitewater/machine"
)

// syncPeriod is the number of updates that stands for the interval of the library's periodic Sync.
const syncPeriod = 7

// node stands in for the library around one replica. It panics wherever the library stops the process.
type node struct {
	api
	methods  map[string]reflect.Value
	stop     chan struct{}
	stopOnce sync.Once
	files    snapshotFiles
	// openIndex is what Open has returned.
	openIndex uint64
	updates   int
}

func startNode(api api, m any, env *machine.Env, isNew bool) *node {
	if m == nil {
		panic("Spec.New returned nil; return a state machine")
	}
	n := &node{api: api, methods: map[string]reflect.Value{}, stop: make(chan struct{}), files: snapshotFiles{parent: env.Dir}}
	for _, signature := range signatures[n.kind] {
		name, _, _ := strings.Cut(signature, "(")
		n.methods[name] = reflect.ValueOf(m).MethodByName(name)
	}
	if n.kind == onDisk {
		n.openIndex = n.mustCall("Open", n.stop).Uint()
	}
	if isNew && n.openIndex > 0 {
		n.haltOn(fmt.Errorf("it returned index %d for an empty Env.Dir; a new node must return 0", n.openIndex), "Open")
	}
	// The library syncs at startup if it has a snapshot, because a kill may have come before the Sync of its recovery.
	if n.openIndex > 0 {
		n.sync()
	}
	return n
}

// call returns a method's first result and its error. An argument may already be a reflect.Value.
func (n *node) call(method string, arguments ...any) (reflect.Value, error) {
	values := make([]reflect.Value, len(arguments))
	for i, argument := range arguments {
		var isValue bool
		if values[i], isValue = argument.(reflect.Value); !isValue {
			values[i] = reflect.ValueOf(argument)
		}
	}
	results := n.methods[method].Call(values)
	err, _ := results[len(results)-1].Interface().(error)
	return results[0], err
}

func (n *node) mustCall(method string, arguments ...any) reflect.Value {
	result, err := n.call(method, arguments...)
	n.haltOn(err, method)
	return result
}

func (n *node) haltOn(err error, place string) {
	if err != nil {
		n.files.release()
		panic(fmt.Sprintf("%s: %v\n  dragonboat stops the process after this error", place, err))
	}
}

func (n *node) apply(entries []machine.Entry, respond func(any)) {
	for len(entries) > 0 {
		count := 1
		if n.kind == regular {
			respond(n.updateOne(entries[0]))
		} else {
			// A gap is one of Raft's own entries, which no batch spans.
			for count < len(entries) && entries[count].Index == entries[count-1].Index+1 {
				count++
			}
			n.updateBatch(entries[:count], respond)
		}
		entries = entries[count:]
		if n.updates++; n.updates%syncPeriod == 0 {
			n.sync()
		}
	}
	n.files.checkUnchanged("Update")
}

func (n *node) updateOne(entry machine.Entry) any {
	if n.isV3 {
		return n.mustCall("Update", entry.Command).Interface()
	}
	argument := reflect.New(n.methods["Update"].Type().In(0)).Elem()
	setEntry(argument, entry)
	return n.mustCall("Update", argument).Interface()
}

func (n *node) updateBatch(entries []machine.Entry, respond func(any)) {
	batch := reflect.MakeSlice(n.methods["Update"].Type().In(0), len(entries), len(entries))
	for i, entry := range entries {
		setEntry(batch.Index(i), entry)
	}
	results := n.mustCall("Update", batch)
	if results.Len() != len(entries) {
		n.haltOn(fmt.Errorf("it returned %d of %d entries; return them all", results.Len(), len(entries)), "Update")
	}
	for i, entry := range entries {
		if index := results.Index(i).FieldByName("Index").Uint(); index != entry.Index {
			n.haltOn(fmt.Errorf("it returned index %d for entry %d; set only Result", index, entry.Index), "Update")
		}
		respond(results.Index(i).FieldByName("Result").Interface())
	}
	// The library reuses the slice, so a machine that keeps it loses its content.
	for i := range entries {
		batch.Index(i).Set(reflect.Zero(batch.Type().Elem()))
	}
}

func setEntry(target reflect.Value, entry machine.Entry) {
	target.FieldByName("Index").SetUint(entry.Index)
	target.FieldByName("Cmd").SetBytes(entry.Command)
}

func (n *node) sync() {
	if n.kind == onDisk {
		n.mustCall("Sync")
	}
}

func (n *node) signalStop() { n.stopOnce.Do(func() { close(n.stop) }) }

func (n *node) close() {
	n.signalStop()
	n.mustCall("Close")
	n.files.release()
}
