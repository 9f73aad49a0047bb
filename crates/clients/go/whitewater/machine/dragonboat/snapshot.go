package dragonboat

import (
	"errors"
	"fmt"
	"io"
	"reflect"

	"whitewater/machine"
)

// snapshot, for an on-disk machine, is a stream to a follower or an export. recordSnapshot then adds a local snapshot.
func (n *node) snapshot() (machine.Snapshot, error) {
	if n.kind == regular {
		return machine.Snapshot{Persist: func(data io.Writer) error { return n.save(reflect.Value{}, data) }}, nil
	}
	prepared, err := n.call("PrepareSnapshot")
	// Only a stream can be declined here. Otherwise the library panics, as it removes a folder that it has not yet named.
	if n.kind == onDisk && n.declines(err) {
		return machine.Snapshot{}, err
	}
	n.haltOn(err, "PrepareSnapshot")
	// An export syncs at this point, and a stream does not.
	if isExport := n.updates%3 == 2; isExport {
		n.sync()
	}
	isSaved := false
	return machine.Snapshot{
		Persist: func(data io.Writer) error {
			isSaved = true
			return n.save(prepared, data)
		},
		Release: func() {
			// Even a killed replica is closed, which may wait for a transaction that only SaveSnapshot ends.
			if !isSaved {
				_, _ = n.callSave(prepared, io.Discard)
			}
		},
	}, nil
}

// recordSnapshot returns the header of the snapshot that was just saved. The log is compacted up to it, which for an
// on-disk machine takes the Sync of a local snapshot.
func (n *node) recordSnapshot() []byte {
	n.sync()
	return n.files.header()
}

func (n *node) declines(err error) bool {
	return n.recognizes(err, stoppedText) || n.recognizes(err, abortedText) ||
		n.kind == onDisk && n.recognizes(err, streamingText)
}

func (n *node) callSave(prepared reflect.Value, data io.Writer) (added collection, err error) {
	switch n.kind {
	case regular:
		_, err = n.call("SaveSnapshot", data, &added, n.stop)
	case concurrent:
		_, err = n.call("SaveSnapshot", prepared, data, &added, n.stop)
	case onDisk:
		_, err = n.call("SaveSnapshot", prepared, connection{data}, n.stop)
	}
	return added, err
}

func (n *node) save(prepared reflect.Value, data io.Writer) error {
	added, err := n.callSave(prepared, data)
	// Until the new snapshot is complete, a restart needs the previous one.
	n.files.checkUnchanged("SaveSnapshot")
	if n.declines(err) {
		return fmt.Errorf("%w: %v", machine.ErrDeclined, err)
	}
	n.haltOn(explainJoined(err), "SaveSnapshot")
	n.haltOn(n.files.link(added), "AddFile")
	return nil
}

// connection is the stream to a follower. Unlike a file, it can fail without stopping the node.
type connection struct{ data io.Writer }

func (c connection) Write(p []byte) (int, error) {
	count, err := c.data.Write(p)
	if err != nil {
		err = errors.New(streamingText)
	}
	return count, err
}

// storedData ends like the library's reader of an uncompressed snapshot: a read that reaches past the end returns
// the last bytes together with io.EOF.
type storedData struct{ data io.Reader }

func (s storedData) Read(p []byte) (int, error) {
	count, err := s.data.Read(p)
	if err == nil && count < len(p) {
		_, err = s.data.Read(nil)
	}
	return count, err
}

func (n *node) restore(source io.Reader) (err error) {
	const method = "RecoverFromSnapshot"
	n.haltOn(n.files.receive(source), "receiving the snapshot")
	data := storedData{source}
	if n.kind == onDisk {
		_, err = n.call(method, data, n.stop)
	} else {
		_, err = n.call(method, data, n.files.list(n.methods[method].Type().In(1)), n.stop)
	}
	if n.recognizes(err, stoppedText) {
		return err
	}
	n.haltOn(explainJoined(err), method)
	n.files.checkStillReceived()
	n.files.checkUnchanged(method)
	n.sync()
	return nil
}
