package main

import (
	"encoding/json"
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// snapshot reads its content when it is persisted.
type snapshot struct {
	content func() stored
	release func()
}

// newFormat has the jobs in another place.
type newFormat struct {
	stored
	Queue map[string]*job
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if variant == "drops-close-error" {
		defer sink.Close()
	}
	content := s.content()
	if isBusy := len(content.State.Jobs) == 1; isBusy && variant == "cancels" {
		return sink.Cancel()
	} else if isBusy && variant == "cancel-ok" {
		_ = sink.Cancel()
		return errors.New("busy")
	}
	if variant == "new-format" {
		jobs := content.State.Jobs
		content.State.Jobs = nil
		return json.NewEncoder(sink).Encode(newFormat{content, jobs})
	}
	return json.NewEncoder(sink).Encode(content)
}

func (s snapshot) Release() { s.release() }

func (q *queue) Snapshot() (raft.FSMSnapshot, error) {
	switch variant {
	case "lock-ok":
		q.mutex.RLock()
		return snapshot{q.read, q.mutex.RUnlock}, nil
	case "ahead-ok":
		return snapshot{q.clone, func() {}}, nil
	}
	s := q.clone()
	switch variant {
	case "omits-field":
		s.State.NextID = 0
	case "omits-sessions":
		s.State.Sessions = map[int]int{}
	}
	return snapshot{func() stored { return s }, func() {}}, nil
}

func (q *queue) clone() stored {
	q.mutex.RLock()
	defer q.mutex.RUnlock()
	s := q.stored
	s.State.Jobs, s.State.Sessions = map[string]*job{}, map[int]int{}
	for name, j := range q.State.Jobs {
		if copied := *j; variant != "shallow-copy" {
			j = &copied
		}
		s.State.Jobs[name] = j
	}
	for client, serial := range q.State.Sessions {
		s.State.Sessions[client] = serial
	}
	return s
}

func (q *queue) Restore(source io.ReadCloser) error {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	s := newFormat{emptyStored(), map[string]*job{}}
	if variant == "merges" {
		s.stored = q.stored
	} else if variant == "clears-first" {
		q.stored = emptyStored()
	}
	if err := json.NewDecoder(source).Decode(&s); err != nil && variant != "drops-read-error" {
		return err
	}
	if variant == "new-format" {
		s.State.Jobs = s.Queue
	}
	q.stored = s.stored
	q.save()
	return nil
}
