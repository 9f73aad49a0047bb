package dragonboat

import (
	"fmt"
	"reflect"
	"strings"
)

// kind is the name of one of the library's interfaces.
type kind string

const (
	regular    kind = "IStateMachine"
	concurrent kind = "IConcurrentStateMachine"
	onDisk     kind = "IOnDiskStateMachine"
)

func (k kind) exclusions() []string {
	// A node runs no recovery beside a snapshot, and saves every snapshot that it has prepared.
	names := []string{"restore_during_snapshot", "abandoned_snapshots"}
	if k == regular {
		return append(names, "apply_during_snapshot")
	}
	return names
}

// signatures lists the methods that are called, as in v4.
var signatures = map[kind][]string{
	regular: {
		"Update(Entry) (Result, error)",
		"SaveSnapshot(Writer, ISnapshotFileCollection, <-chan struct {}) (error)",
		"RecoverFromSnapshot(Reader, []SnapshotFile, <-chan struct {}) (error)",
		"Close() (error)",
	},
	concurrent: {
		"Update([]Entry) ([]Entry, error)",
		"PrepareSnapshot() (interface {}, error)",
		"SaveSnapshot(interface {}, Writer, ISnapshotFileCollection, <-chan struct {}) (error)",
		"RecoverFromSnapshot(Reader, []SnapshotFile, <-chan struct {}) (error)",
		"Close() (error)",
	},
	onDisk: {
		"Open(<-chan struct {}) (uint64, error)",
		"Update([]Entry) ([]Entry, error)",
		"Sync() (error)",
		"PrepareSnapshot() (interface {}, error)",
		"SaveSnapshot(interface {}, Writer, <-chan struct {}) (error)",
		"RecoverFromSnapshot(Reader, <-chan struct {}) (error)",
		"Close() (error)",
	},
}

// regularUpdateV3 is the only signature that differs in v3.
const regularUpdateV3 = "Update([]uint8) (Result, error)"

// api says which of the library's interfaces a type implements.
type api struct {
	kind kind
	isV3 bool
}

func inspect(t reflect.Type) (api, error) {
	found := api{kind: regular}
	// Other methods do not tell the kinds apart, because a machine in memory may have its own Open or Sync.
	if strings.HasPrefix(signature(t, "Update"), "Update([]Entry)") {
		found.kind = onDisk
		if strings.Contains(signature(t, "RecoverFromSnapshot"), "[]SnapshotFile") {
			found.kind = concurrent
		}
	}
	for _, want := range signatures[found.kind] {
		name, _, _ := strings.Cut(want, "(")
		if got := signature(t, name); got != want && got != regularUpdateV3 {
			return found, fmt.Errorf("Spec.New returns %v, which has %s, but dragonboat's %s needs %s; "+
				"return the type that you give to the NodeHost", t, got, found.kind, want)
		}
	}
	update, _ := t.MethodByName("Update")
	libraryType := update.Type.Out(0)
	if found.kind != regular {
		libraryType = libraryType.Elem()
	}
	found.isV3 = signature(t, "Update") == regularUpdateV3 || strings.HasSuffix(libraryType.PkgPath(), "/v3/statemachine")
	return found, nil
}

// signature describes a method without the packages of its types.
func signature(t reflect.Type, name string) string {
	method, found := t.MethodByName(name)
	if !found {
		return "no method " + name
	}
	parameters, results := typeNames(method.Type.NumIn(), method.Type.In), typeNames(method.Type.NumOut(), method.Type.Out)
	// Only the method of a concrete type lists its receiver.
	if t.Kind() != reflect.Interface {
		parameters = parameters[1:]
	}
	return fmt.Sprintf("%s(%s) (%s)", name, strings.Join(parameters, ", "), strings.Join(results, ", "))
}

func typeNames(count int, typeAt func(int) reflect.Type) (names []string) {
	for i := 0; i < count; i++ {
		names = append(names, typeName(typeAt(i)))
	}
	return names
}

func typeName(t reflect.Type) string {
	switch {
	case t.Name() != "":
		return t.Name()
	case t.Kind() == reflect.Slice:
		return "[]" + typeName(t.Elem())
	}
	return t.String()
}
