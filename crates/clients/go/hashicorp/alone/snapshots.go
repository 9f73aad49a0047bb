package main

import (
	"slices"

	"github.com/hashicorp/raft"
)

func snapshotKeepsLog() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	a := cluster.start("a")
	// These entries stand for those that a appended as an isolated leader.
	require(a.appendEntries("c", 2, bootstrapped, 0, repeat("uncommitted", 8)...), "a stores entries 2 to 9")
	snapshot := position{5, 3}
	for range 3 {
		require(a.installSnapshot("b", 3, snapshot), "a installs the snapshot")
		if a.appendEntries("b", 3, snapshot, 5, "x") {
			return ""
		}
	}
	return "a installed the snapshot three times, and rejected the next entry each time"
}

func staleTrailingLogs() string {
	cluster := newCluster("abcde")
	defer cluster.stop()
	a, e := cluster.start("a"), cluster.start("e")
	// These entries stand for those that a appended as an isolated leader. They fill one AppendEntries.
	uncommitted := repeat("uncommitted", cluster.config.MaxAppendEntries)
	require(a.appendEntries("c", 2, bootstrapped, 0, uncommitted...), "a stores the entries")
	const last = 20000
	require(a.installSnapshot("b", 3, position{last, 3}), "a installs the snapshot")

	reconnect := make(chan struct{})
	cluster.route(func(m message) any {
		if m.to != "e" {
			return agree(m.request)
		} else if _, ok := m.request.(*raft.RequestVoteRequest); !ok {
			<-reconnect
		}
		return cluster.deliver(m)
	})
	a.elect()
	must(a.write("x"))
	close(reconnect)
	await("e catches up", func() bool { return e.fsm.hasApplied("x") })
	if e.fsm.hasApplied("uncommitted") {
		return "e applied entries that were never committed"
	}
	return ""
}

func snapshotBoundary() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	cluster.config.TrailingLogs = 0
	c := cluster.start("c")
	snapshot := position{2, 2}
	require(c.appendEntries("a", 2, bootstrapped, 2, "x"), "c commits entry 2")
	await("c applies entry 2", func() bool { return c.fsm.hasApplied("x") })
	must(result(c.Snapshot()))
	require(c.appendEntries("a", 2, snapshot, 2, "y"), "c stores entry 3")
	// The response is lost, so a sends entry 3 again.
	for range 3 {
		if c.appendEntries("a", 2, snapshot, 2, "y") {
			return ""
		}
		require(c.installSnapshot("a", 2, snapshot), "c installs the snapshot")
	}
	return "c rejected the entry after its snapshot three times, although its log matches the leader's"
}

func oldSnapshot() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	cluster.config.TrailingLogs = 1
	c := cluster.start("c")
	snapshot := position{5, 2}
	require(c.installSnapshot("a", 2, snapshot), "c installs the retry of a snapshot that timed out")
	require(c.appendEntries("a", 2, snapshot, 8, "x", "y", "z"), "c commits entries 6 to 8")
	await("c applies them", func() bool { return c.fsm.hasApplied("z") })
	must(result(c.Snapshot()))
	c.installSnapshot("a", 2, snapshot)
	// The next commit would end this program with a panic, so it only checks the cause.
	if next := c.AppliedIndex() + 1; next <= 8 && c.store.GetLog(next, &raft.Log{}) != nil {
		return "c went back from index 8 to 5, and no longer has entry 6, which it must apply next"
	}
	return ""
}

func oldSnapshotClearsLog() string {
	cluster := newCluster("abc")
	defer cluster.stop()
	c := cluster.start("c")
	c.store.isMonotonic.Store(true)
	snapshot := position{5, 2}
	require(c.installSnapshot("a", 2, snapshot), "c installs the retry of a snapshot that timed out")
	require(c.appendEntries("a", 2, snapshot, 6, "x"), "c commits entry 6")
	c.installSnapshot("a", 2, snapshot)
	if cluster.restart(c).requestVote("b", 3, snapshot) {
		return "c deleted a committed entry, and voted for b, which lacks it"
	}
	return ""
}

func repeat(command string, count int) []string { return slices.Repeat([]string{command}, count) }
