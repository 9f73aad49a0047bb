package main

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"whitewater"
)

// writtenLog converts the library's entries for Whitewater, and remembers what that has been told.
type writtenLog struct {
	// The configuration and the last index of the snapshot. The log begins after it.
	base          configuration
	snapshotIndex uint64
	// changes are the configurations in the log, in order.
	changes []loggedChange
	// lastShown is the last entry that was written or shown.
	lastShown *raftpb.Entry
	// state is the latest HardState, which is not always on the disk.
	state *raftpb.HardState
	// lastIndex ends the log on the disk, once everything is durable.
	lastIndex uint64
	// hasUnsyncedOverwrite is true if a record that has replaced entries may not be durable.
	hasUnsyncedOverwrite bool
	// buffer holds the result of commands and of replaceSuffix, until the next call of either.
	buffer []whitewater.Entry
}

type loggedChange struct {
	index uint64
	configuration
}

// commands converts entries without their configurations.
func (l *writtenLog) commands(entries []*raftpb.Entry) []whitewater.Entry {
	l.buffer = l.buffer[:0]
	for _, entry := range entries {
		converted := whitewater.Entry{Term: entry.GetTerm()}
		if !isChange(entry) {
			converted.Command = string(entry.Data)
		}
		l.buffer = append(l.buffer, converted)
	}
	return l.buffer
}

// replaceSuffix converts the entries that now end the log. payloads is nil if they have none.
func (l *writtenLog) replaceSuffix(entries []*raftpb.Entry) (converted []whitewater.Entry, payloads []string) {
	for len(l.changes) > 0 && l.changes[len(l.changes)-1].index >= entries[0].GetIndex() {
		l.changes = l.changes[:len(l.changes)-1]
	}
	converted, l.lastShown = l.commands(entries), entries[len(entries)-1]
	for i, entry := range entries {
		if !isChange(entry) {
			continue
		}
		next := l.latest().after(changeIn(entry).AsV2())
		l.changes = append(l.changes, loggedChange{entry.GetIndex(), next})
		if payloads == nil {
			payloads = make([]string, len(entries))
		}
		converted[i].Members, payloads[i] = next.members(), next.payload()
	}
	return converted, payloads
}

func (l *writtenLog) latest() configuration {
	if len(l.changes) == 0 {
		return l.base
	}
	return l.changes[len(l.changes)-1].configuration
}

// show reports the entries that so far exist only in the library's memory.
func (l *writtenLog) show(entries []*raftpb.Entry, do *whitewater.Effects) {
	if entries = entries[slices.Index(entries, l.lastShown)+1:]; len(entries) > 0 {
		converted, _ := l.replaceSuffix(entries)
		do.ShowLog(entries[0].GetIndex(), converted)
	}
}
