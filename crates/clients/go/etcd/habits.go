package main

import (
	"math/rand/v2"
	"time"

	"whitewater"
)

// habits are the choices that the library's contract leaves to an application. Each is an option. A node draws those
// that the scenario does not set, and keeps them across restarts. With `plain`, it takes the first value of each.
type habits struct {
	// asyncWrites is AsyncStorageWrites.
	asyncWrites bool
	// syncsInBackground lets the library take steps during an fsync, so that they share the next Ready.
	syncsInBackground bool
	// sendsFirst lets a leader send while it writes (thesis §10.2.1), and appliesFirst lets any node apply meanwhile.
	sendsFirst, appliesFirst bool
	// advancesFirst calls Advance before commands are applied.
	advancesFirst bool
	// drainsApply applies the waiting entries before a snapshot is restored. Otherwise they are skipped.
	drainsApply bool
	// syncsCommit makes the commit index durable before a change is applied, so that a restart cannot undo the change.
	syncsCommit bool
	// slowApply is the longest wait of a snapshot or a configuration. Commands wait for less.
	slowApply time.Duration
	// trailingEntries stay in the library's storage after a snapshot.
	trailingEntries uint64
	// delaysSnapshots makes the storage answer, at times, that its snapshot is not ready.
	delaysSnapshots bool

	// The limits in raft.Config. inflightBytes and uncommittedBytes are 0 for none.
	bytesPerAppend, bytesPerApply, inflightBytes, uncommittedBytes uint64
	inflightMessages                                               int

	// autoLeave lets the library leave the joint configurations that this node proposes.
	autoLeave bool
	// legacyChanges proposes a change of one node as a ConfChange, as etcd's server does, and not as a ConfChangeV2.
	legacyChanges bool
	// validatesChanges is DisableConfChangeValidation: the application proposes no change too early.
	validatesChanges bool
	forwards         bool
	// reportsUnreachable, reportsSnapshots and forgetsLeader stand for a transport that tells the library what it believes.
	reportsUnreachable, reportsSnapshots, forgetsLeader bool
}

var habitOptions = []string{
	"plain", "async_writes", "background_sync", "send_first", "apply_first", "advance_first", "slow_apply",
	"trailing_entries", "entries_per_append", "entries_per_apply", "max_in_flight", "inflight_bytes", "uncommitted_bytes",
	"auto_leave", "forward", "report_unreachable", "report_snapshots", "forget_leader", "delay_snapshots",
	"drain_apply", "sync_commit", "legacy_changes", "own_validation",
}

const (
	// encodedEntryBytes is about the size of one of the adapter's entries, as the library counts it.
	encodedEntryBytes = 13
	// entriesPerAppend is small, so that a long log takes several messages.
	entriesPerAppend = 80
	// These are the limits of etcd's server.
	simulatedBytesPerAppend = 1 << 20
	maxInflightMessages     = 512
)

// drawHabits takes the simulated size of an entry, which is 0 in a scenario without capacity.
func drawHabits(start *whitewater.Start, entrySize uint64, checksQuorum bool, guards guards) habits {
	random := rand.New(rand.NewPCG(start.Luck, 0))
	// Capacity is judged for an application that is configured for it.
	isPlain := start.Option("plain", 0) != 0 || entrySize > 0
	draw := func(option string, values ...uint64) uint64 {
		// An option that is set uses up its draw too, so that it changes no other habit.
		value := values[random.IntN(len(values))]
		if isPlain {
			value = values[0]
		}
		return start.Option(option, value)
	}
	// The suite draws entries_per_append and max_in_flight itself, where the load leaves room for that.
	h := habits{
		asyncWrites:        draw("async_writes", 0, 0, 1) != 0,
		syncsInBackground:  draw("background_sync", 0, 1) != 0,
		sendsFirst:         draw("send_first", 1, 1, 0) != 0,
		appliesFirst:       draw("apply_first", 0, 1) != 0,
		advancesFirst:      draw("advance_first", 0, 1) != 0,
		slowApply:          time.Duration(draw("slow_apply", 0, 0, 40, 400)) * time.Millisecond,
		trailingEntries:    draw("trailing_entries", 0, 0, 2, 20),
		bytesPerAppend:     start.Option("entries_per_append", entriesPerAppend) * encodedEntryBytes,
		bytesPerApply:      draw("entries_per_apply", 0, entriesPerAppend, 4) * encodedEntryBytes,
		inflightMessages:   int(start.Option("max_in_flight", 0)),
		inflightBytes:      draw("inflight_bytes", 0, 0, 16, 200),
		uncommittedBytes:   draw("uncommitted_bytes", 0, 0, 200),
		autoLeave:          draw("auto_leave", 0, 1) != 0,
		forwards:           draw("forward", 0, 1) != 0,
		reportsUnreachable: draw("report_unreachable", 0, 1) != 0,
		reportsSnapshots:   draw("report_snapshots", 0, 1) != 0,
		forgetsLeader:      draw("forget_leader", 0, 1) != 0,
		delaysSnapshots:    draw("delay_snapshots", 0, 0, 1) != 0,
		drainsApply:        draw("drain_apply", 1, 0) != 0,
		syncsCommit:        draw("sync_commit", 1, 0) != 0,
		legacyChanges:      draw("legacy_changes", 0, 1) != 0,
		validatesChanges:   draw("own_validation", 0, 0, 1) != 0,
	}
	// With CheckQuorum, ForgetLeader exists to break `stays_with_leader`, which would then need a waiver.
	if checksQuorum {
		h.forgetsLeader = start.Option("forget_leader", 0) != 0
	}
	if entrySize > 0 && start.Option("entries_per_append", 0) == 0 {
		h.bytesPerAppend = simulatedBytesPerAppend / entrySize * encodedEntryBytes
	}
	if window := guards.window(h.bytesPerAppend); h.inflightMessages == 0 || guards.isOn && h.inflightMessages > window {
		h.inflightMessages = window
	}
	// The library refuses a window that is smaller than one message.
	if h.inflightBytes > 0 {
		h.inflightBytes = max(h.inflightBytes, h.bytesPerAppend)
	}
	// A limit of 0 would keep the library from applying anything.
	if h.bytesPerApply == 0 {
		h.bytesPerApply = max(h.bytesPerAppend, entriesPerAppend*encodedEntryBytes)
	}
	return h
}
