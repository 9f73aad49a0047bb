package machine

import (
	"bytes"
	"errors"
	"io"
)

var errStream = errors.New("input/output error (injected by Whitewater)")

// snapshotWriter fails for good once it has failAt bytes, unless that is nil.
type snapshotWriter struct {
	data   bytes.Buffer
	failAt *int
	failed bool
}

func (w *snapshotWriter) Write(data []byte) (int, error) {
	if w.failAt == nil || w.data.Len()+len(data) <= *w.failAt {
		return w.data.Write(data)
	}
	w.failed = true
	count, _ := w.data.Write(data[:*w.failAt-w.data.Len()])
	return count, errStream
}

// snapshotReader returns only half of what it could from each Read if short is true, as io.Reader allows.
type snapshotReader struct {
	rest  []byte
	short bool
	// cut is true if the data ends with an error, and failed once Read has returned that.
	cut, failed bool
}

func newSnapshotReader(r *request) *snapshotReader {
	reader := &snapshotReader{rest: r.Data, short: mix(r.Seed)&1 == 0}
	if at := r.StreamErrorAt; at != nil && *at < len(r.Data) {
		reader.rest, reader.cut = r.Data[:*at], true
	}
	return reader
}

func (r *snapshotReader) Read(buffer []byte) (int, error) {
	if len(r.rest) == 0 && r.cut {
		r.failed = true
		return 0, errStream
	}
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	if len(buffer) > len(r.rest) {
		buffer = buffer[:len(r.rest)]
	}
	if r.short {
		buffer = buffer[:(len(buffer)+1)/2]
	}
	count := copy(buffer, r.rest)
	r.rest = r.rest[count:]
	return count, nil
}
