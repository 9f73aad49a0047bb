package hashicorp

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/internal/program"
	"whitewater/store"
)

// maxGap is far more than any snapshot skips. It ends the scan of a log whose bounds are damaged.
const maxGap = 10_000

// configurationKind is the result of store.Entry.Kind for a configuration.
const configurationKind = 2

// ordinarySize is the size of an entry that every store must accept.
const ordinarySize = 6000

// fullDiskMessage recognizes ENOSPC in an error that does not wrap its cause.
var fullDiskMessage = regexp.MustCompile("(?i)no space left|disk is full")

// monotonic is raft.MonotonicLogStore, which old versions of the library lack.
type monotonic interface{ IsMonotonic() bool }

// appendedAtField is found by reflection, because old versions of the library lack it.
var appendedAtField, hasAppendedAt = reflect.TypeOf(raft.Log{}).FieldByName("AppendedAt")

func appendedAt(log *raft.Log) *time.Time {
	if !hasAppendedAt {
		return new(time.Time)
	}
	return reflect.ValueOf(log).Elem().FieldByIndex(appendedAtField.Index).Addr().Interface().(*time.Time)
}

// newLog derives the other fields from the entry, so that they can be checked after a restart.
func (n *node) newLog(entry store.Entry) *raft.Log {
	log := &raft.Log{Index: entry.Index, Term: entry.Term, Type: raft.LogCommand, Data: entry.Data}
	// The remainders keep the time in the range that common encodings have.
	*appendedAt(log) = time.Unix(1_700_000_000+int64(3600*(entry.Term%100_000)+entry.Index%5_000_000_000), 123_456_789).UTC()
	switch {
	case len(entry.Data) == 0 && entry.Index%2 == 0:
		log.Type, log.Data = raft.LogBarrier, nil
	case len(entry.Data) == 0:
		log.Type, log.Data = raft.LogNoop, nil
	case len(entry.Data)%2 == 1 && entry.Kind() == configurationKind:
		log.Type = raft.LogConfiguration
	case n.extensions && entry.Index%3 == 0:
		log.Extensions = []byte(fmt.Sprintf("extensions of %d@%d", entry.Index, entry.Term))
	}
	return log
}

// changedField describes a field other than Index, Term and Data that differs from what was stored, or returns "".
func (n *node) changedField(got *raft.Log) string {
	want := n.newLog(store.Entry{Index: got.Index, Term: got.Term, Data: got.Data})
	switch at, wantAt := *appendedAt(got), *appendedAt(want); {
	case got.Type != want.Type:
		return fmt.Sprintf("Type %d instead of %d", got.Type, want.Type)
	case !bytes.Equal(got.Extensions, want.Extensions):
		return fmt.Sprintf("Extensions %q instead of %q", got.Extensions, want.Extensions)
	// The library uses the time only for metrics, so a store may drop it or round it.
	case !at.IsZero() && at.Sub(wantAt).Abs() >= time.Second:
		return fmt.Sprintf("AppendedAt %v instead of %v", at.UTC(), wantAt)
	}
	return ""
}

func (n *node) getLog(index uint64) (*raft.Log, error) {
	log := new(raft.Log)
	err := n.logs.GetLog(index, log)
	log.Data, _, _ = cutNote(log.Data)
	return log, err
}

func getLogError(index uint64, err error) error {
	return callError(fmt.Sprintf("GetLog(%d)", index), err)
}

func (n *node) loadLastIndex() (err error) {
	if n.lastIndex, err = n.logs.LastIndex(); err != nil || n.lastIndex == 0 {
		return callError("LastIndex", err)
	}
	last, err := n.getLog(n.lastIndex)
	n.lastTerm = last.Term
	return getLogError(n.lastIndex, err)
}

