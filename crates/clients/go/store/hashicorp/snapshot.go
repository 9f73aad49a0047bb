package hashicorp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/hashicorp/raft"

	"whitewater/store"
)

const snapshotVersion = 1

// transport encodes the addresses in SnapshotMeta.Peers. It opens no socket.
var _, transport = raft.NewInmemTransport("n1.invalid:7000")

// configuration derives a snapshot's configuration and its index, so that they can be checked after a restart.
func configuration(snapshotIndex uint64) (c raft.Configuration, index uint64) {
	for node := uint64(1); node <= maxNode; node++ {
		c.Servers = append(c.Servers, raft.Server{
			Suffrage: raft.Voter,
			ID:       raft.ServerID(fmt.Sprint("n", node)),
			Address:  raft.ServerAddress(fmt.Sprintf("n%d.invalid:7000", node)),
		})
	}
	c.Servers[snapshotIndex%maxNode].Suffrage = raft.Nonvoter
	return c, (snapshotIndex + 1) / 2
}

// One snapshot in cancelPeriod is first cut short, if it has at least minCanceledSize bytes.
const cancelPeriod, minCanceledSize = 3, 100

func (n *node) createSink(snapshot store.Snapshot) (raft.SnapshotSink, error) {
	c, configurationIndex := configuration(snapshot.Index)
	sink, err := n.snapshots.Create(snapshotVersion, snapshot.Index, snapshot.Term, c, configurationIndex, transport)
	return sink, callError("Create", err)
}

// cancelSnapshot writes half of a snapshot, as the library does if a connection breaks or Persist fails.
func (n *node) cancelSnapshot(snapshot store.Snapshot) error {
	sink, err := n.createSink(snapshot)
	if err == nil {
		err = writeAll(sink, snapshot.Data[:len(snapshot.Data)/2])
		_ = sink.Cancel()
	}
	return err
}

func (n *node) storeSnapshot(snapshot store.Snapshot) error {
	if snapshot.Index%cancelPeriod == 0 && len(snapshot.Data) >= minCanceledSize {
		if err := n.cancelSnapshot(snapshot); err != nil {
			return err
		}
	}
	sink, err := n.createSink(snapshot)
	if err != nil {
		return err
	}
	installed := n.logs != nil && n.lacksEntry(snapshot.Index, snapshot.Term)
	err = writeAll(sink, snapshot.Data)
	// For a local snapshot, FSMSnapshot.Persist closes the sink, and then the library closes it again.
	if err == nil && !installed {
		err = callError("SnapshotSink.Close", sink.Close())
	}
	if err != nil {
		_ = sink.Cancel()
		return err
	}
	// An error for a large value would count as its refusal, so only a restart checks those.
	if err = sink.Close(); err == nil && len(snapshot.Data) <= ordinarySize {
		n.verify(n.checkSnapshot(snapshot, sink, installed || n.logs == nil))
	}
	return callError("SnapshotSink.Close", err)
}

// checkSnapshot reads a new snapshot. A leader sends the first that is listed, and a follower restores its sink's ID.
func (n *node) checkSnapshot(want store.Snapshot, sink raft.SnapshotSink, usesSinkID bool) error {
	listed, err := n.snapshots.List()
	if err != nil {
		return callError("List", err)
	}
	if len(listed) == 0 || listed[0].Index != want.Index {
		return fmt.Errorf("after SnapshotSink.Close, List does not begin with snapshot %d", want.Index)
	}
	meta, source := *listed[0], "the first listed ID"
	if usesSinkID {
		meta.ID, source = sink.ID(), "the sink's ID"
	}
	got, err := n.readSnapshot(&meta)
	// A changed field precedes the data, and the next restart reports it in detail.
	if err == nil && !bytes.HasSuffix(got.Data, want.Data) {
		err = errors.New("it has other data")
	}
	return callError("cannot read the new snapshot by "+source, err)
}

func writeAll(sink raft.SnapshotSink, data []byte) error {
	// Real snapshots arrive in several writes, from one buffer that io.Copy reuses.
	const copyBufferSize = 32 << 10
	size := (len(data) + 1) / 2
	if size > copyBufferSize {
		size = copyBufferSize
	}
	for buffer := make([]byte, size); len(data) > 0; {
		chunk := buffer[:copy(buffer, data)]
		data = data[len(chunk):]
		written, err := sink.Write(chunk)
		if err == nil && written < len(chunk) {
			err = io.ErrShortWrite
		}
		if err != nil {
			return callError("SnapshotSink.Write", err)
		}
	}
	return nil
}

// loadSnapshot returns the first listed snapshot that can be read, or nil if none is listed.
func (n *node) loadSnapshot() (*store.Snapshot, error) {
	listed, err := n.snapshots.List()
	if err != nil || len(listed) == 0 {
		return nil, callError("List", err)
	}
	var firstErr error
	for _, meta := range listed {
		snapshot, err := n.readSnapshot(meta)
		if err == nil {
			return snapshot, nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, fmt.Errorf("failed to load any existing snapshots: %w", firstErr)
}

func (n *node) readSnapshot(listed *raft.SnapshotMeta) (*store.Snapshot, error) {
	opened, source, err := n.snapshots.Open(listed.ID)
	if err != nil {
		return nil, callError("Open", err)
	}
	defer source.Close()
	data, err := io.ReadAll(source)
	if err != nil {
		return nil, callError("Read", err)
	}
	// The library starts from what List returns, and sends followers what Open returns.
	change := changedMeta(listed, listed)
	if change == "" {
		change = changedMeta(opened, listed)
	}
	if change == "" && opened.Size != int64(len(data)) {
		change = fmt.Sprintf("Size %d instead of %d", opened.Size, len(data))
	}
	return &store.Snapshot{Index: listed.Index, Term: listed.Term, Data: markChanged(data, change)}, nil
}

// changedMeta describes a field that differs from what was stored with the listed snapshot, or returns "".
func changedMeta(got, listed *raft.SnapshotMeta) string {
	switch want, wantIndex := configuration(listed.Index); {
	case got.Index != listed.Index || got.Term != listed.Term:
		return fmt.Sprintf("Open returns index %d of term %d", got.Index, got.Term)
	case got.Version != snapshotVersion:
		return fmt.Sprintf("Version %d instead of %d", got.Version, snapshotVersion)
	case !reflect.DeepEqual(got.Configuration, want):
		return fmt.Sprintf("Configuration %v instead of %v", got.Configuration.Servers, want.Servers)
	case got.ConfigurationIndex != wantIndex:
		return fmt.Sprintf("ConfigurationIndex %d instead of %d", got.ConfigurationIndex, wantIndex)
	}
	return ""
}
