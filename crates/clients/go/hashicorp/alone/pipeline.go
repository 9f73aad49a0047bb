package main

import (
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// pipelineDeadlock uses the library's NetworkTransport with its defaults, on two loopback ports. The deadlock depends
// on a random select, so the follower rejects many requests, as it does when StoreLogs fails.
func pipelineDeadlock() string {
	listen := func() *raft.NetworkTransport {
		transport, err := raft.NewTCPTransport("127.0.0.1:0", nil, 2, patience, io.Discard)
		must(err)
		return transport
	}
	leader, follower := listen(), listen()
	defer leader.Close()
	defer follower.Close()

	config, store, snapshots := newCluster("").config, raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	config.LocalID = "a"
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = shortTimeout, shortTimeout, shortTimeout
	must(raft.BootstrapCluster(&config, store, store, snapshots, leader, raft.Configuration{Servers: []raft.Server{
		{ID: "a", Address: leader.LocalAddr()},
		{ID: "b", Address: follower.LocalAddr(), Suffrage: raft.Nonvoter},
	}}))
	a, err := raft.NewRaft(&config, &fsm{}, store, store, snapshots, leader)
	must(err)
	defer a.Shutdown()
	await("a becomes leader", func() bool { return a.State() == raft.Leader })

	for requests, last := 0, time.Now(); time.Since(last) < 2*time.Second; {
		rpc := receive("a sends heartbeats", follower.Consumer())
		response := agree(rpc.Command).(*raft.AppendEntriesResponse)
		if !isHeartbeat(rpc.Command) {
			if requests++; requests == 200 {
				return ""
			}
			for range 3 {
				must(result(a.Apply([]byte("x"), 0)))
				time.Sleep(time.Millisecond)
			}
			response.Success, response.NoRetryBackoff, response.LastLog = requests%4 != 0, true, a.LastIndex()
			last = time.Now()
		}
		rpc.Respond(response, nil)
	}
	return "after a rejection, a sent b only heartbeats for 20 election timeouts"
}
