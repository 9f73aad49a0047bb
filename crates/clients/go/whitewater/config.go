package whitewater

import "time"

// Config holds the optional settings of RunWith. Use field names in its literals: it may gain fields.
type Config struct {
	// Waivers are the protocol invariants that the algorithm breaks by design.
	Waivers []Waiver
	// NewRun is called before each run, to reset state that lives outside the nodes.
	NewRun func()
	// NewRunInSlot is NewRun for interleaved runs, which keep such state per slot. See Effects.Slot.
	NewRunInSlot func(slot int)
	// ElectionTimer is set if the nodes time their own elections.
	ElectionTimer ElectionTimer
	// IndexOffset is the index before the first real entry. All indexes sent and received include it.
	IndexOffset uint64
	// SkipsNoOps is true if Apply is called only for client commands. Whitewater applies the other entries.
	SkipsNoOps bool
	// InterleaveRuns lets one process host several runs at a time, which makes campaigns faster. Set it only if
	// nodes use no global state.
	InterleaveRuns bool
	// SlowSteps keeps the smaller default budget of `whitewater test`, which InterleaveRuns would raise.
	SlowSteps bool
	// Quorums are the quorum sizes that are not majorities.
	Quorums []Quorum
	// Snapshots is true if the nodes implement Snapshotter.
	Snapshots bool
	// DetectsEmptyDisk is true if a voter with an empty disk stays out of Raft and calls Effects.Halt.
	DetectsEmptyDisk bool
	// DetectsOutdatedDisk is true if a node with an outdated disk calls Effects.Halt on the first message from a
	// peer that saw its later state.
	DetectsOutdatedDisk bool
	// ReusesIDs is true if an empty node may take the ID of a removed one as soon as the removal is committed.
	ReusesIDs bool
	// MessageReferences enables Effects.Share, and makes SendRPC send a handle, which is faster. `explore` then does
	// not compare messages by content. Neither applies to a run with Start.Portable.
	MessageReferences bool
	// ChangeSteps is true if the nodes change one member at a time, as Effects.ChangeStep tells them. Whitewater
	// repeats a request until the configuration is reached.
	ChangeSteps bool
	// UnsupportedChanges are the membership changes that Whitewater must not request.
	UnsupportedChanges []Change
	// TimeScale, from 1 to 1,000,000, makes the nodes' clocks run that many times as fast, for a library that
	// counts in seconds. With 20, the default heartbeat is one second. Only built-in scenarios are scaled.
	TimeScale uint64
	// OwnTimeout returns the max election timeout of nodes that scale their own clocks, unless Start.RealTime is set.
	OwnTimeout func() time.Duration
	// Hibernates is true if an idle leader may stop sending while a follower is behind.
	Hibernates bool
	// FlowControl is true if followers must catch up over slow links. Otherwise, a failed capacity check is only a note.
	FlowControl bool
	// MinNodes is the smallest cluster that the Raft supports. Smaller ones are never run.
	MinNodes int
	// NoPersistence is true if the Raft keeps its state only in memory. Nodes are then never restarted.
	NoPersistence bool
	// NoPreloading is true if the Raft cannot start from a disk that a scenario has prepared.
	NoPreloading bool
	// Stacks is true if the nodes implement StackReporter.
	Stacks bool
	// KitLimits lists what the kit that hosts the Raft cannot test.
	KitLimits []string
	// DrawnOptions are those of Program.Options that the nodes draw from Start.Luck unless they are set.
	DrawnOptions []string
	// Untested lists what the library's contract allows and the adapter never does.
	Untested []string

	_ struct{}
}

// Quorum says how many of Voters voters elect a leader, and how many commit an entry.
type Quorum struct {
	Voters, Election, Commit uint64
}

// ElectionTimer says how a scenario forces an election timeout on nodes that never call SetElectionTimer.
type ElectionTimer string

const (
	// OwnTimer nodes make their deadline expire when they receive the Election timer.
	OwnTimer ElectionTimer = "own"
	// UnforceableTimer nodes cannot do that. Scenarios that depend on it are refused.
	UnforceableTimer ElectionTimer = "unforceable"
)

// declare adds the settings to the response to hello.
func (c *Config) declare(hello *line) {
	if len(c.Waivers) > 0 {
		hello.key("waives")
		hello.raw("{")
		for _, waiver := range c.Waivers {
			hello.text(waiver.Property, waiver.Reason)
		}
		hello.raw("}")
	}
	if c.ElectionTimer != "" {
		hello.text("election_timer", string(c.ElectionTimer))
	}
	if c.IndexOffset > 0 {
		hello.number("index_offset", c.IndexOffset)
	}
	if c.SkipsNoOps {
		hello.truth("skips_no_ops", true)
	}
	if c.Snapshots {
		hello.truth("snapshots", true)
	}
	if c.Hibernates {
		hello.truth("hibernates", true)
	}
	if c.FlowControl {
		hello.truth("flow_control", true)
	}
	if c.MinNodes > 1 {
		hello.number("min_nodes", uint64(c.MinNodes))
	}
	if c.NoPersistence {
		hello.truth("no_persistence", true)
	}
	if c.NoPreloading {
		hello.truth("no_preloading", true)
	}
	hello.texts("kit_limits", c.KitLimits)
	hello.texts("drawn_options", c.DrawnOptions)
	hello.texts("untested", c.Untested)
	if c.Stacks {
		hello.truth("stacks", true)
	}
	if c.DetectsEmptyDisk {
		hello.truth("detects_empty_disk", true)
	}
	if c.DetectsOutdatedDisk {
		hello.truth("detects_outdated_disk", true)
	}
	if c.ReusesIDs {
		hello.truth("reuses_ids", true)
	}
	if len(c.Quorums) > 0 {
		hello.key("quorums")
		hello.raw("[")
		for _, quorum := range c.Quorums {
			hello.comma()
			hello.raw("{")
			hello.number("voters", quorum.Voters)
			hello.number("election", quorum.Election)
			hello.number("commit", quorum.Commit)
			hello.raw("}")
		}
		hello.raw("]")
	}
	if c.MessageReferences {
		hello.truth("message_references", true)
		hello.truth("portable", true)
	}
	if c.ChangeSteps {
		hello.truth("change_steps", true)
	}
	if len(c.UnsupportedChanges) > 0 {
		hello.key("unsupported_changes")
		hello.raw("[")
		for _, change := range c.UnsupportedChanges {
			hello.comma()
			hello.quoted(string(change))
		}
		hello.raw("]")
	}
	if c.TimeScale > 0 {
		hello.number("time_scale", c.TimeScale)
	}
	if c.OwnTimeout != nil {
		hello.truth("fits_clock", true)
	}
	if c.InterleaveRuns && !c.SlowSteps {
		hello.truth("compiled", true)
	}
	if c.InterleaveRuns {
		hello.number("slots", slots)
	}
}

// texts adds a list of strings, unless it is empty.
func (l *line) texts(name string, values []string) {
	if len(values) == 0 {
		return
	}
	l.key(name)
	l.raw("[")
	for _, value := range values {
		l.comma()
		l.quoted(value)
	}
	l.raw("]")
}