func (n *node) loadLog(snapshot *store.Snapshot) (entries []store.Entry, err error) {
	first, err := n.logs.FirstIndex()
	if err != nil {
		return nil, callError("FirstIndex", err)
	}
	// The library refuses to start unless it can read every entry after the snapshot. If snapshots are not tested,
	// only Whitewater knows where that is.
	covered := n.lastIndex
	if snapshot != nil {
		covered = snapshot.Index
	} else if n.snapshots != nil {
		covered = 0
	}
	if first > covered {
		first = covered + 1
	} else if first == 0 {
		first = 1
	}
	for index, gap := first, 0; index <= n.lastIndex; index++ {
		log, err := n.getLog(index)
		switch {
		// Installing a snapshot leaves a gap after the trailing entries.
		case err == raft.ErrLogNotFound && index <= covered && gap < maxGap:
			gap++
		case err != nil:
			return nil, getLogError(index, err)
		default:
			entries, gap = append(entries, n.newEntry(log)), 0
		}
	}
	return entries, nil
}

// newEntry reports a changed field as wrong data. An error would count as a store that has noticed the damage.
func (n *node) newEntry(log *raft.Log) store.Entry {
	return store.Entry{Index: log.Index, Term: log.Term, Data: markChanged(log.Data, n.changedField(log))}
}

func markChanged(data []byte, change string) []byte {
	if change == "" {
		return data
	}
	return append([]byte("("+change+") "), data...)
}

func (n *node) storeLogs(entries []store.Entry) error {
	if err := n.storeBatch(entries, n.lastIndex); err != nil {
		if err = n.retry(entries, err); err != nil {
			return err
		}
		n.hasRetried = true
	}
	for _, entry := range entries {
		n.lastIndex, n.lastTerm = entry.Index, entry.Term
		// An error here would count as the refusal of a large value, so ReadBack checks those.
		if len(entry.Data) <= ordinarySize {
			n.verify(n.readError(n.checkStored(entry)))
		}
	}
	return nil
}

// storeBatch calls StoreLogs, or StoreLog for a first entry on its own. lastIndex is the end of the log before it.
func (n *node) storeBatch(entries []store.Entry, lastIndex uint64) error {
	logs := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		logs[i] = n.newLog(entry)
	}
	// raft.BootstrapCluster is the library's only caller of StoreLog.
	if lastIndex == 0 && len(logs) == 1 && logs[0].Index == 1 {
		return callError("StoreLog", n.logs.StoreLog(logs[0]))
	}
	if err := n.commits.stage(logs, lastIndex); err != nil {
		return err
	}
	given := make([]raft.Log, len(logs))
	for i, log := range logs {
		given[i] = raft.Log{Index: log.Index, Term: log.Term, Type: log.Type, Data: append([]byte(nil), log.Data...)}
	}
	err := n.logs.StoreLogs(logs)
	n.verify(checkUnchanged(given, logs))
	return callError("StoreLogs", err)
}

// checkUnchanged ignores Extensions, to which a store may add its own data.
func checkUnchanged(given []raft.Log, logs []*raft.Log) error {
	for i, log := range logs {
		if want := given[i]; log == nil || log.Index != want.Index || log.Term != want.Term || log.Type != want.Type ||
			!bytes.Equal(log.Data, want.Data) {
			return program.WrongRead{Err: fmt.Errorf("the store has changed the raft.Log of entry %d that it was given\n"+
				"a leader passes that same value to its FSM; change a copy instead", want.Index)}
		}
	}
	return nil
}

// retry continues after a failed batch, as a follower does. It returns nil if the entries are then acknowledged.
func (n *node) retry(entries []store.Entry, cause error) error {
	last, lastIndex := entries[len(entries)-1], n.lastIndex
	// If GetLog and LastIndex disagree, only a restart shows which is right. After a failed fsync, that could do harm.
	mayRestart := errors.Is(cause, syscall.ENOSPC) || fullDiskMessage.MatchString(cause.Error())
	if end, err := n.logs.LastIndex(); mayRestart && err == nil && end < last.Index && n.findsEntry(last) {
		if n.Close() != nil || n.construct() != nil || n.findsEntry(last) {
			return cause
		}
		return program.WrongRead{Err: fmt.Errorf("GetLog returns entry %d after its StoreLogs has failed\n"+
			"it is gone after a restart, but a follower would acknowledge it\n"+
			"cache entries only after they are stored", last.Index)}
	}
	// A follower accepts whatever follows an entry that GetLog finds, and does not store that one again.
	if len(entries) > 1 && n.findsEntry(entries[len(entries)-2]) {
		entries, lastIndex = []store.Entry{last}, last.Index-1
	}
	if n.storeBatch(entries, lastIndex) != nil {
		return cause
	}
	return nil
}

