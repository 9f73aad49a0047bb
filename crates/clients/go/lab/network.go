// labrpc's connection to the simulated network.

package main

import (
	"fmt"
	"reflect"
	"strings"

	"6.5840/labrpc"
	raft "6.5840/raft1"
	ww "whitewater"
)

// rpcTimeout is long, so that replies from earlier terms can arrive.
const rpcTimeout = 5 * raft.WhitewaterMaxElectionTimeout

// method is an RPC handler of the Raft.
type method struct {
	handler reflect.Value
	reply   reflect.Type
	layout
}

var methods = map[string]*method{}

func findMethod(name string) *method {
	if methods[name] == nil {
		found, ok := reflect.TypeFor[*raft.Raft]().MethodByName(strings.TrimPrefix(name, "Raft."))
		if !ok || found.Type.NumIn() != 3 || found.Type.In(2).Kind() != reflect.Pointer {
			panic(fmt.Sprintf("there is no method %s(args, *reply); check the name passed to Call", name))
		}
		args, reply := found.Type.In(1), found.Type.In(2).Elem()
		methods[name] = &method{found.Func, reply, inferLayout(found.Name, args, reply)}
	}
	return methods[name]
}

type rpc struct {
	*method
	args        reflect.Value
	description ww.Message
}

func (s *server) peers() []*labrpc.ClientEnd {
	peers := make([]*labrpc.ClientEnd, s.Start.Voters)
	for i := range peers {
		peers[i] = &labrpc.ClientEnd{Call: func(method string, args, reply any) bool {
			return s.call(i+1, findMethod(method), args, reply)
		}}
	}
	return peers
}

func (s *server) call(to int, method *method, args, reply any) bool {
	s.flush()
	request := &rpc{method: method, args: clone(args, method.handler.Type().In(1))}
	request.description = s.describeRequest(&method.layout, request.args)
	request.description.To = to
	if to != s.Start.Node {
		s.reportPosition(request.args)
	}
	var result any
	if to == s.Start.Node {
		result, _ = s.Serve(to, request)
	} else if result = s.Call(request.description, request, rpcTimeout); result == nil {
		return false
	}
	transfer(result, reply)
	return true
}

func (s *server) Serve(from int, value any) (any, ww.Message) {
	request := value.(*rpc)
	reply := reflect.New(request.reply)
	request.handler.Call([]reflect.Value{reflect.ValueOf(s.raft), request.args, reply})
	s.flush()
	return clone(reply.Interface(), reply.Type()).Interface(), s.describeReply(from, request, reply)
}
