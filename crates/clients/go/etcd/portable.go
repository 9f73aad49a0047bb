package main

import (
	"fmt"
	"reflect"
	"strconv"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"whitewater"
)

// In a test of upgrades, another release reads the messages and the disk, so they have the library's protobuf bytes.

// hardStateValue and snapshotValue name the values of such a run.
const hardStateValue = "hard_state"

// A partial write can keep a snapshot and lose its value, which must not be mistaken for that of an earlier snapshot.
func snapshotValue(snapshot *raftpb.Snapshot) string {
	return "snapshot " + strconv.FormatUint(snapshot.GetMetadata().GetIndex(), 10)
}

func marshal(message proto.Message) []byte {
	data, err := proto.Marshal(message)
	must(err)
	return data
}

func (n *node) encode(message *raftpb.Message, do *whitewater.Effects) []byte {
	if n.isPortable {
		return whitewater.Quote(marshal(message))
	}
	return []byte(do.Share(message))
}

func (n *node) decode(body []byte, do *whitewater.Effects) *raftpb.Message {
	if !n.isPortable {
		return do.Shared(string(body)).(*raftpb.Message)
	}
	data, err := whitewater.Unquote(body)
	must(err)
	message := &raftpb.Message{}
	must(proto.Unmarshal(data, message))
	return message
}

// storeValue adds a value to the next record.
func (n *node) storeValue(name string, value proto.Message, do *whitewater.Effects) {
	if n.isPortable {
		do.SetValue(name, marshal(value))
	}
}

func entryPayloads(entries []*raftpb.Entry) (payloads []string) {
	for _, entry := range entries {
		payloads = append(payloads, string(marshal(entry)))
	}
	return payloads
}

// loadEntry decodes a payload from entryPayloads.
func (n *node) loadEntry(stored whitewater.StoredEntry) *raftpb.Entry {
	entry := &raftpb.Entry{}
	must(proto.Unmarshal([]byte(stored.Payload), entry))
	converted, _ := n.log.replaceSuffix([]*raftpb.Entry{entry})
	got, want := converted[0], stored.Entry
	checkRecovery("an entry", []any{entry.GetIndex(), got.Term, got.Command, got.Members},
		[]any{stored.Index, want.Term, want.Command, want.Members})
	return entry
}

// checkValues compares what this release reads in the named values with what they meant to their writer.
func checkValues(start *whitewater.Start, snapshot *raftpb.Snapshot, values map[string][]byte) {
	if data, ok := values[hardStateValue]; ok {
		state := &raftpb.HardState{}
		must(proto.Unmarshal(data, state))
		checkRecovery("the term and vote", []any{state.GetTerm(), state.GetVote()}, []any{start.Term, uint64(start.Vote)})
	}
	if data, ok := values[snapshotValue(snapshot)]; ok {
		stored := &raftpb.Snapshot{}
		must(proto.Unmarshal(data, stored))
		checkRecovery("the snapshot", snapshotFields(stored), snapshotFields(snapshot))
	}
}

func snapshotFields(snapshot *raftpb.Snapshot) []any {
	metadata := snapshot.GetMetadata()
	return []any{metadata.GetIndex(), metadata.GetTerm(), string(snapshot.GetData()), fromConfState(metadata.GetConfState())}
}

func checkRecovery(name string, got, want []any) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("after a restart, the library reads %s as %v, but %v was durable; check the changes to raftpb", name, got, want))
	}
}