func (n *node) findsEntry(entry store.Entry) bool {
	log, err := n.getLog(entry.Index)
	return err == nil && log.Index == entry.Index && log.Term == entry.Term
}

// readError marks the error of a read if the store has got over its disk error, which then no longer excuses it.
func (n *node) readError(err error) error {
	if err != nil && n.hasRetried {
		return program.WrongRead{Err: err}
	}
	return err
}

// checkStored reads a new entry, as the library does to replicate it and to apply it.
func (n *node) checkStored(entry store.Entry) error {
	log, err := n.getLog(entry.Index)
	if err != nil {
		return getLogError(entry.Index, err)
	}
	change := n.changedField(log)
	switch {
	case log.Index != entry.Index || log.Term != entry.Term:
		change = fmt.Sprintf("entry %d of term %d instead of term %d", log.Index, log.Term, entry.Term)
	case !bytes.Equal(log.Data, entry.Data):
		change = "other data"
	case change == "":
		return nil
	case len(log.Extensions) == 0 && len(n.newLog(entry).Extensions) > 0:
		return errors.New("GetLog drops Extensions; keep them, or set Spec.NoExtensions")
	}
	return fmt.Errorf("after StoreLogs, GetLog(%d) returns %s", entry.Index, change)
}

func (n *node) deleteRange(min, max uint64) error {
	// This includes the compaction of a whole log, which a store may delete from its end.
	if max >= n.lastIndex {
		if err := n.commits.beforeTruncation(min); err != nil {
			return err
		}
	}
	return callError(fmt.Sprintf("DeleteRange(%d, %d)", min, max), n.logs.DeleteRange(min, max))
}

// deleteSuffix also looks for a deleted entry, as a follower does when a leader probes past the end of its log.
func (n *node) deleteSuffix(first uint64) error {
	if err := n.deleteRange(first, n.lastIndex); err != nil {
		return err
	}
	if log, err := n.getLog(n.lastIndex); err == nil && log.Index == n.lastIndex {
		n.verify(fmt.Errorf("GetLog still returns entry %d after DeleteRange(%d, %d)", log.Index, first, log.Index))
	}
	return nil
}

func (n *node) isMonotonic() bool {
	logs, ok := n.logs.(monotonic)
	return ok && logs.IsMonotonic()
}

// lacksEntry is true for the last entry of a snapshot that a leader has sent.
func (n *node) lacksEntry(index, term uint64) bool { return index > n.lastIndex || term > n.lastTerm }

// compactLogs follows the library's compactLogs and removeOldLogs.
func (n *node) compactLogs(index, term uint64) (err error) {
	// Config.TrailingLogs can change while a node runs. Varying it covers both an empty log and a gap.
	last, trailing := n.lastIndex, index%3
	if n.isMonotonic() && n.lacksEntry(index, term) {
		// The next entry would leave a gap, which this store forbids, so the whole log is deleted.
		if last, err = n.logs.LastIndex(); err != nil {
			return callError("LastIndex", err)
		}
		if n.lastIndex > index {
			n.lastIndex = index
		}
		index, trailing = last, 0
	}
	first, err := n.logs.FirstIndex()
	if err != nil || last <= trailing {
		return callError("FirstIndex", err)
	}
	if index > last-trailing {
		index = last - trailing
	}
	if first > index {
		return nil
	}
	if err = n.deleteRange(first, index); err == nil && index > 0 {
		n.verify(n.checkCompacted(index))
	}
	return err
}

// checkCompacted reads a deleted entry, as a leader does for a slow follower. The store may still have it.
func (n *node) checkCompacted(index uint64) error {
	if _, err := n.getLog(index); err != nil && err != raft.ErrLogNotFound {
		return fmt.Errorf("GetLog of a compacted entry returns another error: %w\n"+
			"a leader sends its snapshot only for raft.ErrLogNotFound itself, unwrapped", err)
	}
	return nil
}
