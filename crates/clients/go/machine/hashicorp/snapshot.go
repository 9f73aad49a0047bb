package hashicorp

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"whitewater/machine"
)

var errCanceledWithNil = errors.New("the sink was canceled, but Persist returned nil\n" +
	"  hashicorp/raft takes nil for success, and compacts the log without a snapshot; return an error after Cancel")

func snapshot(fsm raft.FSM, isStopping *atomic.Bool) (machine.Snapshot, error) {
	captured, err := fsm.Snapshot()
	if err != nil || captured == nil {
		return machine.Snapshot{}, err
	}
	persist := func(data io.Writer) error {
		s := &sink{id: fmt.Sprintf("%016x", rand.Uint64()), data: data, buffers: rand.Intn(2) == 0}
		err := captured.Persist(s)
		return s.outcome(err, isStopping.Load())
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

// outcome says what has become of the snapshot. err is the result of Persist.
func (s *sink) outcome(err error, isStopping bool) error {
	// After a failed write, Whitewater itself reports a Persist that succeeds.
	hasFailed := s.err != nil
	switch {
	// The library sees only what Persist and Close return.
	case err == nil && s.canceled && !hasFailed:
		// A shutdown would excuse an error.
		if isStopping {
			panic(errCanceledWithNil)
		}
		return errCanceledWithNil
	case err == nil:
		return s.Close()
	case hasFailed:
		return err
	case s.canceled:
		return fmt.Errorf("%w: %v", machine.ErrDeclined, err)
	// A shutdown or a full disk excuses the error, but the library's Cancel comes too late: the snapshot stays.
	case s.closed && (isStopping || strings.Contains(err.Error(), "no space left")):
		return nil
	}
	return fmt.Errorf("%w\n  to put a snapshot off, call the sink's Cancel, before any Close, and return an error", err)
}

func (s *sink) ID() string { return s.id }

func (s *sink) Write(p []byte) (int, error) {
	if s.closed && s.buffers {
		return len(p), nil
	}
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
	opened := &source{data: data}
	defer opened.Close()
	return fsm.Restore(&wrapper{ReadCloser: opened})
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
	closed atomic.Bool
}

func (s *source) Read(p []byte) (int, error) {
	if s.closed.Load() {
		return 0, fmt.Errorf("read from the snapshot: %w", fs.ErrClosed)
	}
	return s.data.Read(p)
}

func (s *source) Close() error {
	s.closed.Store(true)
	return nil
}
