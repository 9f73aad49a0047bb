// Reads a log whose entries have the Raft's own type.

package kit

import (
	"reflect"
	"sort"
	"strings"

	ww "whitewater"
)

// These enclose a client's command, so that it can be found in whatever the Raft makes of it. An entry without them
// is the Raft's own, and counts as a no-op.
const commandPrefix, commandSuffix = "cmd(", ")"

const maxCommandDepth = 6

// clientCommand returns the command in a value, or "" for a no-op.
func clientCommand(value any) string { return findCommand(reflect.ValueOf(value), maxCommandDepth) }

func findCommand(value reflect.Value, depth int) (command string) {
	if depth == 0 {
		return ""
	}
	switch value.Kind() {
	case reflect.String:
		return cutCommand(value.String())
	case reflect.Interface, reflect.Pointer:
		return findCommand(value.Elem(), depth-1)
	case reflect.Struct:
		for i := value.NumField() - 1; i >= 0 && command == ""; i-- {
			command = findCommand(value.Field(i), depth-1)
		}
	case reflect.Slice:
		if isBytes(value.Type()) {
			return cutCommand(string(value.Bytes()))
		}
		for i := 0; i < value.Len() && command == ""; i++ {
			command = findCommand(value.Index(i), depth-1)
		}
	case reflect.Map:
		for items := value.MapRange(); command == "" && items.Next(); {
			command = findCommand(items.Value(), depth-1)
		}
	}
	return command
}

func cutCommand(text string) string {
	_, rest, _ := strings.Cut(text, commandPrefix)
	command, _, _ := strings.Cut(rest, commandSuffix)
	return command
}

// memoryLog is a part of Inspection.Log. It converts an entry only on demand, because most steps need few.
type memoryLog struct {
	entries reflect.Value
	*entryLayout
	first, length int
}

type entryLayout struct {
	term *field
	// command is the number of the field that probably has the command, or -1.
	command int
}

// entryLayouts is indexed by the type of the log.
var entryLayouts = map[reflect.Type]*entryLayout{}

func inferEntryLayout(log reflect.Type) *entryLayout {
	fields := listFields(log.Elem())
	l := &entryLayout{term: find(fields, isInteger, termName, previousName), command: -1}
	if l.term == nil {
		panic(AdapterError("the entries of %v have no exported term; in Inspect, copy them to structs with "+
			"the fields Term and Command", log))
	}
	isText := func(t reflect.Type) bool { return t.Kind() == reflect.String || t.Kind() == reflect.Interface }
	if command := find(fields, isText, nil, nil); command != nil && len(l.term.path) == 1 {
		l.command = command.path[0]
	}
	return l
}

func openLog(log any) memoryLog {
	entries := reflect.ValueOf(log)
	if entries.Kind() == reflect.Map && isInteger(entries.Type().Key()) {
		entries = sortedValues(entries)
	}
	if entries.Kind() != reflect.Slice {
		panic(AdapterError("Inspect returned %T as Log; return a slice of entries, or a map from index to entry", log))
	}
	layout := entryLayouts[entries.Type()]
	if layout == nil {
		layout = inferEntryLayout(entries.Type())
		entryLayouts[entries.Type()] = layout
	}
	return memoryLog{entries: entries, entryLayout: layout, length: entries.Len()}
}

// sortedValues returns a slice of a map's values, in the order of their integer keys.
func sortedValues(entries reflect.Value) reflect.Value {
	keys := entries.MapKeys()
	// The shift keeps a placeholder at -1 before the entry at 0.
	sort.Slice(keys, func(a, b int) bool { return numberOf(keys[a], 1) < numberOf(keys[b], 1) })
	values := reflect.MakeSlice(reflect.SliceOf(entries.Type().Elem()), len(keys), len(keys))
	for i, key := range keys {
		values.Index(i).Set(entries.MapIndex(key))
	}
	return values
}

func (l *memoryLog) skip(count int) {
	if count <= l.length {
		l.first, l.length = count, l.length-count
	}
}

func (l *memoryLog) at(position int) ww.Entry {
	entry := l.entries.Index(l.first + position)
	return ww.Entry{Term: l.term.number(entry, run.termShift), Command: findCommand(entry, maxCommandDepth)}
}

func (l *memoryLog) startsWithPlaceholder() bool {
	return l.length > 0 && (!reflect.Indirect(l.entries.Index(0)).IsValid() || l.at(0) == ww.Entry{})
}

// has is faster than at for the usual entry, because each save compares the whole log.
func (l *memoryLog) has(position int, want *ww.Entry) bool {
	entry := reflect.Indirect(l.entries.Index(l.first + position))
	if l.command >= 0 {
		term, command := entry.Field(l.term.path[0]), entry.Field(l.command)
		if command.Kind() == reflect.Interface {
			command = command.Elem()
		}
		if command.Kind() == reflect.String && encloses(command.String(), want.Command) {
			return numberOf(term, run.termShift) == want.Term
		}
	}
	return l.at(position) == *want
}

func encloses(text, command string) bool {
	end := len(commandPrefix) + len(command)
	return len(text) == end+len(commandSuffix) && text[:len(commandPrefix)] == commandPrefix && text[len(commandPrefix):end] == command
}

// commonPrefix returns the number of equal entries at the start of both logs.
func (l *memoryLog) commonPrefix(other []ww.Entry) (count int) {
	for count < l.length && count < len(other) && l.has(count, &other[count]) {
		count++
	}
	return count
}

// endsLike compares only the lengths and the last entries.
func (l *memoryLog) endsLike(other []ww.Entry) bool {
	return l.length == len(other) && (l.length == 0 || l.at(l.length-1) == other[l.length-1])
}

// complete appends the entries that follow a prefix.
func (l *memoryLog) complete(prefix []ww.Entry) []ww.Entry {
	for len(prefix) < l.length {
		prefix = append(prefix, l.at(len(prefix)))
	}
	return prefix
}
