package main

import (
	"sync"

	"github.com/hashicorp/raft"
)

func staleRead() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	a, b := cluster.start("a"), cluster.start("b")
	cluster.start("c")
	a.elect()
	must(a.write("old"))
	await("b has the write", func() bool { return b.fsm.hasApplied("old") })

	// One response from c to a is delayed. All other messages from and to a are lost.
	var first sync.Once
	delayed, verifying, release := make(chan struct{}), make(chan struct{}, 1), make(chan struct{})
	cluster.route(func(m message) (response any) {
		switch {
		case m.from == "a" && m.to == "c" && isHeartbeat(m.request):
			select {
			case verifying <- struct{}{}:
			default:
			}
		case m.from == "a" && m.to == "c":
			first.Do(func() {
				response = cluster.deliver(m)
				close(delayed)
				<-release
			})
		case m.from != "a" && m.to != "a":
			response = cluster.deliver(m)
		}
		return response
	})
	receive("c responds to a", delayed)
	b.elect() // TimeoutNow arrives, as in a leadership transfer.
	must(b.write("new"))

	verified := a.VerifyLeader()
	receive("a sends a heartbeat", verifying)
	close(release)
	if result(verified) == nil && !a.fsm.hasApplied("new") {
		return "VerifyLeader succeeded on a, on a response from before b was elected and committed a write"
	}
	return ""
}

func nonvoterConfirmsRead() string {
	cluster := newCluster("abcd")
	defer cluster.stop()
	cluster.members.Servers[3].Suffrage = raft.Nonvoter
	a, b := cluster.start("a"), cluster.start("b")
	cluster.start("c")
	cluster.start("d")
	a.elect()
	must(a.write("old"))
	await("b has the write", func() bool { return b.fsm.hasApplied("old") })

	side := map[string]int{"a": 1, "d": 1, "b": 2, "c": 2}
	cluster.route(func(m message) any {
		if side[m.from] == side[m.to] {
			return cluster.deliver(m)
		}
		return nil
	})
	b.elect() // TimeoutNow arrives, as in a leadership transfer.
	must(b.write("new"))

	if result(a.VerifyLeader()) == nil && !a.fsm.hasApplied("new") {
		return "VerifyLeader succeeded on a, which reaches only a non-voter, after b committed a write"
	}
	return ""
}
