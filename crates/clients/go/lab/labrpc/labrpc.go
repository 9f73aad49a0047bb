// Package labrpc replaces the course's network with Whitewater's.
package labrpc

// ClientEnd is the connection to one peer.
type ClientEnd struct {
	// Call sends an RPC such as "Raft.RequestVote", and reports whether the reply arrived.
	Call func(method string, args, reply any) bool
}
