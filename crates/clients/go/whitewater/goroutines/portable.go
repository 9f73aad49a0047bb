// Carries calls between processes that share no memory, as in a run with Start.Portable.

package goroutines

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"time"

	ww "whitewater"
)

// Codec encodes requests and replies in a test of upgrades. A message that its receiver cannot decode is lost.
type Codec struct {
	// Types has a value of each type of request and reply, under the name by which all releases know it.
	Types map[string]any
	// Marshal and Unmarshal should be those of your transport. The default is encoding/json.
	Marshal   func(value any) ([]byte, error)
	Unmarshal func(data []byte, pointer any) error
}

// callID identifies a call in a run. Started tells the processes of a node apart, and Number counts from 1.
type callID struct {
	Node    int
	Started time.Duration
	Number  int
}

// envelope is a packet on the simulated network. Two releases may have different copies of this package, so its JSON
// must stay compatible.
type envelope struct {
	Call callID
	// Stream is the number of the stream's first call, or 0.
	Stream, Sequence int
	IsReply          bool
	Kind             ww.Kind
	Type             string
	Value            []byte
}

// connections replaces the pointers that packets have in other runs.
type connections struct {
	// startedAt is the node's time at the start of this process.
	startedAt time.Duration
	// calls has the process's own calls, in order.
	calls []*Call
	// requests and streams have those of its peers. A stream has the ID of its first call.
	requests map[callID]*packet
	streams  map[callID]*Stream
}

func (c Codec) encode(value any) (name string, data []byte) {
	for known, example := range c.Types {
		if reflect.TypeOf(example) == reflect.TypeOf(value) {
			name = known
		}
	}
	if name == "" {
		panic(fmt.Sprintf("AdapterError: cannot send a %T to another release; add it to Codec.Types in goroutines.Config", value))
	}
	if c.Marshal == nil {
		c.Marshal = json.Marshal
	}
	data, err := c.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("AdapterError: cannot encode a %T: %v; check Codec.Marshal", value, err))
	}
	return name, data
}

func (c Codec) decode(name string, data []byte) (any, error) {
	if c.Types[name] == nil {
		return nil, fmt.Errorf("this release has no such type")
	}
	if c.Unmarshal == nil {
		c.Unmarshal = json.Unmarshal
	}
	value := reflect.New(reflect.TypeOf(c.Types[name]))
	err := c.Unmarshal(data, value.Interface())
	return value.Elem().Interface(), err
}

// seal returns the body of a packet's message.
func (p *Process) seal(out *packet) []byte {
	call := out.call
	if !out.isReply {
		p.calls = append(p.calls, call)
		call.id = callID{p.Start.Node, p.startedAt, len(p.calls)}
	}
	sealed := envelope{Call: call.id, IsReply: out.isReply, Kind: out.kind}
	if call.stream != nil && !out.isReply {
		if call.sequence == 0 {
			call.stream.firstCall = call.id.Number
		}
		sealed.Stream, sealed.Sequence = call.stream.firstCall, call.sequence
	}
	sealed.Type, sealed.Value = p.cluster.config.Codec.encode(out.value)
	body, _ := json.Marshal(sealed) // Its fields cannot fail.
	return body
}

// unseal returns nil for a packet that this process cannot use. A duplicate gives the same packet again.
func (p *Process) unseal(body []byte) *packet {
	var sealed envelope
	if err := json.Unmarshal(body, &sealed); err != nil || sealed.Call.Number == 0 {
		panic(foreignMessage)
	}
	id := sealed.Call
	if known := p.requests[id]; known != nil && !sealed.IsReply {
		return known
	}
	value, err := p.cluster.config.Codec.decode(sealed.Type, sealed.Value)
	if err != nil {
		fmt.Fprintf(os.Stderr, "whitewater: dropped a message of type %s: %v\n", sealed.Type, err)
		return nil
	}
	in := &packet{call: &Call{id: id}, value: value, isReply: sealed.IsReply, kind: sealed.Kind}
	if sealed.IsReply {
		if id.Started == p.startedAt && id.Number <= len(p.calls) {
			in.call = p.calls[id.Number-1]
		}
		return in
	}
	if p.requests == nil {
		p.requests, p.streams = map[callID]*packet{}, map[callID]*Stream{}
	}
	p.requests[id] = in
	if id.Number = sealed.Stream; sealed.Stream > 0 {
		if p.streams[id] == nil {
			p.streams[id] = &Stream{arrived: map[int]*packet{}}
		}
		in.call.stream, in.call.sequence = p.streams[id], sealed.Sequence
	}
	return in
}
