package main

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	_ "unsafe" // For go:linkname.

	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// In a test of upgrades, another release reads the RPCs and the log. They are then encoded with msgpack, as in
// NetworkTransport and raft-boltdb. The library's own functions have the msgpack module and settings of each release.

//go:linkname encodeMsgPack github.com/hashicorp/raft.encodeMsgPack
func encodeMsgPack(value any) (*bytes.Buffer, error)

//go:linkname decodeMsgPack github.com/hashicorp/raft.decodeMsgPack
func decodeMsgPack(data []byte, pointer any) error

func marshal(value any) ([]byte, error) {
	buffer, err := encodeMsgPack(value)
	return buffer.Bytes(), err
}

// codec drops an RPC of an unknown type, for which NetworkTransport closes the connection without a response.
var codec = goroutines.Codec{Marshal: marshal, Unmarshal: decodeMsgPack, Types: map[string]any{
	"AppendEntries": raft.AppendEntriesRequest{}, "AppendEntriesResponse": &raft.AppendEntriesResponse{},
	"RequestVote": raft.RequestVoteRequest{}, "RequestVoteResponse": &raft.RequestVoteResponse{},
	"InstallSnapshot": snapshotRequest{}, "InstallSnapshotResponse": &raft.InstallSnapshotResponse{},
	"TimeoutNow": raft.TimeoutNowRequest{}, "TimeoutNowResponse": &raft.TimeoutNowResponse{},
	"Error": peerError(""),
}}

// entryName has the term, so that a reader still finds the durable entry while its replacement is being written.
func entryName(index, term uint64) string { return fmt.Sprintf("entry %d@%d", index, term) }

// encodeLogs returns the named values that a portable run stores with entries.
func (s *store) encodeLogs(logs ...*raft.Log) (values []goroutines.Value) {
	if !s.process.Start.Portable {
		return nil
	}
	for _, log := range logs {
		data, err := marshal(log)
		must(err)
		values = append(values, goroutines.Value{Name: entryName(log.Index, log.Term), Data: data})
	}
	return values
}

// decodeLog returns false for an entry that was not stored with encodeLogs.
func (s *store) decodeLog(stored ww.IndexedEntry, log *raft.Log) bool {
	data := s.process.Value(entryName(stored.Index, stored.Entry.Term))
	if data != nil {
		*log = raft.Log{}
		must(decodeMsgPack(data, log))
	}
	return data != nil
}

// checkLog compares what this release reads in the entries with what they meant to their writer.
func (s *store) checkLog() {
	for _, stored := range s.durable.log {
		var log raft.Log
		if !s.decodeLog(stored, &log) {
			continue
		}
		entry := toEntry(&log)
		if entry.Members != nil {
			slices.Sort(entry.Members.Voters)
			slices.Sort(entry.Members.Learners)
		}
		if log.Index != stored.Index || !reflect.DeepEqual(entry, stored.Entry) {
			panic(fmt.Sprintf("after a restart, the library reads entry %d as %+v at index %d, but %+v was durable; "+
				"check the changes to raft.Log", stored.Index, entry, log.Index, stored.Entry))
		}
	}
}
