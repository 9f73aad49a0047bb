package main

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// patience is how long a step may take.
const patience = 5 * time.Second

// cluster has one-letter names for its members. The script plays those that it does not start.
type cluster struct {
	members raft.Configuration
	// config has such long timeouts that elections start only on TimeoutNow, and heartbeats only on VerifyLeader.
	config raft.Config
	nodes  sync.Map
	router atomic.Value
}

type message struct {
	from, to string
	request  any
}

// A router returns the response to a message, or nil if either is lost. It may block.
type router func(message) any

func newCluster(voters string) *cluster {
	c := &cluster{config: *raft.DefaultConfig()}
	for _, name := range voters {
		c.members.Servers = append(c.members.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)})
	}
	c.config.LogOutput, c.config.CommitTimeout, c.config.ShutdownOnRemove = io.Discard, 5*time.Millisecond, false
	c.setTimeouts(time.Hour)
	c.route(c.deliver)
	return c
}

func (c *cluster) setTimeouts(d time.Duration) {
	c.config.HeartbeatTimeout, c.config.ElectionTimeout, c.config.LeaderLeaseTimeout = d, d, d
}

func (c *cluster) route(r router) { c.router.Store(r) }

func (c *cluster) deliver(m message) any {
	if to, ok := c.nodes.Load(m.to); ok {
		return to.(*node).handle(m.request)
	}
	return nil
}

func (c *cluster) stop() {
	c.nodes.Range(func(_, n any) bool {
		n.(*node).Shutdown()
		return true
	})
}

type node struct {
	*raft.Raft
	transport *transport
	store     *store
	snapshots *raft.InmemSnapshotStore
	fsm       *fsm
}

func (c *cluster) start(name string) *node {
	n := &node{store: &store{InmemStore: raft.NewInmemStore()}, snapshots: raft.NewInmemSnapshotStore()}
	config := c.config
	config.LocalID = raft.ServerID(name)
	must(raft.BootstrapCluster(&config, n.store, n.store, n.snapshots, &transport{}, c.members))
	return c.boot(name, n)
}

func (c *cluster) restart(n *node) *node {
	must(n.Shutdown().Error())
	return c.boot(n.transport.name, &node{store: &store{InmemStore: n.store.InmemStore}, snapshots: n.snapshots})
}

func (c *cluster) boot(name string, n *node) *node {
	config := c.config
	config.LocalID = raft.ServerID(name)
	n.transport, n.fsm = &transport{cluster: c, name: name, consumer: make(chan raft.RPC)}, &fsm{}
	var err error
	n.Raft, err = raft.NewRaft(&config, n.fsm, n.store, n.store, n.snapshots, n.transport)
	must(err)
	c.nodes.Store(name, n)
	return n
}

// handle passes on a request as NetworkTransport does: a heartbeat is handled on the caller's goroutine.
func (n *node) handle(request any) any {
	responses := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, Reader: bytes.NewReader(nil), RespChan: responses}
	if isHeartbeat(request) {
		n.transport.onHeartbeat(rpc)
	} else {
		select {
		case n.transport.consumer <- rpc:
		case <-time.After(patience):
			return nil
		}
	}
	select {
	case response := <-responses:
		return response.Response
	case <-time.After(patience):
		return nil
	}
}

func isHeartbeat(request any) bool {
	r, ok := request.(*raft.AppendEntriesRequest)
	return ok && r.PrevLogEntry == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

func (n *node) leads() bool  { return n.State() == raft.Leader }
func (n *node) term() string { return n.Stats()["term"] }

func (n *node) campaign() { n.handle(&raft.TimeoutNowRequest{RPCHeader: header("")}) }

func (n *node) elect() {
	n.campaign()
	await(n.transport.name+" becomes leader", n.leads)
}

func (n *node) write(command string) error { return result(n.Apply([]byte(command), 0)) }

// header sets by name the fields that older versions lack.
func header(from string) raft.RPCHeader {
	h := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	for _, name := range []string{"ID", "Addr"} {
		if field := reflect.ValueOf(&h).Elem().FieldByName(name); field.IsValid() {
			field.SetBytes([]byte(from))
		}
	}
	return h
}

// position identifies a log entry.
type position struct{ index, term uint64 }

// bootstrapped is the end of a new node's log.
var bootstrapped = position{1, 1}

func (n *node) requestVote(from string, term uint64, last position) bool {
	response, _ := n.handle(&raft.RequestVoteRequest{
		RPCHeader: header(from), Candidate: []byte(from), Term: term, LastLogIndex: last.index, LastLogTerm: last.term,
	}).(*raft.RequestVoteResponse)
	return response != nil && response.Granted
}

func (n *node) appendEntries(from string, term uint64, previous position, commit uint64, commands ...string) bool {
	request := &raft.AppendEntriesRequest{
		RPCHeader: header(from), Leader: []byte(from), Term: term, LeaderCommitIndex: commit,
		PrevLogEntry: previous.index, PrevLogTerm: previous.term,
	}
	for i, command := range commands {
		entry := &raft.Log{Index: previous.index + 1 + uint64(i), Term: term, Data: []byte(command)}
		request.Entries = append(request.Entries, entry)
	}
	response, _ := n.handle(request).(*raft.AppendEntriesResponse)
	return response != nil && response.Success
}

func (n *node) heartbeat(from string, term uint64) bool {
	return n.appendEntries(from, term, position{}, 0)
}

func (n *node) installSnapshot(from string, term uint64, last position) bool {
	response, _ := n.handle(&raft.InstallSnapshotRequest{
		RPCHeader: header(from), Leader: []byte(from), Term: term, SnapshotVersion: raft.SnapshotVersionMax,
		LastLogIndex: last.index, LastLogTerm: last.term,
		Configuration: raft.EncodeConfiguration(n.transport.cluster.members), ConfigurationIndex: bootstrapped.index,
	}).(*raft.InstallSnapshotResponse)
	return response != nil && response.Success
}

// agree is the response of a follower that grants every vote and stores every entry.
func agree(request any) any {
	switch r := request.(type) {
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Term: r.Term, Granted: true}
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{Term: r.Term, Success: true}
	}
	return nil
}

