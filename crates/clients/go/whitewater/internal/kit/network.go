// Carries calls of the form Service.Method(args, *reply) over the simulated network.

package kit

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	ww "whitewater"
	"whitewater/goroutines"
)

// RemoteError is the text of an error that a handler has returned.
type RemoteError string

func (e RemoteError) Error() string { return string(e) }

// signature is an RPC as its caller sees it. replyType is nil if the caller discards the reply.
type signature struct {
	name                string
	argsType, replyType reflect.Type
}

type method struct {
	signature
	layout
	service, function string
	// handlers has the function for each type of receiver, or the zero Value.
	handlers map[reflect.Type]reflect.Value
}

var methods = map[signature]*method{}

func findMethod(key signature) *method {
	m := methods[key]
	if m == nil {
		m = &method{signature: key, handlers: map[reflect.Type]reflect.Value{}}
		dot := strings.LastIndex(key.name, ".")
		m.service, m.function = key.name[:natural(dot)], key.name[dot+1:]
		m.layout = inferLayout(m.function, key.argsType, key.replyType)
		methods[key] = m
	}
	return m
}

func (m *method) handler(receiver reflect.Type) reflect.Value {
	function, isKnown := m.handlers[receiver]
	if !isKnown {
		found, ok := receiver.MethodByName(m.function)
		if ok && found.Type.NumIn() == 3 && found.Type.In(2).Kind() == reflect.Pointer {
			function = found.Func
		}
		m.handlers[receiver] = function
	}
	return function
}

type rpc struct {
	*method
	args        reflect.Value
	description ww.Message
}

// Register serves the methods of receiver.
func (s *Server) Register(service string, receiver any) {
	s.services[service] = append(s.services[service], receiver)
}

// Pending is an RPC in flight.
type Pending struct {
	server  *Server
	request *rpc
	reply   any
	// call is nil if the node calls itself.
	call *goroutines.Call
}

// Send copies the arguments, and sends them without waiting.
func (s *Server) Send(to int, name string, args, reply any) Pending {
	<-s.started
	s.Flush()
	m := findMethod(signature{name, reflect.TypeOf(args), reflect.TypeOf(reply)})
	request := &rpc{method: m, args: clone(args, m.argsType)}
	request.description = s.describeRequest(&m.layout, request.args)
	request.description.To = to
	pending := Pending{server: s, request: request, reply: reply}
	if to != s.Start.Node {
		s.reportPosition(request)
		pending.call = s.Go(request.description, request)
	}
	return pending
}

// Wait fills in the reply. It returns a RemoteError, or io.ErrUnexpectedEOF after the timeout or if cancel is closed.
func (p Pending) Wait(cancel <-chan struct{}, timeout time.Duration) error {
	var result any
	if p.call == nil {
		result, _ = p.server.Serve(p.server.Start.Node, p.request)
	} else if result = p.call.WaitUnless(cancel, timeout); result == nil {
		return io.ErrUnexpectedEOF
	}
	if err, ok := result.(RemoteError); ok {
		return err
	}
	if p.reply == nil {
		return nil
	}
	if target := reflect.ValueOf(p.reply).Elem(); target.IsZero() {
		target.Set(reflect.ValueOf(result).Elem())
	} else {
		// A reply that is reused keeps the fields that the handler left zero.
		transfer(result, p.reply)
	}
	return nil
}

// Serve returns a pointer to the reply, or a RemoteError.
func (s *Server) Serve(from int, value any) (any, ww.Message) {
	request := value.(*rpc)
	reply, err := s.handle(request)
	s.Flush()
	if err != nil {
		return RemoteError(err.Error()), ww.Message{Kind: request.customKind + "Error"}
	}
	if request.replyType != nil {
		reply = clone(reply.Interface(), request.replyType)
	}
	return reply.Interface(), s.describeReply(from, request, reply)
}

func (s *Server) handle(request *rpc) (reply reflect.Value, err error) {
	for _, receiver := range s.services[request.service] {
		if handler := request.handler(reflect.TypeOf(receiver)); handler.IsValid() {
			args := convert(request.args, handler.Type().In(1))
			reply = reflect.New(handler.Type().In(2).Elem())
			if results := handler.Call([]reflect.Value{reflect.ValueOf(receiver), args, reply}); len(results) > 0 {
				err, _ = results[0].Interface().(error)
			}
			return reply, err
		}
	}
	// A goroutine may register the service shortly after the start.
	if s.services[request.service] == nil && time.Since(s.startedAt) < 2*s.MaxElectionTimeout() {
		return reply, RemoteError("rpc: can't find service " + request.name)
	}
	panic(fmt.Sprintf("there is no method %s(args, *reply); check the name passed to Call, and that the node "+
		"registers its service", request.name))
}
