package main

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// The library's keys in the StableStore.
const (
	currentTerm  = "CurrentTerm"
	lastVoteTerm = "LastVoteTerm"
	lastVoteCand = "LastVoteCand"
)

// store is the LogStore, StableStore and SnapshotStore. As in raft-boltdb, each write is one transaction with its own
// fsync, writers take turns, and readers see a write once it is durable. Snapshots are files, and wait for no writer.
type store struct {
	process *goroutines.Process
	writer  sync.Mutex
	// written is ahead of durable during an fsync.
	written, durable contents
	// retained are the entries that Whitewater stores outside the log.
	retained []ww.IndexedEntry
	// shown is a buffer for the log that write passes on.
	shown []ww.Entry
	// isBooting is true during NewRaft.
	isBooting   bool
	isMonotonic bool
}

// contents is immutable, except that the log may be appended to.
type contents struct {
	values map[string]string
	// log is sorted by index. It may have gaps, and entries that a snapshot covers.
	log []ww.IndexedEntry
	// snapshots has the latest first.
	snapshots      []snapshot
	snapshotWrites int
}

func openStore(p *goroutines.Process, isMonotonic bool) *store {
	s := &store{process: p, retained: p.RetainedEntries(), isBooting: true, isMonotonic: isMonotonic}
	c, disk := contents{values: map[string]string{}}, p.Disk()
	for _, stored := range p.Do.StoredEntries() {
		c.log = append(c.log, ww.IndexedEntry{Index: stored.Index, Entry: stored.Entry})
	}
	for _, key := range [...]string{currentTerm, lastVoteTerm, lastVoteCand} {
		if value := p.Value(key); value != nil {
			c.values[key] = string(value)
		}
	}
	c.snapshots = recoverSnapshots(p)
	if s.durable = c; p.Start.Portable {
		s.checkLog()
	}
	if isFounder := p.Start.Node <= len(p.Start.InitialMembers().Voters); len(c.values) == 0 && (isFounder || disk.Term > 0) {
		s.bootstrap(disk)
	}
	s.written = s.durable
	return s
}

// bootstrap writes what raft.BootstrapCluster does, beneath any state that the scenario has put on the disk.
func (s *store) bootstrap(disk goroutines.Disk) {
	c := &s.durable
	c.log = slices.Insert(c.log, 0, ww.IndexedEntry{Index: bootstrapIndex, Entry: ww.Entry{Term: 1}})
	c.values[currentTerm] = strconv.FormatUint(max(disk.Term, 1), 10)
	if disk.Vote > 0 {
		c.values[lastVoteTerm], c.values[lastVoteCand] = c.values[currentTerm], string(address(disk.Vote))
	}
	var values []goroutines.Value
	for _, key := range slices.Sorted(maps.Keys(c.values)) {
		values = append(values, goroutines.Value{Name: key, Data: []byte(c.values[key])})
	}
	first := toLog(c.log[0], s.process.Start)
	s.write(*c, append(values, s.encodeLogs(&first)...)...)
	s.process.Sync()
}

// update runs a transaction. change returns the named values that it has changed.
func (s *store) update(change func(*contents) []goroutines.Value) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	next := s.persist(change)
	s.durable.values, s.durable.log = next.values, next.log
	return nil
}

// persist writes a change, and returns the resulting contents once they are durable.
func (s *store) persist(change func(*contents) []goroutines.Value) contents {
	values := change(&s.written)
	next := s.written
	s.write(next, values...)
	s.process.Sync()
	return next
}

// write writes one record. The checks see the term, vote and log that a restart would recover from it.
func (s *store) write(c contents, values ...goroutines.Value) {
	disk := goroutines.Disk{Term: c.number(currentTerm)}
	if c.number(lastVoteTerm) == disk.Term {
		disk.Vote = nodeOf(c.values[lastVoteCand])
	}
	if len(c.snapshots) > 0 {
		disk.Snapshot = c.snapshots[0].shown()
	}
	next := max(disk.Snapshot.LastIndex, bootstrapIndex) + 1
	first := c.position(next)
	disk.Log = s.shown[:0]
	for _, stored := range c.log[first:] {
		if stored.Index != next+uint64(len(disk.Log)) {
			break
		}
		disk.Log = append(disk.Log, stored.Entry)
	}
	s.shown = disk.Log
	if below, beyond := c.log[:first], c.log[first+len(disk.Log):]; len(beyond) > 0 || !slices.Equal(below, s.retained) {
		if outside := slices.Concat(below, beyond); !slices.Equal(outside, s.retained) {
			s.retain(outside)
		}
	}
	s.process.Write(disk, values...)
}

