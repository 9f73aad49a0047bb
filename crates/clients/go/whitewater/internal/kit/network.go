// Carries calls of the form Service.Method(args, *reply) over the simulated network.

package kit

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"syscall"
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

// Route leads from a caller to the handlers of a peer.
type Route struct {
	// HTTPPath is empty for a plain connection.
	Port, HTTPPath string
	// IsJSON is false if values are encoded with gob.
	IsJSON bool
}

// ErrRefused is the error of Config.Receiver that the caller gets as ECONNREFUSED, and not as a RemoteError.
var ErrRefused = errors.New("connection refused")

type rpc struct {
	*method
	caller      *Server
	route       Route
	codec       codec
	args        reflect.Value
	description ww.Message
	hasArrived  bool
	hasFailed   bool
	// encodedArgs is set if the caller may be another build. The types are then unknown until the handler is found.
	encodedArgs []byte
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
func (s *Server) Send(to int, route Route, name string, args, reply any) Pending {
	<-s.started
	s.Flush()
	m := findMethod(signature{name, reflect.TypeOf(args), reflect.TypeOf(reply)})
	request := &rpc{method: m, route: route, codec: codec{route.IsJSON}, caller: s}
	request.args = request.codec.clone(args, m.argsType)
	request.description = s.describeRequest(&m.layout, request.args)
	request.description.To = to
	pending := Pending{server: s, request: request, reply: reply}
	if to != s.Start.Node {
		s.reportPosition(request)
		var value any = request
		if s.Start.Portable {
			value = encodedRequest{name, route, request.description, request.codec.marshal(args)}
		}
		pending.call = s.Go(request.description, value)
	}
	return pending
}

// Wait fills in the reply. It returns a RemoteError, the error of a connection, or io.ErrUnexpectedEOF if the request
// is lost, after the timeout or if cancel is closed.
func (p Pending) Wait(cancel <-chan struct{}, timeout time.Duration) error {
	var result any
	if p.call == nil {
		result, _ = p.server.Serve(p.server.Start.Node, p.request)
	} else if result = p.await(cancel, timeout); result == nil {
		p.request.hasFailed = true
		return io.ErrUnexpectedEOF
	}
	switch result := result.(type) {
	case failure:
		return result.err
	case encodedReply:
		return p.decodeReply(result)
	}
	if p.reply == nil {
		return nil
	}
	if target := reflect.ValueOf(p.reply).Elem(); target.IsZero() {
		target.Set(reflect.ValueOf(result).Elem())
	} else {
		// With gob, a reply that is reused keeps the fields that the handler left zero.
		p.request.codec.transfer(result, p.reply)
	}
	return nil
}

func (p Pending) await(cancel <-chan struct{}, timeout time.Duration) any {
	if early := p.server.timeToFailure(p.request.description.To); early > 0 && early < timeout {
		if result := p.call.WaitUnless(cancel, early); result != nil || !p.request.hasArrived {
			return result
		}
		timeout -= early
	}
	return p.call.WaitUnless(cancel, timeout)
}

// failure is a result that Wait returns as an error.
type failure struct{ err error }

// Serve returns a pointer to the reply, a failure or an encodedReply. It returns nil if the request counts as lost.
func (s *Server) Serve(from int, value any) (any, ww.Message) {
	if sent, ok := value.(encodedRequest); ok {
		return s.serveEncoded(from, sent)
	}
	request := value.(*rpc)
	request.hasArrived, request.caller.unreachedSince[s.Start.Node] = true, time.Time{}
	if request.hasFailed && s.config.DropsFailedRequests {
		return nil, ww.Message{}
	}
	reply, err := s.handle(request)
	s.Flush()
	if err != nil {
		result := failure{RemoteError(err.Error())}
		if err == ErrRefused {
			result.err = syscall.ECONNREFUSED
		}
		return result, ww.Message{Kind: request.customKind + "Error"}
	}
	if request.replyType != nil {
		reply = request.codec.clone(reply.Interface(), request.replyType)
	}
	return reply.Interface(), s.describeReply(from, request, reply)
}

func (s *Server) handle(request *rpc) (reply reflect.Value, err error) {
	receiver, err := s.config.Receiver(s, request.route, request.service, request.function)
	if err != nil {
		return reply, err
	}
	handler := request.handler(reflect.TypeOf(receiver))
	if !handler.IsValid() {
		panic(fmt.Sprintf("there is no method %s(args, *reply); check the name passed to Call", request.name))
	}
	if request.encodedArgs != nil {
		if err := request.decodeArgs(handler.Type()); err != nil {
			return reply, err
		}
	}
	if check := s.config.CheckHandler; check != nil {
		check(request.name, handler.Type(), request.argsType)
	}
	args := request.codec.convert(request.args, handler.Type().In(1))
	reply = reflect.New(handler.Type().In(2).Elem())
	if results := handler.Call([]reflect.Value{reflect.ValueOf(receiver), args, reply}); len(results) > 0 {
		err, _ = results[0].Interface().(error)
	}
	if err != nil {
		s.handlerError, s.failedMethod = err.Error(), request.name
	}
	return reply, err
}

// Stacks adds the last error of a handler to the report of a stall. A trace shows only that there was one.
func (s *Server) Stacks() []string {
	if s.failedMethod == "" {
		return nil
	}
	return []string{fmt.Sprintf("the last error from a handler was %.80q in %s (net/rpc then drops the reply)",
		s.handlerError, s.failedMethod)}
}
