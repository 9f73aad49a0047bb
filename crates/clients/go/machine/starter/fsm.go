// Package store is a key-value state machine for hashicorp/raft. Replace it with your own.
package store

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

type command struct {
	Op    string `json:"op"`
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
}

type fsm struct {
	mutex  sync.Mutex
	values map[string]string
}

func newFSM() *fsm { return &fsm{values: map[string]string{}} }

// Apply returns the key's previous value, or an error.
func (f *fsm) Apply(log *raft.Log) any {
	var c command
	if err := json.Unmarshal(log.Data, &c); err != nil {
		return err
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	previous := f.values[c.Key]
	switch c.Op {
	case "set":
		f.values[c.Key] = c.Value
	case "append":
		f.values[c.Key] += c.Value
	case "delete":
		delete(f.values, c.Key)
	default:
		return fmt.Errorf("unknown operation %q", c.Op)
	}
	return previous
}

// Snapshot copies the values, because Apply continues while the snapshot is persisted.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return snapshot(maps.Clone(f.values)), nil
}

// Restore decodes into a new map, because keys that the snapshot lacks must not survive.
func (f *fsm) Restore(source io.ReadCloser) error {
	values := map[string]string{}
	if err := json.NewDecoder(source).Decode(&values); err != nil {
		return err
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.values = values
	return nil
}

type snapshot map[string]string

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