// retain sends only what is new. The library keeps thousands of trailing entries, and each snapshot adds a few.
func (s *store) retain(entries []ww.IndexedEntry) {
	kept := 0
	if len(entries) > 0 {
		old := contents{log: s.retained}
		for _, entry := range old.log[old.position(entries[0].Index):] {
			if kept == len(entries) || entry != entries[kept] {
				break
			}
			kept++
		}
	}
	if kept == 0 {
		s.process.Do.Retain(entries)
	} else {
		s.process.Do.UpdateRetained(entries[0].Index, entries[kept-1].Index, entries[kept:])
	}
	s.retained = entries
}

func (c *contents) number(key string) uint64 {
	number, _ := strconv.ParseUint(c.values[key], 10, 64)
	return number
}

// position returns where the log has this index, or else the next higher one.
func (c *contents) position(index uint64) int {
	at, _ := slices.BinarySearchFunc(c.log, index, func(stored ww.IndexedEntry, index uint64) int {
		return cmp.Compare(stored.Index, index)
	})
	return at
}

func (s *store) Get(key []byte) ([]byte, error) {
	if value, ok := s.durable.values[string(key)]; ok {
		return []byte(value), nil
	}
	return nil, errors.New("not found") // The library compares this text.
}

func (s *store) GetUint64(key []byte) (uint64, error) { return s.durable.number(string(key)), nil }

func (s *store) Set(key, value []byte) error {
	return s.update(func(c *contents) []goroutines.Value {
		c.values = maps.Clone(c.values)
		c.values[string(key)] = string(value)
		return []goroutines.Value{{Name: string(key), Data: value}}
	})
}

func (s *store) SetUint64(key []byte, value uint64) error {
	// NewRaft writes back the term that it has just read. Waiting for that would only delay the start, during which
	// the node's configuration cannot be reported.
	if s.isBooting && value == s.durable.number(string(key)) {
		return nil
	}
	return s.Set(key, strconv.AppendUint(nil, value, 10))
}

func (s *store) IsMonotonic() bool { return s.isMonotonic }

func (s *store) FirstIndex() (uint64, error) { return s.indexAt(0), nil }
func (s *store) LastIndex() (uint64, error)  { return s.indexAt(len(s.durable.log) - 1), nil }

func (s *store) indexAt(position int) uint64 {
	if len(s.durable.log) == 0 {
		return 0
	}
	return s.durable.log[position].Index
}

func (s *store) GetLog(index uint64, log *raft.Log) error {
	at := s.durable.position(index)
	if at == len(s.durable.log) || s.durable.log[at].Index != index {
		return raft.ErrLogNotFound
	}
	if stored := s.durable.log[at]; !s.process.Start.Portable || !s.decodeLog(stored, log) {
		*log = toLog(stored, s.process.Start)
	}
	return nil
}

func (s *store) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s *store) StoreLogs(logs []*raft.Log) error {
	entries := make([]ww.IndexedEntry, len(logs))
	for i, log := range logs {
		entries[i] = ww.IndexedEntry{Index: log.Index, Entry: toEntry(log)}
	}
	return s.replace(logs[0].Index, logs[len(logs)-1].Index, entries, s.encodeLogs(logs...)...)
}

func (s *store) DeleteRange(first, last uint64) error { return s.replace(first, last, nil) }

func (s *store) replace(first, last uint64, entries []ww.IndexedEntry, values ...goroutines.Value) error {
	return s.update(func(c *contents) []goroutines.Value {
		if from := c.position(first); from == len(c.log) {
			c.log = append(c.log, entries...)
		} else {
			c.log = slices.Concat(c.log[:from], entries, c.log[max(from, c.position(last+1)):])
		}
		return values
	})
}
