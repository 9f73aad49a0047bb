package hashicorp

import (
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"whitewater/store"
)

// constant is an FSM whose snapshot closes its sink, as most do.
type constant struct{}

func (constant) Apply(*raft.Log) any                   { return nil }
func (c constant) Snapshot() (raft.FSMSnapshot, error) { return c, nil }
func (constant) Restore(io.ReadCloser) error           { return nil }
func (constant) Release()                              {}

func (constant) Persist(sink raft.SnapshotSink) error {
	if _, err := io.WriteString(sink, "state"); err != nil {
		return err
	}
	return sink.Close()
}

// libraryWrites takes a real follower, without a network, through a bootstrap, a vote, a conflict, a snapshot of its
// own, one that breaks off, one that it installs, and a restart.
func libraryWrites(t *testing.T) []string {
	s, header := newSpy(t), raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "n2", io.Discard, 0
	config.HeartbeatTimeout, config.ElectionTimeout, config.SnapshotThreshold = time.Hour, time.Hour, math.MaxUint64
	address, own := raft.NewInmemTransport("n2")
	_, leader := raft.NewInmemTransportWithTimeout("n1", time.Minute)
	leader.Connect(address, own)
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}}}
	check(t, raft.BootstrapCluster(config, s, s, s, own, members))
	follower, err := raft.NewRaft(config, constant{}, s, s, s, own)
	check(t, err)

	vote := raft.RequestVoteRequest{RPCHeader: header, Term: 2, Candidate: []byte("n1"), LastLogIndex: 1, LastLogTerm: 1}
	check(t, leader.RequestVote("n2", address, &vote, &raft.RequestVoteResponse{}))
	for _, request := range []raft.AppendEntriesRequest{
		{Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 2}, {Index: 3, Term: 2}, {Index: 4, Term: 2}}},
		{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, Entries: []*raft.Log{{Index: 3, Term: 3}, {Index: 4, Term: 3}}, LeaderCommitIndex: 3},
	} {
		request.RPCHeader, request.Leader = header, []byte("n1")
		check(t, leader.AppendEntries("n2", address, &request, &raft.AppendEntriesResponse{}))
	}
	// The node applies entries in the background.
	for deadline := time.Now().Add(time.Minute); follower.Snapshot().Error() != nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the follower takes no snapshot")
		}
	}
	install := raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: snapshotVersion, Term: 3, Leader: []byte("n1"), LastLogIndex: 9, LastLogTerm: 3,
		Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1, Size: minCanceledSize,
	}
	for _, size := range []int{minCanceledSize / 2, minCanceledSize} {
		err = leader.InstallSnapshot("n2", address, &install, &raft.InstallSnapshotResponse{}, strings.NewReader(strings.Repeat("x", size)))
	}
	check(t, err, follower.Shutdown().Error())
	follower, err = raft.NewRaft(config, constant{}, s, s, s, own)
	check(t, err)
	check(t, follower.Shutdown().Error())
	return s.calls
}

func TestWritesAreThoseOfTheLibrary(t *testing.T) {
	n, s := start(t, 0)
	check(t, n.Vote(1, 0), n.Append(entry(1)))
	n, _, err := load(s)
	check(t, err, n.Vote(2, 1), n.Append([]store.Entry{{Index: 2, Term: 2}, {Index: 3, Term: 2}, {Index: 4, Term: 2}}))
	check(t, n.Vote(3, 0), n.Truncate(3), n.Append([]store.Entry{{Index: 3, Term: 3}, {Index: 4, Term: 3}}))
	check(t, n.Snapshot(store.Snapshot{Index: 3, Term: 3, Data: []byte("state")}), n.Compact(3, 3))
	check(t, n.Snapshot(store.Snapshot{Index: 9, Term: 3, Data: make([]byte, minCanceledSize)}), n.Compact(9, 3))
	_, _, err = load(s)
	check(t, err)
	expect(t, s.calls, libraryWrites(t))
}
