package main

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// maxRepeats stands for an endless series.
const maxRepeats = 5

func snapshotLoop() string {
	require(catchesUpAfterSnapshot(10), "b catches up if the trailing logs cover a transfer")
	if catchesUpAfterSnapshot(2) {
		return ""
	}
	return "a compacted its log during each of five snapshots, and sent b another"
}

// catchesUpAfterSnapshot has the leader write five entries, and take a snapshot, during every transfer.
func catchesUpAfterSnapshot(trailingLogs uint64) bool {
	cluster := newCluster("a")
	defer cluster.stop()
	cluster.config.TrailingLogs = trailingLogs
	a, b := cluster.start("a"), cluster.start("b")
	a.elect()
	// This also runs on the library's goroutines, where it must not panic. After an error, a later step times out.
	advance := func(count int) {
		for range count {
			a.write("x")
		}
		result(a.Snapshot())
	}
	advance(20)
	var transfers atomic.Int32
	cluster.route(func(m message) any {
		if _, ok := m.request.(*raft.InstallSnapshotRequest); ok {
			transfers.Add(1)
			advance(5)
		}
		return cluster.deliver(m)
	})
	must(result(a.AddNonvoter("b", "b", 0, 0)))
	await("b gets entries or snapshots", func() bool { return b.fsm.hasApplied("x") || transfers.Load() > maxRepeats })
	return b.fsm.hasApplied("x")
}

func batchTimeout() string {
	require(receivesBatch(4), "b receives small batches")
	if receivesBatch(raft.DefaultConfig().MaxAppendEntries) {
		return ""
	}
	return "five batches for b timed out, and a did not make them smaller"
}

// receivesBatch sends entries of 24 KB through a NetworkTransport with a timeout of 200 ms, at 4 MB/s.
func receivesBatch(maxAppendEntries int) bool {
	cluster := newCluster("a")
	defer cluster.stop()
	cluster.config.MaxAppendEntries = maxAppendEntries
	a, b := cluster.start("a"), cluster.start("b")
	a.elect()
	command := strings.Repeat("x", 24_000)
	for range 100 {
		must(a.write(command))
	}
	network := raft.NewNetworkTransport(make(slowLink), 1, 200*time.Millisecond, io.Discard)
	defer network.Close()
	go func() {
		for rpc := range network.Consumer() {
			rpc.Respond(b.handle(rpc.Command), nil)
		}
	}()
	var timeouts atomic.Int32
	cluster.route(func(m message) any {
		var response raft.AppendEntriesResponse
		if network.AppendEntries("b", "b", m.request.(*raft.AppendEntriesRequest), &response) != nil {
			timeouts.Add(1)
			return nil
		}
		return &response
	})
	must(result(a.AddNonvoter("b", "b", 0, 0)))
	await("batches arrive or time out", func() bool { return b.fsm.hasApplied(command) || timeouts.Load() >= maxRepeats })
	return b.fsm.hasApplied(command)
}

// slowLink connects a NetworkTransport to itself, in memory.
type slowLink chan net.Conn

func (l slowLink) Accept() (net.Conn, error) { return <-l, nil }
func (l slowLink) Close() error              { return nil }
func (l slowLink) Addr() net.Addr            { return &net.UnixAddr{Name: "b"} }

func (l slowLink) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	client, server := net.Pipe()
	l <- slowReader{server}
	return client, nil
}

type slowReader struct{ net.Conn }

func (r slowReader) Read(buffer []byte) (int, error) {
	count, err := r.Conn.Read(buffer)
	time.Sleep(time.Duration(count) * time.Second / 4_000_000)
	return count, err
}
