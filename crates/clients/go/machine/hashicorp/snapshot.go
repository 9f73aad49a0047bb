package hashicorp

import (
	"fmt"
	"io"
	"io/fs"
	"math/rand"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

func snapshot(fsm raft.FSM) (machine.Snapshot, error) {
	captured, err := fsm.Snapshot()
	if err != nil || captured == nil {
		return machine.Snapshot{}, err
	}
	persist := func(data io.Writer) error {
		s := &sink{id: fmt.Sprintf("%016x", rand.Uint64()), data: data}
		err := captured.Persist(s)
		if err == nil && s.canceled {
			return machine.ErrDeclined
		}
		return err
	}
	return machine.Snapshot{Persist: persist, Release: captured.Release}, nil
}

// sink behaves like raft.FileSnapshotSink: the first call of Close or Cancel decides, and later writes are lost.
type sink struct {
	id               string
	data             io.Writer
	closed, canceled bool
}

func (s *sink) ID() string { return s.id }

func (s *sink) Write(p []byte) (int, error) {
	if s.closed {
		return 0, fmt.Errorf("write to the snapshot sink: %w", fs.ErrClosed)
	}
	return s.data.Write(p)
}

func (s *sink) Close() error {
	s.closed = true
	return nil
}

func (s *sink) Cancel() error {
	if !s.closed {
		s.closed, s.canceled = true, true
	}
	return nil
}

// source is a snapshot that is being restored.
type source struct {
	data   io.Reader
	closed bool
}

func (s *source) Read(p []byte) (int, error) {
	if s.closed {
		return 0, fmt.Errorf("read from the snapshot: %w", fs.ErrClosed)
	}
	return s.data.Read(p)
}

func (s *source) Close() error {
	s.closed = true
	return nil
}
