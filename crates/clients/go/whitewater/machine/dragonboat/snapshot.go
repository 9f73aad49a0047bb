package dragonboat

import (
	"errors"
	"fmt"
	"io"
	"reflect"

	"whitewater/machine"
)

// snapshot follows the library's exported snapshot. For an on-disk machine, that has both the Sync of a local
// snapshot and the data of a streamed one.
func (n *node) snapshot() (machine.Snapshot, error) {
	if n.kind == regular {
		return machine.Snapshot{Persist: func(data io.Writer) error { return n.save(reflect.Value{}, data) }}, nil
	}
	prepared, err := n.call("PrepareSnapshot")
	if n.declines(err) {
		return machine.Snapshot{}, err
	}
	n.haltOn(err, "PrepareSnapshot")
	n.sync()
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
	n.haltOn(err, "SaveSnapshot")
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

func (n *node) restore(data io.Reader) (err error) {
	const method = "RecoverFromSnapshot"
	n.haltOn(n.files.receive(data), "receiving the snapshot")
	if n.kind == onDisk {
		_, err = n.call(method, data, n.stop)
	} else {
		_, err = n.call(method, data, n.files.list(n.methods[method].Type().In(1)), n.stop)
	}
	if n.recognizes(err, stoppedText) {
		return err
	}
	n.haltOn(err, method)
	n.files.checkStillReceived()
	n.files.checkUnchanged(method)
	n.sync()
	return nil
}
