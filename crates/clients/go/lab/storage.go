// The Persister's connection to the simulated disk.

package main

import (
	"bytes"
	"fmt"
	"strconv"

	raft "6.5840/raft1"
	tester "6.5840/tester1"
	ww "whitewater"
	"whitewater/goroutines"
)

type storage struct {
	// saved has the arguments of the last Save, and disk their meaning.
	saved *saved
	disk  goroutines.Disk
	// unflushed is true if disk has changed since the last write.
	unflushed bool
	// unsavedLog is true if the log in memory differed from the saved one after the previous step.
	unsavedLog bool
}

type saved struct{ state, snapshot []byte }

// saves has what the nodes have written in this run. The simulated disk stores an index into it, because gob's
// bytes depend on the types that earlier runs have encoded.
var saves []*saved

const valueName = "save"

func (s *server) openPersister() *tester.Persister {
	s.saved, s.disk = &saved{}, s.Disk()
	if index, err := strconv.Atoi(string(s.Value(valueName))); err == nil {
		s.saved = saves[index]
	} else if s.Start.Term > 0 {
		panic("this scenario starts with a prepared disk, which the kit cannot encode in your format; " +
			"choose another scenario")
	}
	return tester.Open(s.saved.state, s.saved.snapshot, s.save)
}

// save assumes that state encodes what is in memory. checkRecovery verifies that after a crash.
//
// The course's Save takes no time, so solutions call it freely. Here it waits for the disk only if the term,
// vote, log or snapshot has changed, and consecutive calls share one fsync.
func (s *server) save(state, snapshot []byte) {
	// Make may save what it has just read.
	if s.raft != nil && s.updateDisk(s.inspect(), snapshot) && !s.unflushed {
		s.saved, s.unflushed = &saved{}, true
	}
	*s.saved = saved{state, snapshot}
}

// updateDisk makes s.disk equal to the state in memory, and reports whether that changed it.
func (s *server) updateDisk(v raft.Inspection, snapshot []byte) bool {
	old, disk := s.disk, &s.disk
	disk.Term, disk.Vote = uint64(v.Term), v.VotedFor+1
	disk.Snapshot.LastIndex, disk.Snapshot.LastTerm = uint64(v.SnapshotIndex), uint64(v.SnapshotTerm)
	if disk.Snapshot != old.Snapshot || !bytes.Equal(snapshot, s.saved.snapshot) {
		_, disk.Snapshot.State = decodeSnapshot(snapshot, v.SnapshotIndex)
		snapshotTerms[disk.Snapshot.LastIndex] = disk.Snapshot.LastTerm
	}
	same := commonPrefix(v.Log, old.Log)
	disk.Log = appendEntries(old.Log[:same], v.Log[same:])
	return disk.Term != old.Term || disk.Vote != old.Vote || disk.Snapshot != old.Snapshot ||
		same < len(old.Log) || same < len(disk.Log)
}

// flush makes the last Save durable. It must precede everything that another node or a client can observe.
func (s *server) flush() {
	if !s.unflushed {
		return
	}
	s.Write(s.disk, goroutines.Value{Name: valueName, Data: []byte(strconv.Itoa(len(saves)))})
	saves, s.unflushed = append(saves, s.saved), false
	// The course's Save never yields to another goroutine, so the whole node waits for the disk.
	s.Do.Sync()
}

func convertEntry(entry raft.InspectedEntry) ww.Entry {
	return ww.Entry{Term: uint64(entry.Term), Command: clientCommand(entry.Command)}
}

func appendEntries(log []ww.Entry, entries []raft.InspectedEntry) []ww.Entry {
	for _, entry := range entries {
		log = append(log, convertEntry(entry))
	}
	return log
}

// commonPrefix returns the number of equal entries at the start of the logs in memory and on disk.
func commonPrefix(memory []raft.InspectedEntry, disk []ww.Entry) int {
	for i := range min(len(memory), len(disk)) {
		if uint64(memory[i].Term) != disk[i].Term || clientCommand(memory[i].Command) != disk[i].Command {
			return i
		}
	}
	return min(len(memory), len(disk))
}

// checkRecovery compares the state after Make with the state at the last durable Save.
func (s *server) checkRecovery() {
	v, disk := s.inspect(), s.disk
	check := func(name string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			panic(fmt.Sprintf("after Make, %s is %v but should be %v; check persist, readPersist and Inspect",
				name, got, want))
		}
	}
	check("currentTerm", v.Term, disk.Term)
	check("votedFor", v.VotedFor, disk.Vote-1)
	check("the snapshot's index", v.SnapshotIndex, disk.Snapshot.LastIndex)
	check("the snapshot's term", v.SnapshotTerm, disk.Snapshot.LastTerm)
	check("the number of entries", len(v.Log), len(disk.Log))
	if i := commonPrefix(v.Log, disk.Log); i < len(v.Log) {
		check(fmt.Sprint("entry ", v.SnapshotIndex+1+i), convertEntry(v.Log[i]), disk.Log[i])
	}
}

// showUnsavedLog reports the log in memory if it differs from the saved one, or has just stopped differing.
func (s *server) showUnsavedLog(v raft.Inspection) {
	same := commonPrefix(v.Log, s.disk.Log)
	differs := same < len(v.Log) || same < len(s.disk.Log)
	if differs || s.unsavedLog {
		s.Do.ShowLog(uint64(v.SnapshotIndex)+1, appendEntries(nil, v.Log))
	}
	s.unsavedLog = differs
}
