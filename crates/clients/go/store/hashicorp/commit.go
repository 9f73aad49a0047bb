package hashicorp

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/raft"
)

// commitStore is what raft.CommitTrackingLogStore adds to a log store. Old versions of the library lack it.
type commitStore interface {
	StageCommitIndex(index uint64) error
	GetCommitIndex() (uint64, error)
}

// commitTracker checks that a commit index is stored atomically with its batch.
//
// Only the folder survives a crash, so the data of a batch's last entry begins with a note of the staged index. If the
// log ends with such an entry, GetCommitIndex must agree with it.
type commitTracker struct {
	// store is nil unless the commit index is tested.
	store commitStore
	dir   string
	// maxEntryBytes is the declared limit, or 0.
	maxEntryBytes uint64
	// committed is the highest index that a snapshot covers. A workload may truncate any later entry, which the
	// library never does to a committed one.
	committed uint64
	// staged is the last staged index. It was first stored with entries up to stagedWith.
	staged, stagedWith uint64
}

const (
	notePrefix, noteEnd = "commit=", ";"
	// markerFormat names an empty file, which says that a commit index may have outlived its batch.
	markerFormat = "whitewater-commit-%d-outlives-batch"
)

func (c *commitTracker) advance(index uint64) {
	if index > c.committed {
		c.committed = index
	}
}

// stage precedes every StoreLogs. lastIndex is the end of the log before it.
func (c *commitTracker) stage(logs []*raft.Log, lastIndex uint64) error {
	if c.store == nil {
		return nil
	}
	// Only a snapshot lets the log skip entries, even if its compaction came before a restart.
	if logs[0].Index > lastIndex+1 {
		c.advance(logs[0].Index - 1)
	}
	last := logs[len(logs)-1]
	if c.committed != c.staged {
		c.staged, c.stagedWith = c.committed, last.Index
	}
	note := fmt.Sprint(notePrefix, c.staged, noteEnd)
	// Empty entries and those at a limit test the store by their size.
	size := uint64(len(note) + len(last.Data))
	if len(last.Data) > 0 && size <= ordinarySize && (c.maxEntryBytes == 0 || size <= c.maxEntryBytes) {
		last.Data = append([]byte(note), last.Data...)
	}
	return callError("StageCommitIndex", c.store.StageCommitIndex(c.staged))
}

// cutNote separates an entry's own data from the note that stage may have added.
func cutNote(data []byte) (own []byte, staged uint64, found bool) {
	if bytes.HasPrefix(data, []byte(notePrefix)) {
		number, own, _ := bytes.Cut(data[len(notePrefix):], []byte(noteEnd))
		if staged, err := strconv.ParseUint(string(number), 10, 64); err == nil {
			return own, staged, true
		}
	}
	return data, 0, false
}

// beforeTruncation leaves a marker if the batch that raised the commit index is deleted. A store may keep that index,
// and would then look like one that has stored it before the batch.
func (c *commitTracker) beforeTruncation(first uint64) error {
	if c.staged == 0 || first > c.stagedWith {
		return nil
	}
	if err := os.WriteFile(filepath.Join(c.dir, fmt.Sprintf(markerFormat, c.staged)), nil, 0o600); err != nil {
		return err
	}
	folder, err := os.Open(c.dir)
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Sync()
}

func (c *commitTracker) hasMarker(loaded, lastIndex uint64) bool {
	files, _ := os.ReadDir(c.dir)
	for _, file := range files {
		var marked uint64
		if _, err := fmt.Sscanf(file.Name(), markerFormat, &marked); err == nil && limit(marked, lastIndex) == loaded {
			return true
		}
	}
	return false
}

// load follows the library's restoreFromCommittedLogs. It describes a wrong commit index, or returns "".
func (c *commitTracker) load(logs raft.LogStore, lastIndex uint64) (string, error) {
	if c.store == nil {
		return "", nil
	}
	stored, err := c.store.GetCommitIndex()
	if err != nil || lastIndex == 0 {
		return "", callError("GetCommitIndex", err)
	}
	// The library accepts an index beyond the log, and uses the last index instead.
	loaded := limit(stored, lastIndex)
	c.committed, c.staged, c.stagedWith = loaded, loaded, lastIndex
	var last raft.Log
	if err := logs.GetLog(lastIndex, &last); err != nil {
		return "", getLogError(lastIndex, err)
	}
	_, want, hasNote := cutNote(last.Data)
	if !hasNote || loaded == want || loaded > want && c.hasMarker(loaded, lastIndex) {
		return "", nil
	}
	return fmt.Sprintf("commit index %d, not %d", stored, want), nil
}

func limit(index, max uint64) uint64 {
	if index > max {
		return max
	}
	return index
}
