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

// Route leads from a caller to the handlers of a peer.
type Route interface {
	// Receiver runs on the peer, and may block. It returns a value that has the method.
	Receiver(peer *Server, service, method string) (any, error)
	// IsJSON is false if values are encoded with gob.
	IsJSON() bool
}

// ConnectionError is an error of a Route that the caller gets as it is, and not as a RemoteError.
type ConnectionError struct{ Err error }

func (e ConnectionError) Error() string { return e.Err.Error() }

type rpc struct {
	*method
	caller      *Server
	route       Route
	codec       codec
	args        reflect.Value
	description ww.Message
	hasArrived  bool
	hasFailed   bool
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
	request := &rpc{method: m, route: route, codec: codec{route.IsJSON()}, caller: s}
	request.args = request.codec.clone(args, m.argsType)
	request.description = s.describeRequest(&m.layout, request.args)
	request.description.To = to
	pending := Pending{server: s, request: request, reply: reply}
	if to != s.Start.Node {
		s.reportPosition(request)
		pending.call = s.Go(request.description, request)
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
	switch err := result.(type) {
	case RemoteError:
		return err
	case ConnectionError:
		return err.Err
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

// Serve returns a pointer to the reply, a RemoteError or a ConnectionError. It returns nil if the request counts as lost.
func (s *Server) Serve(from int, value any) (any, ww.Message) {
	request := value.(*rpc)
	request.hasArrived, request.caller.unreachedSince[s.Start.Node] = true, time.Time{}
	if request.hasFailed && s.config.DropsFailedRequests {
		return nil, ww.Message{}
	}
	reply, err := s.handle(request)
	s.Flush()
	if err != nil {
		if _, ok := err.(ConnectionError); !ok {
			err = RemoteError(err.Error())
		}
		return err, ww.Message{Kind: request.customKind + "Error"}
	}
	if request.replyType != nil {
		reply = request.codec.clone(reply.Interface(), request.replyType)
	}
	return reply.Interface(), s.describeReply(from, request, reply)
}

func (s *Server) handle(request *rpc) (reply reflect.Value, err error) {
	receiver, err := request.route.Receiver(s, request.service, request.function)
	if err != nil {
		return reply, err
	}
	handler := request.handler(reflect.TypeOf(receiver))
	if !handler.IsValid() {
		panic(fmt.Sprintf("there is no method %s(args, *reply); check the name passed to Call", request.name))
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
