package whitewater

import (
	"bytes"
	"fmt"
)

// Chunk is a part of a snapshot's data. Use field names in its literals: it may gain fields.
type Chunk struct {
	Snapshot Snapshot
	// Number is from 1 to Count.
	Number, Count int
	Data          []byte

	_ struct{}
}

// SplitSnapshot divides a snapshot's data, which may be empty, into count chunks of about equal size.
func SplitSnapshot(snapshot Snapshot, data []byte, count int) []Chunk {
	if count < 1 {
		panic(fmt.Sprintf("SplitSnapshot needs a count of at least 1, not %d", count))
	}
	chunks := make([]Chunk, count)
	for i := range chunks {
		from, to := len(data)*i/count, len(data)*(i+1)/count
		chunks[i] = Chunk{Snapshot: snapshot, Number: i + 1, Count: count, Data: data[from:to:to]}
	}
	return chunks
}

// partialSnapshot is the snapshot that a node is receiving.
type partialSnapshot struct {
	snapshot Snapshot
	// parts has the data of each chunk, or nil. The first `stored` are present, and reported with StoreChunk.
	parts  [][]byte
	stored int
}

// AddChunk reassembles a snapshot from chunks that arrive in any order, and calls StoreChunk for them. It returns the
// number of the first missing chunk, or 0 and the data once the snapshot is complete. The node may then Restore it.
//
// A crash or a chunk of another snapshot discards the earlier chunks. A chunk of an older snapshot is ignored as
// a late message, unless its number is 1.
func (e *Effects) AddChunk(chunk Chunk) (missing int, data []byte) {
	if chunk.Number < 1 || chunk.Number > chunk.Count {
		panic(fmt.Sprintf("AddChunk got chunk %d of %d; chunks are numbered from 1 to Count", chunk.Number, chunk.Count))
	}
	partial := &e.currentProcess().partial
	if chunk.Snapshot != partial.snapshot || chunk.Count != len(partial.parts) {
		if chunk.Snapshot.LastIndex < partial.snapshot.LastIndex && chunk.Number > 1 {
			return 1, nil
		}
		*partial = partialSnapshot{snapshot: chunk.Snapshot, parts: make([][]byte, chunk.Count)}
	}
	partial.parts[chunk.Number-1] = append([]byte{}, chunk.Data...)
	for partial.stored < chunk.Count && partial.parts[partial.stored] != nil {
		partial.stored++
		e.StoreChunk(chunk.Snapshot.LastIndex, partial.stored, chunk.Count)
	}
	if partial.stored < chunk.Count {
		return partial.stored + 1, nil
	}
	data, *partial = bytes.Join(partial.parts, nil), partialSnapshot{}
	return 0, data
}
