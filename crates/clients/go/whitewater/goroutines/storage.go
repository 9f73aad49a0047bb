package goroutines

import (
	"fmt"
	"reflect"

	ww "whitewater"
)

// Disk is the Raft state that a restart would recover. The checks read it.
type Disk struct {
	Term uint64
	// Vote is votedFor in Term, or 0.
	Vote int
	// Snapshot is the zero value if there is none. Log starts after it.
	Snapshot ww.Snapshot
	Log      []ww.Entry
}

// Value is a named value beside the log, which the checks do not read. Nil Data deletes it.
type Value struct {
	Name string
	Data []byte
}

type storage struct {
	written   Disk
	values    map[string][]byte
	retained  []ww.IndexedEntry
	syncs     map[uint64]chan struct{}
	lastToken uint64
	// wroteTerm is true if the current step has written a term.
	wroteTerm bool
}

func (p *Process) recoverStorage(values map[string][]byte, retained []ww.IndexedEntry) {
	p.written = Disk{Term: p.Start.Term, Vote: p.Start.Vote, Log: append([]ww.Entry(nil), p.Start.Log...)}
	if p.Start.Snapshot != nil {
		p.written.Snapshot = *p.Start.Snapshot
	}
	p.values, p.retained, p.syncs = values, retained, map[uint64]chan struct{}{}
	if p.values == nil {
		p.values = map[string][]byte{}
	}
}

// Disk returns a copy of the state that was last written or recovered.
func (p *Process) Disk() Disk {
	disk := p.written
	disk.Log = append([]ww.Entry(nil), disk.Log...)
	return disk
}

// Value returns a copy of the named value that was last written or recovered, or nil.
func (p *Process) Value(name string) []byte {
	if data, ok := p.values[name]; ok {
		return append([]byte{}, data...)
	}
	return nil
}

// RetainedEntries returns the entries of Do.Retain that this process recovered.
func (p *Process) RetainedEntries() []ww.IndexedEntry { return p.retained }

// Persist is Write followed by Sync.
func (p *Process) Persist(disk Disk, values ...Value) {
	p.Write(disk, values...)
	p.Sync()
}

// Write writes the values, and what has changed in disk, as one atomic record. A crash before Sync may lose it.
func (p *Process) Write(disk Disk, values ...Value) {
	for _, value := range values {
		if value.Data == nil {
			delete(p.values, value.Name)
			p.Do.DeleteValue(value.Name)
		} else {
			p.values[value.Name] = append([]byte{}, value.Data...)
			p.Do.SetValue(value.Name, value.Data)
		}
	}
	record := p.changes(disk)
	p.wroteTerm = p.wroteTerm || record.Term > 0
	p.Do.Write(record)
	disk.Log = append(p.written.Log[:0], disk.Log...)
	p.written = disk
	if p.wroteTerm {
		// A node may adopt a term only after persisting it. The protocol then needs the unchanged state, which
		// the client omits unless it has a log to report.
		p.Do.ShowLog(p.lastIncluded(disk)+uint64(len(disk.Log))+1, nil)
	}
}

// Sync blocks the calling goroutine until all earlier writes are durable. A disk error halts the node.
func (p *Process) Sync() {
	done := make(chan struct{})
	p.lastToken++
	p.syncs[p.lastToken] = done
	p.Do.SyncAsync(p.lastToken)
	<-done
}

func (p *Process) synced(token uint64) {
	// One fsync may cover several requests.
	for ; p.syncs[token] != nil; token-- {
		close(p.syncs[token])
		delete(p.syncs, token)
	}
}

// lastIncluded returns the index before the first entry of disk.Log.
func (p *Process) lastIncluded(disk Disk) uint64 {
	if disk.Snapshot.LastIndex == 0 {
		return p.cluster.config.Client.IndexOffset
	}
	return disk.Snapshot.LastIndex
}

// changes returns the smallest record that turns the written state into disk.
func (p *Process) changes(disk Disk) (record ww.Record) {
	old := p.written
	if disk.Term != old.Term || disk.Vote != old.Vote {
		if disk.Term == 0 {
			panic(fmt.Sprintf("cannot persist term 0 and vote %d after term %d; terms and node IDs start at 1",
				disk.Vote, old.Term))
		}
		record.Term, record.Vote = disk.Term, disk.Vote
	}
	before, after := p.lastIncluded(old), p.lastIncluded(disk)
	if after < before {
		panic(fmt.Sprintf("the snapshot at index %d was replaced by an older one at index %d", before, after))
	}
	if disk.Snapshot != old.Snapshot {
		record.Snapshot = &disk.Snapshot
		covered := int(after - before)
		if covered > len(old.Log) || covered > 0 && old.Log[covered-1].Term != disk.Snapshot.LastTerm {
			// The snapshot conflicts with the log or extends it (§7), so state exactly what follows it.
			record.From, record.Entries = after+1, disk.Log
			return record
		}
		old.Log = old.Log[covered:]
	}
	if same := CommonPrefix(old.Log, disk.Log); same < len(old.Log) || same < len(disk.Log) {
		record.From, record.Entries = after+1+uint64(same), disk.Log[same:]
	}
	return record
}

// CommonPrefix returns the number of equal entries at the start of two logs.
func CommonPrefix(a, b []ww.Entry) int {
	n := 0
	for n < len(a) && n < len(b) && (a[n] == b[n] || reflect.DeepEqual(a[n], b[n])) {
		n++
	}
	return n
}
