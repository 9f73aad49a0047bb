// Shows, with the library's public API alone, whether two releases of hashicorp/raft can elect a leader together.
// Build it with each release, and run:
//
//	./ahead ./behind
//
// Nodes a and c, of the first program, commit an entry. Then c stops, and the second program starts node b. Only a can
// win the next election. The exit status is 1 if it does not.
package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/hashicorp/raft"
)

const (
	timeout  = 100 * time.Millisecond
	patience = 100 * timeout
)

func main() {
	switch len(os.Args) {
	case 2:
		if !elects(os.Args[1]) {
			fmt.Println("BUG: two of three nodes are connected, but have no leader after", patience)
			os.Exit(1)
		}
		fmt.Println("ok")
	case 4:
		start("b", listen(os.Args[2]), os.Args[1:])
		_, _ = io.Copy(io.Discard, os.Stdin)
	default:
		fmt.Fprintln(os.Stderr, "usage: mixed OTHER-BUILD")
		os.Exit(2)
	}
}

func elects(otherBuild string) bool {
	transports := [...]*raft.NetworkTransport{listen("127.0.0.1:0"), listen("127.0.0.1:0"), listen("127.0.0.1:0")}
	var addresses []string
	for _, transport := range transports {
		addresses = append(addresses, string(transport.LocalAddr()))
	}
	must(transports[1].Close())
	a, c := start("a", transports[0], addresses), start("c", transports[2], addresses)
	require(eventually(func() bool { return a.Barrier(0).Error() == nil || c.Barrier(0).Error() == nil }), "a and c commit")
	must(c.Shutdown().Error())
	require(eventually(func() bool { return a.State() == raft.Candidate }), "a starts an election")

	b := exec.Command(otherBuild, addresses...)
	b.Stderr = os.Stderr
	input, err := b.StdinPipe()
	must(err)
	must(b.Start())
	isElected := eventually(func() bool { return a.Leader() != "" })
	must(input.Close())
	must(b.Wait())
	return isElected
}

func listen(address string) *raft.NetworkTransport {
	transport, err := raft.NewTCPTransport(address, nil, 2, 10*timeout, os.Stderr)
	must(err)
	return transport
}

func start(id raft.ServerID, transport raft.Transport, addresses []string) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = id, "ERROR"
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	var members raft.Configuration
	for i, id := range [...]raft.ServerID{"a", "b", "c"} {
		members.Servers = append(members.Servers, raft.Server{ID: id, Address: raft.ServerAddress(addresses[i])})
	}
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	must(raft.BootstrapCluster(config, store, store, snapshots, transport, members))
	node, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, snapshots, transport)
	must(err)
	return node
}

func eventually(condition func() bool) bool {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(timeout / 10) {
		if condition() {
			return true
		}
	}
	return false
}

func require(condition bool, what string) {
	if !condition {
		panic("expected that " + what)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
