// Connects a storage in the Raft's own format to the simulated disk.
//
// The checks need the term, vote and log that a save contains. It is assumed to contain what is in memory, and each
// restart verifies that. A save never yields to another goroutine. The node waits for the disk only if the term,
// vote, log or snapshot has changed, and consecutive saves share one fsync.

package kit

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"

	ww "whitewater"
	"whitewater/goroutines"
)

// save is the whole contents of a storage at one time.
type save struct {
	contents any
	snapshot []byte
	// isPartial is true between two writes that belong together. Only a restart shows what such contents mean.
	isPartial bool
}

type storage struct {
	// BeforeSync, unless it is nil, is called before a change that the Raft has saved becomes durable.
	BeforeSync func()

	// saved is the last save, and disk its meaning.
	saved *save
	disk  goroutines.Disk
	// readContents is set from BeforeWrite to the end of the step.
	readContents func() any
	// hasWritten is true from BeforeWrite to the next Flush. partial has the contents between these writes.
	hasWritten bool
	partial    []*save
	// isRecovered is true once the state after the start has been checked.
	isRecovered bool
	// unflushed is true if disk has changed since the last write.
	unflushed bool
	// hasSaved is true from Save to the next Flush. durable is what the disk of a portable run has.
	hasSaved bool
	durable  Values
	// unsavedLog is true if the log in memory differed from the saved one after the previous step.
	unsavedLog bool
}

const valueName = "save"

// maxPartialSaves bounds the cost of a Raft that rewrites its whole log entry by entry.
const maxPartialSaves = 6

func (s *Server) openStorage() {
	s.saved, s.disk = &save{}, s.Disk()
	if s.Start.Portable {
		s.openValues()
	} else if index, err := strconv.Atoi(string(s.Value(valueName))); err == nil {
		s.saved = run.saves[index]
	}
}

// Saved returns what the node has recovered, or nil.
func (s *Server) Saved() (contents any, snapshot []byte) { return s.saved.contents, s.saved.snapshot }

// Save replaces the contents atomically. The caller must not modify them afterwards.
func (s *Server) Save(contents any, snapshot []byte) {
	// A starting node may save what it has just read.
	if s.isRecovered {
		hasNewSnapshot := s.raft.Snapshot != nil && !bytes.Equal(snapshot, s.saved.snapshot)
		if hasChanged := s.updateDisk(s.inspect()); (hasChanged || hasNewSnapshot) && !s.unflushed {
			s.saved, s.unflushed = &save{}, true
		}
	}
	s.saved.contents, s.saved.snapshot, s.hasSaved = contents, snapshot, true
}

// BeforeWrite is for a storage that changes in several writes, which a crash can separate. A Raft may update its
// memory only after them, so they get their meaning at the next Flush.
func (s *Server) BeforeWrite(readContents func() any) {
	if s.config.NoPersistence {
		return
	}
	if s.hasWritten && !s.config.AtomicWrites && len(s.partial) < maxPartialSaves {
		s.partial = append(s.partial, &save{contents: readContents(), isPartial: true})
	}
	s.readContents, s.hasWritten = readContents, true
}

// updateDisk makes s.disk equal to the state in memory, and reports whether that changed it.
func (s *Server) updateDisk(v view) bool {
	old, disk := s.disk, &s.disk
	disk.Term, disk.Vote = v.term, v.vote
	disk.Snapshot.LastIndex, disk.Snapshot.LastTerm = v.snapshotIndex, v.snapshotTerm
	same := v.log.commonPrefix(old.Log)
	disk.Log = v.log.complete(old.Log[:same])
	return disk.Term != old.Term || disk.Vote != old.Vote || disk.Snapshot != old.Snapshot ||
		same < len(old.Log) || same < len(disk.Log)
}

// Flush makes the last save durable. It must precede everything that another node or a client can observe.
func (s *Server) Flush() {
	if !s.isRecovered {
		s.recover()
	}
	if s.hasWritten {
		s.Save(s.readContents(), nil)
	} else if s.config.NoPersistence || s.readContents != nil && !s.resemblesDisk(s.inspect()) {
		// Without persistence, the disk mirrors the memory, so that the checks see the votes.
		s.Save(s.Saved())
	}
	if s.unflushed {
		if s.BeforeSync != nil {
			s.BeforeSync()
		}
		s.sync()
	} else if s.hasSaved && s.Start.Portable && !reflect.DeepEqual(s.saved.values(), s.durable) {
		// The next start shares no memory with this one, so it sees only what is written. This may be a new format.
		s.sync()
	}
	s.hasWritten, s.hasSaved, s.partial = false, false, s.partial[:0]
}

