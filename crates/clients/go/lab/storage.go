package main

import (
	"fmt"
	"slices"
	"strconv"

	raft "6.5840/raft1"
	tester "6.5840/tester1"
	ww "whitewater"
	"whitewater/goroutines"
)

type saved struct{ state, snapshot []byte }

// saves has the arguments of every Save in this run. The simulated disk stores an index into it, because gob's
// bytes depend on the types that earlier runs have encoded.
var saves []saved

const valueName = "save"

func (s *server) openPersister() *tester.Persister {
	var last saved
	if index, err := strconv.Atoi(string(s.Value(valueName))); err == nil {
		last = saves[index]
	} else if s.Start.Term > 0 {
		panic("this scenario starts with a prepared disk, which the kit cannot encode in your format; " +
			"choose another scenario")
	}
	return tester.Open(last.state, last.snapshot, s.save)
}

// save assumes that state encodes what is in memory. checkRecovery verifies that after a crash.
func (s *server) save(state, snapshot []byte) {
	disk := s.Disk()
	if s.raft != nil { // Make may save what it has just read.
		disk = inspectDisk(s.raft.Inspect(), snapshot)
	}
	s.Write(disk, goroutines.Value{Name: valueName, Data: []byte(strconv.Itoa(len(saves)))})
	saves = append(saves, saved{state, snapshot})
	// The course's Save never yields to another goroutine, so the whole node waits for the disk.
	s.Do.Sync()
}

func inspectDisk(v raft.Inspection, snapshot []byte) goroutines.Disk {
	return goroutines.Disk{
		Term: uint64(v.Term), Vote: v.VotedFor + 1, Log: inspectLog(v),
		Snapshot: decodeSnapshot(snapshot, v.SnapshotIndex, v.SnapshotTerm),
	}
}

func inspectLog(v raft.Inspection) []ww.Entry {
	log := make([]ww.Entry, len(v.Log))
	for i, entry := range v.Log {
		log[i].Term = uint64(entry.Term)
		log[i].Command, _ = entry.Command.(string)
	}
	return log
}

// checkRecovery compares the state after Make with the state at the last durable Save.
func (s *server) checkRecovery() {
	v, disk := s.raft.Inspect(), s.Disk()
	check := func(name string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			panic(fmt.Sprintf("after Make, %s is %v but should be %v; check persist, readPersist and Inspect",
				name, got, want))
		}
	}
	check("currentTerm", v.Term, disk.Term)
	check("votedFor", v.VotedFor, disk.Vote-1)
	check("the snapshot's index", v.SnapshotIndex, disk.Snapshot.LastIndex)
	if v.SnapshotIndex > 0 {
		check("the snapshot's term", v.SnapshotTerm, disk.Snapshot.LastTerm)
	}
	check("the number of entries", len(v.Log), len(disk.Log))
	log := inspectLog(v)
	if i := goroutines.CommonPrefix(log, disk.Log); i < len(log) {
		check(fmt.Sprint("entry ", v.SnapshotIndex+1+i), log[i], disk.Log[i])
	}
}

// showUnsavedLog reports the log in memory if it differs from the saved one, or has just stopped differing.
func (s *server) showUnsavedLog(v raft.Inspection) {
	log := inspectLog(v)
	differs := !slices.Equal(log, s.Disk().Log)
	if differs || s.unsavedLog {
		s.Do.ShowLog(uint64(v.SnapshotIndex)+1, log)
	}
	s.unsavedLog = differs
}
