package hashicorp

import (
	"fmt"
	"io"
	"io/fs"
	"math/rand"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

func snapshot(fsm raft.FSM) (machine.Snapshot, error) {
	captured, err := fsm.Snapshot()
	if err != nil || captured == nil {
		return machine.Snapshot{}, err
	}
	persist := func(data io.Writer) error {
		s := &sink{id: fmt.Sprintf("%016x", rand.Uint64()), data: data, buffers: rand.Intn(2) == 0}
		if err := captured.Persist(s); err != nil {
			return err
		}
		// After a failed write, Cancel alone is not enough: the library sees only what Persist and Close return.
		if s.canceled && s.err == nil {
			return machine.ErrDeclined
		}
		return s.Close()
	}
	return machine.Snapshot{Persist: persist, Release: captured.Release}, nil
}

// sink behaves like raft.FileSnapshotSink: the first call of Close or Cancel decides, and later writes are lost.
type sink struct {
	id               string
	data             io.Writer
	closed, canceled bool
	// err is that of the first failed write. If the sink buffers, only Close reports it, as for the end of a real snapshot.
	err     error
	buffers bool
}

func (s *sink) ID() string { return s.id }

func (s *sink) Write(p []byte) (int, error) {
	if s.closed {
		return 0, fmt.Errorf("write to the snapshot sink: %w", fs.ErrClosed)
	}
	count := 0
	if s.err == nil {
		count, s.err = s.data.Write(p)
	}
	if s.buffers {
		return len(p), nil
	}
	return count, s.err
}

func (s *sink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	return s.err
}

func (s *sink) Cancel() error {
	s.canceled = s.canceled || !s.closed
	return s.Close()
}

func restore(fsm raft.FSM, data io.Reader) error {
	return fsm.Restore(&wrapper{ReadCloser: &source{data: data}})
}

// wrapper is the raft.ReadCloserWrapper and raft.CountingReader in which the library, since 1.3.10, passes a snapshot.
type wrapper struct {
	io.ReadCloser
	count atomic.Int64
}

func (w *wrapper) Read(p []byte) (int, error) {
	count, err := w.ReadCloser.Read(p)
	w.count.Add(int64(count))
	return count, err
}

func (w *wrapper) Count() int64 { return w.count.Load() }

func (w *wrapper) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }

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
