// Package differential has small programs with net/rpc, which its tests run over loopback and in the kit.
package differential

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/rpc"
	"net/rpc/jsonrpc"
)

// Value has a field of each kind that the encodings treat differently.
type Value struct {
	Number  int
	Any     any
	Empty   []int
	Own     Lossy
	private int
}

// Lossy has an encoding for gob that omits B.
type Lossy struct{ A, B byte }

func (l Lossy) MarshalBinary() ([]byte, error) { return []byte{l.A}, nil }

func (l *Lossy) UnmarshalBinary(data []byte) error {
	l.A = data[0]
	return nil
}

type unregistered struct{ A int }

// Service has good and bad methods.
type Service struct{}

func (Service) Describe(args *Value, reply *string) error {
	*reply = fmt.Sprintf("%d %T %t %v %d", args.Number, args.Any, args.Empty == nil, args.Own, args.private)
	return nil
}

func (Service) Zero(_ int, _ *Value) error { return nil }

func (Service) Fail(_ int, reply *string) error {
	*reply = "unsent"
	return errors.New("no")
}

func (Service) NoError(_ int, _ *string) {}

func (Service) Hidden(_ unregistered, _ *string) error { return nil }

type program struct {
	// serve sets up the peer, without blocking.
	serve func(net.Listener)
	dial  func(network, address string) (*rpc.Client, error)
	call  func(*rpc.Client) (any, error)
}

func newServer() *rpc.Server {
	server := rpc.NewServer()
	must(server.Register(Service{}))
	return server
}

func servePlain(l net.Listener) { go newServer().Accept(l) }

func serveHTTP(l net.Listener) { go http.Serve(l, newServer()) }

func serveJSON(l net.Listener) {
	server := newServer()
	go func() {
		for connection, err := l.Accept(); err == nil; connection, err = l.Accept() {
			go server.ServeCodec(jsonrpc.NewServerCodec(connection))
		}
	}()
}

func serveDefaults(l net.Listener) {
	must(rpc.Register(Service{}))
	rpc.HandleHTTP()
	go http.Serve(l, nil)
}

func serveAnotherPath(l net.Listener) {
	mux := http.NewServeMux()
	mux.Handle("/raft", newServer())
	go http.Serve(l, mux)
}

func serveAnotherServer(l net.Listener) {
	newServer()
	served := rpc.NewServer()
	must(served.RegisterName("Other", Service{}))
	go served.Accept(l)
}

func calling(method string, args any) func(*rpc.Client) (any, error) {
	return func(client *rpc.Client) (any, error) {
		var reply string
		err := client.Call(method, args, &reply)
		return reply, err
	}
}

var describe = calling("Service.Describe", Value{1, 2, []int{}, Lossy{3, 4}, 5})

func reuseReply(client *rpc.Client) (any, error) {
	reply := Value{Number: 7}
	err := client.Call("Service.Zero", 0, &reply)
	return reply.Number, err
}

func callAfterClose(client *rpc.Client) (any, error) {
	must(client.Close())
	return describe(client)
}

var programs = map[string]program{
	"gob":            {servePlain, rpc.Dial, describe},
	"json":           {serveJSON, jsonrpc.Dial, describe},
	"http":           {serveHTTP, rpc.DialHTTP, describe},
	"defaults":       {serveDefaults, rpc.DialHTTP, describe},
	"gob reply":      {servePlain, rpc.Dial, reuseReply},
	"json reply":     {serveJSON, jsonrpc.Dial, reuseReply},
	"handler error":  {servePlain, rpc.Dial, calling("Service.Fail", 0)},
	"closed":         {servePlain, rpc.Dial, callAfterClose},
	"no error":       {servePlain, rpc.Dial, calling("Service.NoError", 0)},
	"private type":   {servePlain, rpc.Dial, calling("Service.Hidden", unregistered{})},
	"unregistered":   {servePlain, rpc.Dial, calling("Service.Describe", Value{Any: unregistered{}})},
	"another server": {serveAnotherServer, rpc.Dial, describe},
	"another path":   {serveAnotherPath, rpc.DialHTTP, describe},
	"plain to HTTP":  {serveHTTP, rpc.Dial, describe},
	"HTTP to plain":  {servePlain, rpc.DialHTTP, describe},
	"gob to JSON":    {serveJSON, rpc.Dial, describe},
	"no Accept":      {func(net.Listener) { newServer() }, rpc.Dial, describe},
}

const outcomePrefix = "outcome: "

// run returns the outcome, and whether the call has succeeded.
func (p program) run(address string) (string, bool) {
	client, err := p.dial("tcp", address)
	var result any
	if err == nil {
		result, err = p.call(client)
	}
	return fmt.Sprintf("%s[%v, %v]", outcomePrefix, result, err), err == nil
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
