package whitewater

// IndexedEntry is an entry stored outside the log.
type IndexedEntry struct {
	Index uint64
	Entry Entry
}

// stored is what a starting node's disk holds in addition to Start.
type stored struct {
	values        map[string][]byte
	retained      []IndexedEntry
	isReplacement bool
}

// SetValue stores a named value with the next record, or in a record of its own if the node syncs first. The
// name must be valid UTF-8. To let a crash separate two values, call Write between them.
func (e *Effects) SetValue(name string, value []byte) {
	// One character per byte carries any bytes through JSON, and keeps ASCII readable in traces.
	characters := make([]rune, len(value))
	for i, b := range value {
		characters[i] = rune(b)
	}
	out := e.beginValue(name)
	out.quoted(string(characters))
	out.raw("]}")
}

// DeleteValue deletes a named value with the next record.
func (e *Effects) DeleteValue(name string) { e.beginValue(name).raw("null]}") }

// Retain replaces, with the next record, the entries stored outside the log, such as below the snapshot.
func (e *Effects) Retain(entries []IndexedEntry) {
	out := e.begin("retain")
	out.raw("[")
	for i := range entries {
		out.comma()
		out.raw("[")
		out.value(entries[i].Index)
		out.entry(&entries[i].Entry)
		out.raw("]")
	}
	out.raw("]}")
}

// HasReplacementDisk reports whether the node's disk has been wiped, so that an operator would not bootstrap
// it. Call it during Program.Start, in a program that sets Config.DetectsEmptyDisk or DetectsOutdatedDisk.
func (e *Effects) HasReplacementDisk() bool { return e.atStart().isReplacement }

// StoredValues returns the durable named values, or nil if there are none. Call it during Program.Start.
func (e *Effects) StoredValues() map[string][]byte { return e.atStart().values }

// RetainedEntries returns the durable entries stored with Retain. Call it during Program.Start.
func (e *Effects) RetainedEntries() []IndexedEntry { return e.atStart().retained }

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
		name, value := r.text(), []byte{}
		for _, character := range r.text() {
			value = append(value, byte(character))
		}
		values[name] = value
	}
	return values
}

func (r *reader) retained() (entries []IndexedEntry) {
	for r.open('['); r.more(']'); {
		r.open('[')
		entries = append(entries, IndexedEntry{Index: r.number(), Entry: r.entry()})
		r.more(']')
	}
	return entries
}