// transport sends through the cluster's router. It offers neither pipelining nor PreVote.
type transport struct {
	cluster     *cluster
	name        string
	consumer    chan raft.RPC
	onHeartbeat func(raft.RPC)
}

func (t *transport) Consumer() <-chan raft.RPC                  { return t.consumer }
func (t *transport) LocalAddr() raft.ServerAddress              { return raft.ServerAddress(t.name) }
func (t *transport) DecodePeer(peer []byte) raft.ServerAddress  { return raft.ServerAddress(peer) }
func (t *transport) SetHeartbeatHandler(handler func(raft.RPC)) { t.onHeartbeat = handler }

func (t *transport) EncodePeer(_ raft.ServerID, peer raft.ServerAddress) []byte { return []byte(peer) }

func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) AppendEntries(
	to raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	return call(t, to, *request, response)
}

func (t *transport) RequestVote(
	to raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	return call(t, to, *request, response)
}

// InstallSnapshot sends no data, because the snapshots of fsm are empty.
func (t *transport) InstallSnapshot(
	to raft.ServerID, _ raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse,
	_ io.Reader,
) error {
	return call(t, to, *request, response)
}

func (t *transport) TimeoutNow(
	to raft.ServerID, _ raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse,
) error {
	return call(t, to, *request, response)
}

func call[Request, Response any](t *transport, to raft.ServerID, request Request, response *Response) error {
	reply, ok := t.cluster.router.Load().(router)(message{t.name, string(to), &request}).(*Response)
	if !ok {
		return errors.New("connection lost")
	}
	*response = *reply
	return nil
}

// store lets the script delay or fail the writes to the StableStore.
type store struct {
	*raft.InmemStore
	// failsAt is a key that cannot be written.
	failsAt atomic.Value
	// While isSlow is set, each write of the term sends a channel on slow, and waits until that is closed.
	isSlow atomic.Bool
	slow   chan chan struct{}
	// isMonotonic makes this a MonotonicLogStore, like raft-wal.
	isMonotonic atomic.Bool
}

func (s *store) IsMonotonic() bool { return s.isMonotonic.Load() }

func (s *store) Set(key, value []byte) error {
	if s.failsAt.Load() == string(key) {
		return errors.New("the process has crashed")
	}
	return s.InmemStore.Set(key, value)
}

func (s *store) SetUint64(key []byte, value uint64) error {
	if s.isSlow.Load() && string(key) == "CurrentTerm" {
		resume := make(chan struct{})
		s.slow <- resume
		<-resume
	}
	return s.InmemStore.SetUint64(key, value)
}

// delayTermWrite starts f, and returns when that is writing the term. finish lets it continue, and waits for it.
func (s *store) delayTermWrite(f func()) (finish func()) {
	if s.slow == nil {
		s.slow = make(chan chan struct{})
	}
	s.isSlow.Store(true)
	defer s.isSlow.Store(false)
	done := make(chan struct{})
	go func() {
		f()
		close(done)
	}()
	resume := receive("the node writes its term", s.slow)
	return func() {
		close(resume)
		receive("the node responds", done)
	}
}

// fsm records every command that it applies.
type fsm struct {
	mutex    sync.Mutex
	commands []string
}

func (f *fsm) Apply(log *raft.Log) any {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.commands = append(f.commands, string(log.Data))
	return nil
}

func (f *fsm) hasApplied(command string) bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return slices.Contains(f.commands, command)
}

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return f, nil }
func (f *fsm) Restore(io.ReadCloser) error         { return nil }
func (f *fsm) Persist(raft.SnapshotSink) error     { return nil }
func (f *fsm) Release()                            {}

func eventually(limit time.Duration, condition func() bool) bool {
	for start := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(start) > limit {
			return false
		}
	}
	return true
}

func await(what string, condition func() bool) { require(eventually(patience, condition), what) }

func receive[T any](what string, channel <-chan T) (value T) {
	select {
	case value = <-channel:
	case <-time.After(patience):
		require(false, what)
	}
	return value
}

// result is future.Error with a timeout.
func result(future raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- future.Error() }()
	select {
	case err := <-done:
		return err
	case <-time.After(patience):
		return errors.New("no result")
	}
}
