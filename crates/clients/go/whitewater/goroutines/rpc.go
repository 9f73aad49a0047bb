package goroutines

import (
	"strconv"
	"time"

	ww "whitewater"
)

// Call is an RPC in flight.
type Call struct {
	caller *Process
	done   chan struct{}
	reply  any
	// stream is nil for an independent RPC. sequence is the position in it.
	stream   *Stream
	sequence int
	// id is set only in a portable run.
	id callID
}

// packet is a request or a reply.
type packet struct {
	call               *Call
	value              any
	isReply, delivered bool
	kind               ww.Kind
	from, to           int
}

const foreignMessage = "received a message from Do.Send; use Process.Call or Process.Go"

// Call sends a request to description.To and blocks until the reply arrives. It returns nil after the timeout.
// Requests and replies are not copied: neither side may modify them, or anything that they point to.
func (p *Process) Call(description ww.Message, request any, timeout time.Duration) any {
	return p.Go(description, request).Wait(timeout)
}

// Go is Call without waiting.
func (p *Process) Go(description ww.Message, request any) *Call {
	call := &Call{caller: p, done: make(chan struct{})}
	p.send(description, &packet{call: call, value: request})
	return call
}

// Done is closed when the reply has arrived.
func (c *Call) Done() <-chan struct{} { return c.done }

// Wait returns the reply, or nil after the timeout.
func (c *Call) Wait(timeout time.Duration) any { return c.WaitUnless(nil, timeout) }

// WaitUnless is Wait that also ends when cancel is closed.
func (c *Call) WaitUnless(cancel <-chan struct{}, timeout time.Duration) any {
	p := c.caller
	var timer *time.Timer
	if last := len(p.spareTimers) - 1; last >= 0 {
		timer, p.spareTimers = p.spareTimers[last], p.spareTimers[:last]
		timer.Reset(timeout)
	} else {
		timer = time.NewTimer(timeout)
	}
	select {
	case <-c.done:
	case <-timer.C:
	case <-cancel:
	}
	timer.Stop()
	p.spareTimers = append(p.spareTimers, timer)
	return c.reply
}

// Stream is a connection for pipelining. The peer serves its requests once each, in order, one at a time.
// If a request is lost or the peer restarts, all later ones time out, and the caller must dial again.
type Stream struct {
	caller, peer     *Process
	to, sent, served int
	// arrived has the requests that are waiting for an earlier one, by sequence number.
	arrived map[int]*packet
	// firstCall identifies the stream in a portable run, where each end has a Stream of its own.
	firstCall int
}

// Dial opens a stream. It sends nothing, and the stream need not be closed.
func (p *Process) Dial(to int) *Stream {
	return &Stream{caller: p, to: to, arrived: map[int]*packet{}}
}

// Go sends a request on the stream without waiting.
func (s *Stream) Go(description ww.Message, request any) *Call {
	description.To = s.to
	call := &Call{caller: s.caller, done: make(chan struct{}), stream: s, sequence: s.sent}
	s.caller.send(description, &packet{call: call, value: request})
	s.sent++
	return call
}

func (s *Stream) receive(p *Process, from int, request *packet) {
	if s.peer == nil {
		s.peer = p
	}
	if s.peer != p {
		return
	}
	s.arrived[request.call.sequence] = request
	// While a handler blocks, its slot is empty, so no other goroutine enters the loop.
	for next := s.arrived[s.served]; next != nil; next = s.arrived[s.served] {
		delete(s.arrived, s.served)
		p.serve(from, next)
		s.served++
	}
}

func (p *Process) send(description ww.Message, out *packet) {
	out.kind, out.from, out.to = description.Kind, p.Start.Node, description.To
	if p.Start.Portable {
		description.Body = p.seal(out)
	} else {
		description.Body = strconv.AppendInt(nil, int64(len(p.cluster.packets)), 10)
		p.cluster.packets = append(p.cluster.packets, out)
	}
	p.sent++
	p.Do.Send(description)
}

// packet returns the packet that the body of a message refers to.
func (c *cluster) packet(body []byte) *packet {
	index, err := strconv.Atoi(string(body))
	if err != nil || index < 0 || index >= len(c.packets) {
		panic(foreignMessage)
	}
	return c.packets[index]
}

func (p *Process) receive(from int, in *packet) {
	call, duplicate := in.call, in.delivered
	in.delivered = true
	switch {
	case in.isReply:
		// A reply to a call from before a crash has no receiver.
		if call.caller == p && call.reply == nil {
			call.reply = in.value
			close(call.done)
		}
	case duplicate && (call.stream != nil || p.cluster.config.DropDuplicates):
	case call.stream != nil:
		call.stream.receive(p, from, in)
	default:
		p.serve(from, in)
		if p.cluster.config.DropDuplicates {
			in.value = nil // The packet stays until the run ends, and its entries can be many.
		}
	}
}

func (p *Process) serve(from int, request *packet) {
	<-p.booted
	if reply, description := p.server.Serve(from, request.value); reply != nil {
		description.To = from
		p.send(description, &packet{call: request.call, value: reply, isReply: true})
	}
}
