package main

import (
	"bytes"
	"errors"
	"io"
	"time"

	ww "whitewater"
	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// transport behaves like raft.NetworkTransport. A lost message is a broken connection, on which the RPC times out.
type transport struct {
	process     *goroutines.Process
	timeout     time.Duration
	consumer    chan raft.RPC
	onHeartbeat func(raft.RPC)
	hasFastPath bool
	// stateSize is the simulated size of a snapshot, or 0 in a scenario without capacity.
	stateSize uint64
	// answered has, by node, the time at which the last RPC that it has answered was sent.
	answered []time.Time
}

// snapshotRequest is an InstallSnapshotRequest with the data that follows it on the connection.
type snapshotRequest struct {
	raft.InstallSnapshotRequest
	SnapshotData []byte
}

// peerError is the text of an error with which the library has answered a request.
type peerError string

func (e peerError) Error() string { return "peer: " + string(e) }

var errTimeout = errors.New("i/o timeout")

func newTransport(p *goroutines.Process, heartbeatTimeout time.Duration, hasFastPath bool) *transport {
	timeout := heartbeatTimeout * time.Duration(p.Option("rpc_timeout", 2))
	_, stateSize := p.Do.Sizes()
	return &transport{
		process: p, timeout: timeout, consumer: make(chan raft.RPC), hasFastPath: hasFastPath,
		stateSize: stateSize, answered: make([]time.Time, p.Start.Voters+1),
	}
}

func (t *transport) Consumer() <-chan raft.RPC                  { return t.consumer }
func (t *transport) LocalAddr() raft.ServerAddress              { return address(t.process.Start.Node) }
func (t *transport) DecodePeer(peer []byte) raft.ServerAddress  { return raft.ServerAddress(peer) }
func (t *transport) SetHeartbeatHandler(handler func(raft.RPC)) { t.onHeartbeat = handler }

func (t *transport) EncodePeer(_ raft.ServerID, peer raft.ServerAddress) []byte { return []byte(peer) }

func (t *transport) AppendEntries(
	to raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	return call(t, to, describeAppend(request), *request, response)
}

func (t *transport) RequestVote(
	to raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	return call(t, to, ww.Message{Kind: ww.RequestVote, Term: request.Term}, *request, response)
}

func (t *transport) InstallSnapshot(
	to raft.ServerID, _ raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse,
	source io.Reader,
) error {
	data, err := io.ReadAll(source)
	if err != nil {
		return err
	}
	description := ww.Message{To: nodeOf(to), Kind: ww.InstallSnapshot, Term: request.Term, PrevLogIndex: request.LastLogIndex}
	sent, transfer := time.Now(), t.process.Go(description, snapshotRequest{*request, data})
	reply := transfer.Wait(t.timeout)
	// NetworkTransport scales the timeout by the size, but notices a broken connection sooner. Here, later RPCs queue
	// behind the snapshot, so a peer that answers one has either received or lost it.
	for left, isOvertaken := t.stateSize/raft.DefaultTimeoutScale, false; reply == nil && left > 1 && !isOvertaken; left-- {
		isOvertaken = t.answered[description.To].After(sent)
		reply = transfer.Wait(t.timeout)
	}
	return decode(reply, response)
}

func (t *transport) TimeoutNow(
	to raft.ServerID, _ raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse,
) error {
	return call(t, to, ww.Message{Kind: "TimeoutNow"}, *request, response)
}

func describeAppend(request *raft.AppendEntriesRequest) ww.Message {
	previous := max(request.PrevLogEntry, bootstrapIndex)
	return ww.Message{
		Kind: ww.AppendEntries, Term: request.Term, CommitIndex: request.LeaderCommitIndex,
		PrevLogIndex: previous, Entries: int(max(lastIndex(request), previous) - previous),
	}
}

func lastIndex(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

func call[Response any](t *transport, to raft.ServerID, description ww.Message, request any, response *Response) error {
	description.To = nodeOf(to)
	sent := time.Now()
	reply := t.process.Call(description, request, t.timeout)
	if reply != nil {
		t.answered[description.To] = sent
	}
	return decode(reply, response)
}

func decode[Response any](reply any, response *Response) error {
	switch reply := reply.(type) {
	case *Response:
		*response = *reply
		return nil
	case error:
		return reply
	}
	return errTimeout
}

// Serve passes a request to the library, and describes the response.
func (t *transport) Serve(_ int, request any) (any, ww.Message) {
	responses := make(chan raft.RPCResponse, 1)
	rpc, isHeartbeat, acknowledged := raft.RPC{RespChan: responses}, false, uint64(0)
	switch r := request.(type) {
	case raft.AppendEntriesRequest:
		rpc.Command, acknowledged = &r, lastIndex(&r)
		isHeartbeat = acknowledged == 0 && r.LeaderCommitIndex == 0
	case snapshotRequest:
		rpc.Command, rpc.Reader, acknowledged = &r.InstallSnapshotRequest, bytes.NewReader(r.SnapshotData), r.LastLogIndex
	case raft.RequestVoteRequest:
		rpc.Command = &r
	case raft.TimeoutNowRequest:
		rpc.Command = &r
	default:
		rpc.Command = preVoteCommand(request)
	}
	// NetworkTransport handles a heartbeat on the connection's goroutine, so that a slow disk cannot delay it.
	if isHeartbeat && t.hasFastPath {
		t.onHeartbeat(rpc)
	} else {
		t.consumer <- rpc
	}
	response := <-responses
	if response.Error != nil {
		return peerError(response.Error.Error()), ww.Message{Kind: "Error"}
	}
	return response.Response, describeResponse(response.Response, acknowledged)
}

func describeResponse(response any, acknowledged uint64) ww.Message {
	switch r := response.(type) {
	case *raft.AppendEntriesResponse:
		return ww.Message{Kind: ww.AppendEntriesReply, Term: r.Term, Granted: r.Success, Acknowledged: acknowledged}
	case *raft.InstallSnapshotResponse:
		return ww.Message{Kind: ww.AppendEntriesReply, Term: r.Term, Granted: r.Success, Acknowledged: acknowledged}
	case *raft.RequestVoteResponse:
		return ww.Message{Kind: ww.RequestVoteReply, Term: r.Term, Granted: r.Granted}
	case *raft.TimeoutNowResponse:
		return ww.Message{Kind: "TimeoutNowResponse"}
	}
	return describePreVoteResponse(response)
}
