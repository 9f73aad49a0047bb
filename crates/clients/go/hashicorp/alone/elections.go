package main

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// shortTimeout is for the findings that need one of the library's timeouts to expire.
const shortTimeout = 100 * time.Millisecond

func tornVote() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	c := cluster.start("c")
	require(c.requestVote("a", 2, bootstrapped), "c votes for a in term 2")
	require(c.appendEntries("b", 3, bootstrapped, 2, "x"), "c stores and commits x in term 3")

	c.store.failsAt.Store("LastVoteCand")
	c.requestVote("b", 4, position{2, 3})
	c = cluster.restart(c)

	if c.requestVote("a", 4, bootstrapped) {
		return "c voted for a, whose log lacks a committed entry"
	}
	return ""
}

func termGoesBack() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	c := cluster.start("c")
	finishNew := c.store.delayTermWrite(func() { c.appendEntries("b", 3, bootstrapped, 0, "x") })
	finishOld := c.store.delayTermWrite(func() { c.heartbeat("a", 2) })
	finishNew()
	require(c.term() == "3", "c is in term 3")
	finishOld()
	if stored, _ := c.store.GetUint64([]byte("CurrentTerm")); stored == 2 && c.term() == "2" {
		return "c acknowledged an entry in term 3, and then persisted term 2"
	}
	return ""
}

func twoLeaders() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	asked, vote := make(chan struct{}), make(chan struct{})
	cluster.route(func(m message) any {
		if _, ok := m.request.(*raft.RequestVoteRequest); !ok || m.to != "c" {
			return nil
		}
		close(asked)
		<-vote
		return agree(m.request)
	})
	a := cluster.start("a")
	a.campaign()
	receive("a requests votes for term 2", asked)
	time.Sleep(shortTimeout) // a counts its own vote, and waits for another.

	finish := a.store.delayTermWrite(func() { a.heartbeat("b", 3) })
	close(vote)
	await("a wins term 2", a.leads)
	finish()
	if a.leads() && a.term() == "3" {
		return "a is leader in term 3, which b won"
	}
	return ""
}

func transferNeverEnds() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	cluster.setTimeouts(shortTimeout)
	reconnect := make(chan struct{})
	cluster.route(func(m message) any {
		if r, ok := m.request.(*raft.AppendEntriesRequest); ok && m.to == "c" && r.Term == 2 {
			<-reconnect
			return &raft.AppendEntriesResponse{Term: 3}
		}
		return agree(m.request)
	})
	a := cluster.start("a")
	a.elect()
	must(a.write("x"))
	for range 2 {
		await("a transfer to c times out", func() bool {
			err := result(a.LeadershipTransferToServer("c", "c"))
			return err != nil && err.Error() == "leadership transfer timeout"
		})
	}
	close(reconnect)
	await("a leads a later term", func() bool { return a.term() != "2" && a.leads() })

	var err error
	if eventually(10*shortTimeout, func() bool { err = a.write("y"); return err == nil }) {
		return ""
	}
	require(errors.Is(err, raft.ErrLeadershipTransferInProgress), "a is still leader")
	return "a leads a later term, and rejects every write: " + err.Error()
}

func removesItself() string {
	cluster := newCluster("ab")
	defer cluster.stop()
	cluster.setTimeouts(shortTimeout)
	a, b := cluster.start("a"), cluster.start("b")
	await("there is a leader", func() bool { return a.leads() || b.leads() })
	if b.leads() {
		a, b = b, a
	}
	must(a.write("x"))

	cluster.route(func(message) any { return nil })
	err := result(a.RemoveServer(raft.ServerID(a.transport.name), 0, 0))
	term, _ := a.store.GetUint64([]byte("LastVoteTerm"))
	cluster.route(func(m message) any {
		if r, ok := m.request.(*raft.AppendEntriesRequest); ok && r.Term <= term {
			return nil // The partition outlasts the old leader's last retry.
		}
		return cluster.deliver(m)
	})
	require(errors.Is(err, raft.ErrLeadershipLost), "the leader steps down before its removal is committed")

	if eventually(30*shortTimeout, func() bool { return a.leads() || b.leads() }) {
		return ""
	}
	return "no leader after 30 election timeouts, although both nodes are up and connected"
}

func unknownCandidate() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	// Entries 3 and 4, which c has missed, add d and remove b.
	if cluster.start("c").requestVote("d", 3, position{4, 2}) {
		return ""
	}
	return "c refused to vote for d, although it has no leader and d's log is newer"
}

func nonvoterCampaigns() string {
	cluster := newCluster("abcd")
	defer cluster.stop()
	cluster.members.Servers[3].Suffrage = raft.Nonvoter
	a, d := cluster.start("a"), cluster.start("d")
	cluster.start("b")
	a.elect()
	must(a.write("x"))
	a.LeadershipTransferToServer("d", "d")
	if eventually(patience, func() bool { return d.term() == "3" && !a.leads() }) {
		return "the non-voter d started an election, and a stepped down"
	}
	return ""
}
