package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"strings"

	"6.5840/labrpc"
	raft "6.5840/raft1"
	ww "whitewater"
)

// describeRequest tells the checks what a request means. It expects the names of figures 2 and 13.
func describeRequest(method string, args any) ww.Message {
	message := ww.Message{Term: number(args, "Term")}
	switch method {
	case "RequestVote":
		message.Kind = ww.RequestVote
	case "AppendEntries":
		message.Kind, message.PrevLogIndex = ww.AppendEntries, number(args, "PrevLogIndex")
		message.Entries, message.CommitIndex = field(args, "Entries").Len(), number(args, "LeaderCommit")
	case "InstallSnapshot":
		message.Kind, message.PrevLogIndex = ww.InstallSnapshot, number(args, "LastIncludedIndex")
	default:
		panic(fmt.Sprintf("unknown RPC %s; add it to describeRequest in network.go", method))
	}
	return message
}

// describeReply does the same for a reply that a node sends in the given term.
func describeReply(request ww.Message, reply any, term uint64) ww.Message {
	message := ww.Message{Term: term}
	switch request.Kind {
	case ww.RequestVote:
		message.Kind, message.Granted = ww.RequestVoteReply, field(reply, "VoteGranted").Bool()
	case ww.AppendEntries:
		message.Kind, message.Granted = ww.AppendEntriesReply, field(reply, "Success").Bool()
		message.Acknowledged = request.PrevLogIndex + uint64(request.Entries)
	case ww.InstallSnapshot:
		// In figure 13, any reply in the leader's term acknowledges the snapshot.
		message.Kind, message.Granted = ww.AppendEntriesReply, term == request.Term
		message.Acknowledged = request.PrevLogIndex
	default:
		message.Kind = request.Kind + "Response"
	}
	return message
}

func field(message any, name string) reflect.Value {
	value := reflect.Indirect(reflect.ValueOf(message)).FieldByName(name)
	if !value.IsValid() {
		panic(fmt.Sprintf("%T has no field %s; put your name for it in network.go", message, name))
	}
	return value
}

func number(message any, name string) uint64 {
	return field(message, name).Convert(reflect.TypeFor[uint64]()).Uint()
}

// rpcTimeout is long, so that replies from earlier terms can arrive.
const rpcTimeout = 5 * raft.WhitewaterMaxElectionTimeout

type rpc struct {
	method      string
	args        reflect.Value
	description ww.Message
}

func (s *server) peers() []*labrpc.ClientEnd {
	peers := make([]*labrpc.ClientEnd, s.Start.Voters)
	for i := range peers {
		peers[i] = &labrpc.ClientEnd{Call: func(method string, args, reply any) bool {
			return s.call(i+1, strings.TrimPrefix(method, "Raft."), args, reply)
		}}
	}
	return peers
}

func (s *server) call(to int, method string, args, reply any) bool {
	request := rpc{method, clone(args), describeRequest(method, args)}
	request.description.To = to
	var result any
	if to == s.Start.Node {
		result, _ = s.Serve(to, request)
	} else if result = s.Call(request.description, request, rpcTimeout); result == nil {
		return false
	}
	transfer(result, reply)
	return true
}

func (s *server) Serve(_ int, value any) (any, ww.Message) {
	request := value.(rpc)
	handler := reflect.ValueOf(s.raft).MethodByName(request.method)
	if !handler.IsValid() || handler.Type().NumIn() != 2 {
		panic(fmt.Sprintf("Raft has no method %s(args, reply); check the name passed to Call", request.method))
	}
	reply := reflect.New(handler.Type().In(1).Elem())
	handler.Call([]reflect.Value{request.args, reply})
	result := clone(reply.Interface()).Interface()
	return result, describeReply(request.description, result, uint64(s.raft.Inspect().Term))
}

// One gob stream serves all RPCs, because a new one would compile each type again.
var (
	wire             bytes.Buffer
	encoder, decoder = gob.NewEncoder(&wire), gob.NewDecoder(&wire)
)

// transfer copies a value through gob, which drops private fields and does not overwrite with zero values.
func transfer(from, to any) {
	err := encoder.Encode(from)
	if err == nil {
		err = decoder.Decode(to)
	}
	if err != nil {
		wire.Reset()
		encoder, decoder = gob.NewEncoder(&wire), gob.NewDecoder(&wire)
		panic(fmt.Sprintf("cannot send %T: %v", from, err))
	}
}

func clone(value any) reflect.Value {
	pointer := reflect.New(reflect.TypeOf(value))
	transfer(value, pointer.Interface())
	return pointer.Elem()
}
