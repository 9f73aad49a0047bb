package whitewater

import (
	"fmt"
	"sort"
)

// IndexedEntry is an entry stored outside the log.
type IndexedEntry struct {
	Index uint64
	Entry Entry
}

// StoredEntry is an entry that a starting node has recovered.
type StoredEntry struct {
	Index uint64
	Entry Entry
	// Payload is empty if the entry was written without one, or if the scenario has put it on the disk.
	Payload string

	_ struct{}
}

// Attachments are stored with the entries and the snapshot of a record, and the checks ignore them. A payload is
// any bytes, such as the library's own encoding or a handle from Effects.Share. Use field names in its literals: it
// may gain fields.
type Attachments struct {
	// EntryPayloads is nil, or has the payload of each of Record.Entries.
	EntryPayloads   []string
	SnapshotPayload string
	// SnapshotMembers is the configuration as of the snapshot's last index.
	SnapshotMembers *Members

	_ struct{}
}

// stored is what a starting node's disk holds in addition to Start.
type stored struct {
	values map[string][]byte
	// log has the entries of Start.Log. The next start event reuses it.
	log, retained   []StoredEntry
	snapshotPayload string
	snapshotMembers *Members
	isReplacement   bool
	isEmpty         bool
	// These come from the scenario.
	entrySize, stateSize uint64
}

// complete fills in what depends on several fields of the start event.
func (s *stored) complete(start *Start, indexOffset uint64) {
	previous := indexOffset
	if start.Snapshot != nil {
		previous = start.Snapshot.LastIndex
	}
	if len(s.log) > 0 {
		start.Log = make([]Entry, len(s.log))
	}
	for i := range s.log {
		s.log[i].Index, start.Log[i] = previous+1+uint64(i), s.log[i].Entry
	}
	s.isEmpty = start.Term == 0 && start.Snapshot == nil && start.Kept == "" &&
		len(s.log)+len(s.retained)+len(s.values) == 0
}

// WriteWith is Write with attachments. StoredEntries and StoredSnapshot return them after a restart.
func (e *Effects) WriteWith(record Record, attachments Attachments) {
	checkPayloads(attachments.EntryPayloads, len(record.Entries))
	e.write(&record, &attachments)
}

func checkPayloads(payloads []string, entries int) {
	if len(payloads) > 0 && len(payloads) != entries {
		panic(fmt.Sprintf("%d payloads for %d entries; pass one for each entry, or nil", len(payloads), entries))
	}
}

func payloadAt(payloads []string, position int) string {
	if len(payloads) == 0 {
		return ""
	}
	return payloads[position]
}

// SetValue stores a named value with the next record, or in a record of its own if the node syncs first. The
// name must be valid UTF-8. To let a crash separate two values, call Write between them.
func (e *Effects) SetValue(name string, value []byte) {
	out := e.beginValue(name)
	out.binary(string(value))
	out.raw("]}")
}

// DeleteValue deletes a named value with the next record.
func (e *Effects) DeleteValue(name string) { e.beginValue(name).raw("null]}") }

// Retain replaces, with the next record, the entries stored outside the log, such as below the snapshot.
func (e *Effects) Retain(entries []IndexedEntry) { e.RetainWith(entries, nil) }

// RetainWith is Retain with a payload for each entry. See Attachments.
func (e *Effects) RetainWith(entries []IndexedEntry, payloads []string) {
	checkPayloads(payloads, len(entries))
	out := e.begin("retain")
	out.indexedEntries(entries, payloads)
	out.raw("}")
}

// UpdateRetained is a faster Retain for a long list that changes little. It keeps the retained entries from index
// first to index last, and appends added.
func (e *Effects) UpdateRetained(first, last uint64, added []IndexedEntry) {
	out := e.begin("update_retained")
	out.field(`{"from":`, first)
	out.number("to", last)
	out.key("entries")
	out.indexedEntries(added, nil)
	out.raw("}}")
}

func (l *line) indexedEntries(entries []IndexedEntry, payloads []string) {
	l.raw("[")
	for i := range entries {
		l.comma()
		l.raw("[")
		l.value(entries[i].Index)
		l.entry(&entries[i].Entry, payloadAt(payloads, i))
		l.raw("]")
	}
	l.raw("]")
}

// HasReplacementDisk reports whether the node's disk has been wiped, so that an operator would not bootstrap
// it. Call it during Program.Start, in a program that sets Config.DetectsEmptyDisk or DetectsOutdatedDisk.
func (e *Effects) HasReplacementDisk() bool { return e.atStart().isReplacement }

// Sizes returns the simulated sizes of an entry and of the state, in bytes. They are 0 unless the scenario has
// capacity and Config.FlowControl is set. Call it during Program.Start.
func (e *Effects) Sizes() (entry, state uint64) { return e.atStart().entrySize, e.atStart().stateSize }

// StoredValues returns the durable named values, or nil if there are none. Call it during Program.Start.
func (e *Effects) StoredValues() map[string][]byte { return e.atStart().values }

// RetainedEntries returns the durable entries stored with Retain. Call it during Program.Start.
func (e *Effects) RetainedEntries() (entries []IndexedEntry) {
	for _, stored := range e.atStart().retained {
		entries = append(entries, IndexedEntry{stored.Index, stored.Entry})
	}
	return entries
}

// StoredEntries returns the entries of Start.Log and the retained ones, sorted by index, with their payloads. Call it
// during Program.Start.
func (e *Effects) StoredEntries() []StoredEntry {
	stored := e.atStart()
	entries := append(append([]StoredEntry(nil), stored.retained...), stored.log...)
	sort.SliceStable(entries, func(i, j int) bool { return entries[i].Index < entries[j].Index })
	return entries
}

// StoredSnapshot returns the attachments of Start.Snapshot. A snapshot that the scenario has put on the disk has
// none. Call it during Program.Start.
func (e *Effects) StoredSnapshot() (payload string, members *Members) {
	return e.atStart().snapshotPayload, e.atStart().snapshotMembers
}

// IsFirstStart reports whether the node has nothing to recover, so that it should bootstrap. That is true again after
// a crash that preceded its first durable write. It is false if the scenario has put state on the disk, and with
// HasReplacementDisk. Call it during Program.Start.
func (e *Effects) IsFirstStart() bool { return e.atStart().isEmpty && !e.atStart().isReplacement }

func (e *Effects) atStart() *stored {
	if e.stored == nil {
		panic("the disk can be read only during Program.Start; keep a copy in the node")
	}
	return e.stored
}

func (e *Effects) beginValue(name string) *line {
	out := e.begin("set_value")
	out.raw("[")
	out.quoted(name)
	out.raw(",")
	return out
}

func (r *reader) values() map[string][]byte {
	values := map[string][]byte{}
	for r.open('{'); r.more('}'); {
		name := r.text()
		values[name] = r.binary()
	}
	return values
}

func (r *reader) retained() (entries []StoredEntry) {
	for r.open('['); r.more(']'); {
		r.open('[')
		index := r.number()
		entry, payload := r.entry()
		entries = append(entries, StoredEntry{Index: index, Entry: entry, Payload: payload})
		r.more(']')
	}
	return entries
}
