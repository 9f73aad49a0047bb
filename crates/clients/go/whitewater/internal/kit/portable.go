// What differs in a test of upgrades: RPCs and saves reach another build, and the nodes share no memory.

package kit

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"reflect"
	"sort"
	"syscall"

	ww "whitewater"
	"whitewater/goroutines"
)

// encodedRequest and encodedReply have the Raft's values in the encoding of its library. Like the names of the stored
// values, they must stay compatible with earlier copies of this package.
type encodedRequest struct {
	Name        string
	Route       Route
	Description ww.Message
	Args        []byte
}

type encodedReply struct {
	Reply     []byte
	Error     string
	IsRefused bool
}

var portableCodec = goroutines.Codec{Types: map[string]any{"request": encodedRequest{}, "reply": encodedReply{}}}

// forgetGobTypes makes gob number its types anew, as in a new process. Its bytes depend on those numbers, and the digest
// of a run on the saved bytes. It does nothing in an ordinary build.
var forgetGobTypes = func() {}

func beginPortableRun() {
	run.isPortable = true
	forgetGobTypes()
	resetGobStream()
}

// Rehearse lets the kit learn the conventions and IDs, and the ports of a Raft that chooses its own.
func (s *Server) Rehearse() (isDone bool) {
	const every = 2
	if !s.Inspect().Leader {
		return false
	}
	if s.Start.Options = map[string]uint64{"snapshot_every": every}; s.raft.Snapshot != nil && s.lastIndex < 4*every {
		s.Request("rehearsal", false)
	}
	return s.raft.Snapshot == nil || run.hasCompacted
}

func (c codec) marshal(value any) (data []byte) {
	var err error
	if c.isJSON {
		data, err = json.Marshal(value)
	} else {
		var buffer bytes.Buffer
		err = gob.NewEncoder(&buffer).Encode(value)
		data = buffer.Bytes()
	}
	if err != nil {
		panic(fmt.Sprintf("cannot send %T: %v", value, err))
	}
	return data
}

func (c codec) unmarshal(data []byte, pointer any) error {
	if c.isJSON {
		return json.Unmarshal(data, pointer)
	}
	return gob.NewDecoder(bytes.NewReader(data)).Decode(pointer)
}

func (s *Server) serveEncoded(from int, sent encodedRequest) (encodedReply, ww.Message) {
	request := &rpc{
		method: findMethod(signature{name: sent.Name}), route: sent.Route, codec: codec{sent.Route.IsJSON},
		description: sent.Description, encodedArgs: sent.Args,
	}
	reply, err := s.handle(request)
	s.Flush()
	if err != nil {
		if err != ErrRefused {
			s.handlerError, s.failedMethod = err.Error(), request.name
		}
		return encodedReply{Error: err.Error(), IsRefused: err == ErrRefused}, ww.Message{Kind: request.customKind + "Error"}
	}
	return encodedReply{Reply: request.codec.marshal(reply.Interface())}, s.describeReply(from, request, reply)
}

// decodeArgs gives the request the types that this build's handler declares.
func (r *rpc) decodeArgs(handler reflect.Type) error {
	r.method = findMethod(signature{r.name, handler.In(1), handler.In(2)})
	r.args = reflect.New(r.argsType).Elem()
	return r.codec.unmarshal(r.encodedArgs, r.args.Addr().Interface())
}

func (p Pending) decodeReply(sent encodedReply) error {
	switch {
	case sent.IsRefused:
		return syscall.ECONNREFUSED
	case sent.Reply == nil:
		return RemoteError(sent.Error)
	case p.reply == nil:
		return nil
	}
	err := p.request.codec.unmarshal(sent.Reply, p.reply)
	if err != nil {
		err = fmt.Errorf("reading body %w", err)
		p.server.handlerError, p.server.failedMethod = err.Error(), p.request.name
	}
	return err
}

// Values is the form that the contents of a storage must have in a portable run, unless they are bytes. Each is a
// named value on the simulated disk.
type Values map[string]string

// The kit's own names.
const stateValue, snapshotValue, partialValue = "state", "snapshot", "partial"

func (saved *save) values() Values {
	values := Values{}
	switch contents := saved.contents.(type) {
	case []byte:
		values[stateValue] = string(contents)
	case Values:
		for name, value := range contents {
			values[name] = value
		}
	}
	if len(saved.snapshot) > 0 {
		values[snapshotValue] = string(saved.snapshot)
	}
	if saved.isPartial {
		values[partialValue] = ""
	}
	return values
}

func (s *Server) openValues() {
	contents := Values{}
	for name, data := range s.Do.StoredValues() {
		switch name {
		case snapshotValue:
			s.saved.snapshot = data
		case partialValue:
			s.saved.isPartial = true
		case stateValue:
			s.saved.contents = data
		default:
			contents[name], s.saved.contents = string(data), contents
		}
	}
	s.durable = s.saved.values()
}

// writeValues writes each partial save and the last one as a record.
func (s *Server) writeValues() {
	// The disk may keep a record and lose the one before, so each repeats what differs in any earlier one.
	changed := map[string]bool{}
	for _, partial := range s.partial {
		s.setValues(partial.values(), changed)
		s.Do.Write(ww.Record{})
	}
	last := s.saved.values()
	s.setValues(last, changed)
	s.Write(s.disk)
	s.durable = last
}

func (s *Server) setValues(values Values, changed map[string]bool) {
	for _, pair := range [...][2]Values{{values, s.durable}, {s.durable, values}} {
		for name, value := range pair[0] {
			if other, ok := pair[1][name]; !ok || other != value {
				changed[name] = true
			}
		}
	}
	var names []string
	for name := range changed {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		if value, ok := values[name]; ok {
			s.Do.SetValue(name, []byte(value))
		} else {
			s.Do.DeleteValue(name)
		}
	}
}
