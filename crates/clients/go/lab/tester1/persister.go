// Package tester replaces the course's storage and annotations with Whitewater's.
package tester

import "bytes"

// Persister is the disk of one node.
type Persister struct {
	state, snapshot []byte
	onSave          func(state, snapshot []byte)
}

// Open returns a Persister with recovered contents.
func Open(state, snapshot []byte, onSave func(state, snapshot []byte)) *Persister {
	return &Persister{state, snapshot, onSave}
}

// Save persists both values atomically.
func (p *Persister) Save(state, snapshot []byte) {
	p.state, p.snapshot = bytes.Clone(state), bytes.Clone(snapshot)
	p.onSave(p.state, p.snapshot)
}

func (p *Persister) ReadRaftState() []byte { return bytes.Clone(p.state) }
func (p *Persister) ReadSnapshot() []byte  { return bytes.Clone(p.snapshot) }
func (p *Persister) RaftStateSize() int    { return len(p.state) }
func (p *Persister) SnapshotSize() int     { return len(p.snapshot) }