func (s *Server) resemblesDisk(v view) bool {
	return v.term == s.disk.Term && v.vote == s.disk.Vote && v.log.endsLike(s.disk.Log)
}

func (s *Server) sync() {
	if snapshot := &s.disk.Snapshot; snapshot.LastIndex > 0 || bytes.Contains(s.saved.snapshot, []byte(snapshotPrefix)) {
		_, decoded := decodeSnapshot(s.saved.snapshot, int(snapshot.LastIndex))
		snapshot.State = decoded.State
	}
	if s.Start.Portable {
		s.writeValues()
	} else {
		s.writeReferences()
	}
	s.unflushed = false
	s.Do.Sync()
}

func (s *Server) writeReferences() {
	for _, partial := range s.partial {
		s.Do.SetValue(valueName, reference(partial))
		s.Do.Write(ww.Record{})
	}
	s.Write(s.disk, goroutines.Value{Name: valueName, Data: reference(s.saved)})
}

func reference(saved *save) []byte {
	run.saves = append(run.saves, saved)
	return []byte(strconv.Itoa(len(run.saves) - 1))
}

// recover examines the state with which the Raft has started.
func (s *Server) recover() {
	v := s.inspect()
	s.isRecovered = true
	switch {
	case s.hasWritten && v.term > s.disk.Term && v.role != ww.Follower:
		// The node has started an election at once.
		v.term, v.vote = s.disk.Term, s.disk.Vote
	case s.saved.isPartial:
		s.checkPartialRecovery(v)
		s.adopt(v)
	case s.disk.Term == 0 && v.term > 0 && v.role == ww.Follower:
		// Some Rafts start in term 1.
		s.adopt(v)
	}
	s.checkRecovery(v)
}

// adopt records that the recovered contents mean v.
func (s *Server) adopt(v view) {
	s.updateDisk(v)
	s.saved, s.partial = &save{contents: s.saved.contents, snapshot: s.saved.snapshot}, nil
	s.sync()
}

// checkPartialRecovery allows any mix of two saves that keeps the promises of the first. The simulator checks the log.
func (s *Server) checkPartialRecovery(v view) {
	if old := s.disk; v.term < old.Term || v.term == old.Term && old.Vote != 0 && v.vote != old.Vote {
		panic(fmt.Sprintf("a crash between two writes turned term %d with a vote for %s into term %d with a vote for %s; "+
			"replace them atomically, as by renaming a new file", old.Term, voteText(old.Vote), v.term, voteText(v.vote)))
	}
	fmt.Println("whitewater: the crash came between two writes to the storage")
}

// checkRecovery compares the state after a start with the state at the last durable save.
func (s *Server) checkRecovery(v view) {
	advice := "check what the Raft saves and reads back, and Inspect. If it has no persistence, set NoPersistence"
	if s.Start.Portable {
		advice = "check that each release reads back what it saves, and what the other one saves"
	}
	check := func(name string, got, want any) {
		if got != want {
			panic(fmt.Sprintf("after a restart, %s is %v but was %v at the last save; %s", name, got, want, advice))
		}
	}
	disk := s.disk
	check("currentTerm", v.term, disk.Term)
	check("votedFor", voteText(v.vote), voteText(disk.Vote))
	check("the snapshot's index", v.snapshotIndex, disk.Snapshot.LastIndex)
	check("the snapshot's term", v.snapshotTerm, disk.Snapshot.LastTerm)
	check("the number of entries", v.log.length, len(disk.Log))
	if i := v.log.commonPrefix(disk.Log); i < v.log.length {
		check(fmt.Sprint("entry ", int(v.snapshotIndex)+1+i), v.log.at(i), disk.Log[i])
	}
}

func voteText(vote int) string {
	if vote == 0 {
		return "none"
	}
	return fmt.Sprint("n", vote)
}

// showUnsavedLog reports the log in memory if it differs from the saved one, or has just stopped differing.
func (s *Server) showUnsavedLog(v view) {
	differs := !v.log.endsLike(s.disk.Log)
	if differs || s.unsavedLog {
		s.Do.ShowLog(v.snapshotIndex+1, v.log.complete(nil))
	}
	s.unsavedLog = differs
}
