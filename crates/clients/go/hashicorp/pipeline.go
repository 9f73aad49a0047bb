package main

import (
	"reflect"
	"time"

	"whitewater/goroutines"

	"github.com/hashicorp/raft"
)

// unlimitedInFlight stands in for `max_in_flight: 0`. NetworkTransport had this limit before it became a setting.
const unlimitedInFlight = 130

// defaultInFlight is the limit of this version's NetworkTransport.
var defaultInFlight uint64 = unlimitedInFlight

func init() {
	if _, ok := reflect.TypeFor[raft.NetworkTransportConfig]().FieldByName("MaxRPCsInFlight"); ok {
		defaultInFlight, options = 2, append(options, "max_in_flight")
	}
}

// pipeline sends AppendEntries on one connection without waiting for the responses.
type pipeline struct {
	stream        *goroutines.Stream
	timeout       time.Duration
	pending       chan *appendFuture
	done          chan raft.AppendFuture
	closed        chan struct{}
	hasBeenClosed bool
	// broken is the error that ended the connection. All later requests fail with it at once.
	broken error
}

func (t *transport) AppendEntriesPipeline(to raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	limit := t.process.Option("max_in_flight", defaultInFlight)
	if limit == 1 {
		return nil, raft.ErrPipelineReplicationNotSupported
	} else if limit == 0 {
		limit = unlimitedInFlight
	}
	// Two more requests are in flight than the queue holds: one in AppendEntries, and one in receive.
	p := &pipeline{
		stream: t.process.Dial(nodeOf(to)), timeout: t.timeout, closed: make(chan struct{}),
		pending: make(chan *appendFuture, limit-2), done: make(chan raft.AppendFuture, limit-2),
	}
	go p.receive()
	return p, nil
}

func (p *pipeline) AppendEntries(
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if p.broken != nil {
		return nil, p.broken
	}
	future := &appendFuture{start: time.Now(), request: request, response: response, done: make(chan struct{})}
	future.call = p.stream.Go(describeAppend(request), *request)
	select {
	case p.pending <- future:
		return future, nil
	case <-p.closed:
		return nil, raft.ErrPipelineShutdown
	}
}

// receive completes the requests in order.
func (p *pipeline) receive() {
	for {
		var future *appendFuture
		select {
		case future = <-p.pending:
		case <-p.closed:
			return
		}
		if future.err = p.broken; future.err == nil {
			future.err = decode(future.call.Wait(p.timeout), future.response)
		}
		if future.err == errTimeout {
			p.broken = errTimeout
		}
		close(future.done)
		select {
		case p.done <- future:
		case <-p.closed:
			return
		}
	}
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.done }

func (p *pipeline) Close() error {
	if !p.hasBeenClosed {
		p.hasBeenClosed = true
		close(p.closed)
	}
	return nil
}

type appendFuture struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	call     *goroutines.Call
	done     chan struct{}
	err      error
}

func (f *appendFuture) Start() time.Time                      { return f.start }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.response }

func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}
