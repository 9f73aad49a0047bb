// Connects the course's ClientEnd and Persister to the simulator. Only lines that simbuild inserts call the exported
// functions.

package lab

import (
	"fmt"
	"reflect"

	"whitewater/internal/kit"
)

// rpcTimeout counts election timeouts. It is long, so that replies from earlier terms can arrive.
const rpcTimeout = 5

type link struct {
	from *kit.Server
	to   int
}

// These map each *ClientEnd and *Persister of the run to its node.
var (
	links  map[any]link
	owners map[any]*kit.Server
)

func disconnectAll() { links, owners = map[any]link{}, map[any]*kit.Server{} }

func connectPeers[End any](s *kit.Server) []*End {
	peers := make([]*End, s.Start.Voters)
	for i := range peers {
		peers[i] = new(End)
		links[peers[i]] = link{s, i + 1}
	}
	return peers
}

func connectPersister(s *kit.Server, persister any) {
	if contents, snapshot := s.Saved(); contents != nil {
		switch p := persister.(type) {
		case interface{ Save(state, snapshot []byte) }:
			p.Save(clone(contents.([]byte)), clone(snapshot))
		case interface{ SaveStateAndSnapshot(state, snapshot []byte) }:
			p.SaveStateAndSnapshot(clone(contents.([]byte)), clone(snapshot))
		default:
			panic(fmt.Sprintf("%T has neither Save nor SaveStateAndSnapshot; restore the course's persister.go", p))
		}
	}
	owners[persister] = s
}

// clone is needed because the Persister of 2020 makes no copies.
func clone(data []byte) []byte { return append([]byte(nil), data...) }

// Call replaces ClientEnd.Call.
func Call(end any, method string, args, reply any) bool {
	link, ok := links[end]
	if !ok {
		panic("Call on a copy of a ClientEnd; use the pointers that Make received")
	}
	return link.from.Send(link.to, kit.Route{}, method, args, reply).Wait(nil, rpcTimeout*link.from.MaxElectionTimeout()) == nil
}

// findReceiver returns the Raft, which the tester registers under the name of its type.
func findReceiver(peer *kit.Server, _ kit.Route, service, method string) (any, error) {
	if service != "Raft" {
		panic(fmt.Sprintf("there is no method %s.%s(args, *reply); pass Call a name that starts with Raft", service, method))
	}
	return peer.Raft(), nil
}

var keepsArgumentTypes bool

// KeepArgumentTypes is called by a labrpc that decodes into the caller's type. That of 2026 decodes into the handler's.
func KeepArgumentTypes() { keepsArgumentTypes = true }

// checkHandler refuses what labrpc does.
func checkHandler(name string, method, args reflect.Type) {
	if method.NumOut() > 0 {
		panic(fmt.Sprintf("labrpc does not serve %s, because it returns a value; put that in the reply", name))
	}
	if keepsArgumentTypes && !args.AssignableTo(method.In(1)) {
		panic(fmt.Sprintf("%s takes a %v, but Call got a %v; labrpc does not convert it", name, method.In(1), args))
	}
}

// Saved follows each method of Persister that saves.
func Saved(persister interface {
	ReadRaftState() []byte
	ReadSnapshot() []byte
}) {
	if s := owners[persister]; s != nil {
		s.Save(clone(persister.ReadRaftState()), clone(persister.ReadSnapshot()))
	}
}
