package main

import (
	"math/rand/v2"
	"time"

	"whitewater/goroutines"
)

// habits are the choices that the library leaves to an application. Each is an option. A node draws those that the
// scenario does not set, and keeps them across restarts. With `plain`, it takes the first value of each.
type habits struct {
	// monotonicStore makes the library clear the log after it installs a snapshot, as it does for raft-wal.
	monotonicStore bool
	// heartbeatFastPath handles heartbeats beside the main goroutine, as NetworkTransport does.
	heartbeatFastPath bool
	// cachedEntries is the capacity of a LogCache, or 0 for none.
	cachedEntries int
	fsmKind       fsmKind
	// batchesRequests is BatchApplyCh, and restoresItself is NoSnapshotRestoreOnStart.
	batchesRequests, restoresItself bool
	// enqueueTimeout limits how long a request waits for the main goroutine, unless it is 0.
	enqueueTimeout time.Duration
	barrier        leadershipSource
	// reloads changes TrailingLogs while the node runs.
	reloads bool
}

var habitOptions = []string{
	"plain", "monotonic_store", "heartbeat_fast_path", "log_cache", "fsm_kind", "batch_requests", "own_restore",
	"enqueue_timeout", "barrier", "reload",
}

func drawHabits(p *goroutines.Process, heartbeatTimeout time.Duration) habits {
	random := rand.New(rand.NewPCG(p.Start.Luck, 0))
	draw := func(option string, values ...uint64) uint64 {
		// An option that is set uses up its draw too, so that it changes no other habit.
		value := values[random.IntN(len(values))]
		if p.Option("plain", 0) != 0 {
			value = values[0]
		}
		return p.Option(option, value)
	}
	return habits{
		monotonicStore:    draw("monotonic_store", 0, 0, 1) != 0,
		heartbeatFastPath: draw("heartbeat_fast_path", 1, 1, 0) != 0,
		cachedEntries:     int(draw("log_cache", 0, 4, 64)),
		fsmKind:           fsmKind(draw("fsm_kind", 0, 1, 2)),
		batchesRequests:   draw("batch_requests", 0, 1) != 0,
		restoresItself:    draw("own_restore", 0, 0, 1) != 0,
		enqueueTimeout:    time.Duration(draw("enqueue_timeout", 0, 1)) * heartbeatTimeout,
		barrier:           leadershipSource(draw("barrier", 0, 1, 2, 3)),
		reloads:           draw("reload", 0, 1) != 0,
	}
}
