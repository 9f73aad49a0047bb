// Finds the handler of a call as net/rpc does: through the peer's listener, its HTTP server and its rpc.Server.

package netrpc

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/rpc"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"

	"whitewater/internal/kit"
)

// handshakeOption, set to 0, takes every registered service for served.
const handshakeOption = "handshakes"

// startTimeouts counts the election timeouts that a node may take to set up its server.
const startTimeouts = 10

type service struct {
	server    *rpc.Server
	name      string
	receiver  any
	hasMethod func(name string) bool
}

// acceptance is a connection's arrival at an rpc.Server.
type acceptance struct {
	server *rpc.Server
	codec  string
}

// servers is what one process has set up to answer calls.
type servers struct {
	began    time.Time
	services []service
	// isServedByTest is true if the test registers a service itself, in place of a main function that listens.
	isServedByTest bool
	// backlogs has the connections for Accept, by port.
	backlogs map[string]chan net.Conn
	// mux stands in for http.DefaultServeMux, which all nodes would share.
	mux *http.ServeMux

	handshaking sync.Mutex
	accepted    chan acceptance
	reached     map[kit.Route]*rpc.Server
}

func newServers() *servers {
	return &servers{
		began: time.Now(), backlogs: map[string]chan net.Conn{}, mux: http.NewServeMux(),
		accepted: make(chan acceptance, 1), reached: map[kit.Route]*rpc.Server{},
	}
}

func (s *servers) register(added service) error {
	for _, other := range s.services {
		if other.server == added.server && other.name == added.name {
			return errors.New("rpc: service already defined: " + added.name)
		}
	}
	s.services = append(s.services, added)
	s.isServedByTest = s.isServedByTest || isCalledByTest()
	return nil
}

// isCalledByTest looks at the caller of rpc.Register.
func isCalledByTest() bool {
	calls := make([]uintptr, 10)
	frames := runtime.CallersFrames(calls[:runtime.Callers(1, calls)])
	for isInRPC, more := false, true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); strings.HasPrefix(frame.Function, "net/rpc.") {
			isInRPC = true
		} else if isInRPC {
			return strings.HasSuffix(frame.File, "_test.go")
		}
	}
	return false
}

// rpcHandlers outlives nodes and runs, because a Raft that can share a process calls HandleHTTP only once.
var rpcHandlers = map[string]http.Handler{}

func (s *servers) handle(pattern string, handler http.Handler) {
	if _, ok := handler.(*rpc.Server); ok {
		rpcHandlers[pattern] = handler
	}
	s.mux.Handle(pattern, handler)
}

// replaceDefaultMux returns a mux that passes each request to that of the running node.
func replaceDefaultMux() *http.ServeMux {
	// It has what was registered before the first node started.
	original := http.DefaultServeMux
	http.DefaultServeMux = http.NewServeMux()
	http.DefaultServeMux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		handler, pattern := current().servers.mux.Handler(r)
		if pattern == "" {
			if handler = rpcHandlers[r.URL.Path]; handler == nil {
				handler = original
			}
		}
		handler.ServeHTTP(w, r)
	})
	return http.DefaultServeMux
}

func (s *servers) accept(server *rpc.Server, codec rpc.ServerCodec) {
	select {
	case s.accepted <- acceptance{server, reflect.TypeOf(codec).String()}:
	default:
	}
}

// findReceiver runs on the node that is called.
func findReceiver(process *kit.Server, e kit.Route, serviceName, method string) (any, error) {
	s, limit := current().servers, startTimeouts*process.MaxElectionTimeout()
	isStarting := time.Since(s.began) < limit
	var server *rpc.Server
	switch isListening := s.backlogs[e.Port] != nil; {
	case process.Option(handshakeOption, 1) == 0, !isListening && s.isServedByTest:
	case isListening:
		server = s.reach(e, limit)
	case isStarting:
		return nil, kit.ErrRefused
	default:
		panic(fmt.Sprintf("a peer dials port %s, but this node does not listen there; call net.Listen in Start", e.Port))
	}
	isKnown := false
	for _, found := range s.servicesOf(server) {
		if isKnown = isKnown || found.name == serviceName; found.name == serviceName && found.hasMethod(method) {
			return found.receiver, nil
		}
	}
	// A goroutine may register the service shortly after the start, and another release may call what this one lacks.
	if !isKnown && (process.Start.Portable || time.Since(s.began) < 2*process.MaxElectionTimeout()) {
		return nil, errors.New("rpc: can't find service " + serviceName + "." + method)
	} else if process.Start.Portable {
		return nil, errors.New("rpc: can't find method " + serviceName + "." + method)
	}
	panic(fmt.Sprintf("net/rpc serves no method %s.%s; check the name passed to Call, that the node registers its "+
		"service, and that the method has the form (args, *reply) error with exported types", serviceName, method))
}

// servicesOf returns all services for a server that has none, which a package variable has kept from another node.
func (s *servers) servicesOf(server *rpc.Server) []service {
	if len(s.services) < 2 {
		return s.services
	}
	var own []service
	for _, found := range s.services {
		if found.server == server {
			own = append(own, found)
		}
	}
	if own == nil {
		return s.services
	}
	return own
}

func (s *servers) reach(e kit.Route, limit time.Duration) *rpc.Server {
	if s.reached[e] == nil {
		s.handshaking.Lock()
		defer s.handshaking.Unlock()
		if s.reached[e] == nil {
			s.reached[e] = s.handshake(e, limit)
		}
	}
	return s.reached[e]
}

// handshake gives the Raft's own server a connection, and returns where that ends up. Calls then skip these layers.
func (s *servers) handshake(e kit.Route, limit time.Duration) *rpc.Server {
	fail := func(format string, arguments ...any) {
		panic(fmt.Sprintf("a peer dials port %s, but ", e.Port) + fmt.Sprintf(format, arguments...))
	}
	client, connection := net.Pipe()
	defer client.Close()
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	select {
	case s.backlogs[e.Port] <- connection:
	case <-timeout.C:
		fail("this node does not call Accept on its listener")
	}
	if e.HTTPPath != "" {
		_ = client.SetDeadline(time.Now().Add(limit))
		// An error shows in the response.
		_, _ = io.WriteString(client, "CONNECT "+e.HTTPPath+" HTTP/1.0\n\n")
		response, err := http.ReadResponse(bufio.NewReader(client), &http.Request{Method: http.MethodConnect})
		if err != nil {
			fail("this node does not answer DialHTTP; serve the listener with http.Serve, or use rpc.Dial")
		} else if response.StatusCode != http.StatusOK {
			fail("this node answers DialHTTP with %q; call rpc.HandleHTTP for the path %s", response.Status, e.HTTPPath)
		}
	}
	var found acceptance
	select {
	case found = <-s.accepted:
	case <-timeout.C:
		fail("this node does not pass the connection to ServeConn; if it serves HTTP, use rpc.DialHTTP")
	}
	if e.IsJSON && found.codec == "*rpc.gobServerCodec" || !e.IsJSON && found.codec == "*jsonrpc.serverCodec" {
		fail("only one side of the connection uses jsonrpc")
	}
	return found.server
}
