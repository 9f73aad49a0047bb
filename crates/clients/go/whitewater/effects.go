package whitewater

import (
	"strconv"
	"strings"
	"time"
)

// Effects collects a node's output for one step. Effects happen in call order.
type Effects struct {
	now time.Duration
	// list has the effects of this step in JSON, and log the value of ShowLog.
	list line
	log  line
	// run is the run that this step belongs to, and slot its position among the interleaved runs.
	run  *run
	slot int
	// config is nil in the zero value.
	config *Config
	// stored is nil except in a node's first step.
	stored *stored
	// process is the node that takes this step.
	process *process
	// step is nil except in a change_members event that has one.
	step *ChangeStep
	// position is the index and term from LogPosition, if hasPosition is true.
	position    [2]uint64
	hasPosition bool
}

// Record is an atomic disk write: a crash keeps all of it or none.
type Record struct {
	// Term and Vote replace those on the disk, unless Term is 0.
	Term uint64
	Vote int
	// Entries replace the log starting at index From, unless From is 0.
	From    uint64
	Entries []Entry
	// Snapshot replaces the log up to its last index, unless it is nil.
	Snapshot *Snapshot
}

// Kind is a message type: one of the constants below, or a custom name such as "PreVote".
type Kind string

// The messages of the Raft paper.
const (
	RequestVote        Kind = "request_vote"
	RequestVoteReply   Kind = "request_vote_reply"
	AppendEntries      Kind = "append_entries"
	AppendEntriesReply Kind = "append_entries_reply"
	InstallSnapshot    Kind = "install_snapshot"
)

// Message is a message to a peer. The peer receives only Body. The other fields describe the message to the
// checkers; those that do not apply to its Kind are ignored.
type Message struct {
	To   int
	Kind Kind
	// Term is the current term of the sender.
	Term uint64
	// Granted reports, in a reply, whether the vote was granted or the entries were accepted.
	Granted bool
	// Acknowledged is, in AppendEntriesReply, the highest durable index that matches the leader's log.
	Acknowledged uint64
	// PrevLogIndex is prevLogIndex in AppendEntries, or the snapshot's last index in InstallSnapshot.
	PrevLogIndex uint64
	// Entries is the number of entries in AppendEntries.
	Entries int
	// CommitIndex is leaderCommit in AppendEntries.
	CommitIndex uint64
	// Body is a single-line JSON value. Use Quote to send arbitrary bytes.
	Body []byte
}

// Outcome is the result of a leadership transfer.
type Outcome string

// The outcomes of a transfer. Elected claims that the target became leader, Done only that this node stepped down.
const (
	Elected Outcome = "elected"
	Done    Outcome = "done"
	GaveUp  Outcome = "gave_up"
	Refused Outcome = "refused"
)

// Now returns the node's local time. Clocks are not synchronized between nodes.
func (e *Effects) Now() time.Duration { return e.now }

// Slot identifies the current run among those that are interleaved. It is 0 without Config.InterleaveRuns.
func (e *Effects) Slot() int { return e.slot }

// Write writes a record. It is durable after the next Sync.
func (e *Effects) Write(record Record) { e.write(&record, &Attachments{}) }

func (e *Effects) write(record *Record, attachments *Attachments) {
	out := e.next()
	out.raw(`{"write":{`)
	if record.Term > 0 {
		out.field(`"term":`, record.Term)
		if record.Vote > 0 {
			out.field(`,"vote":`, uint64(record.Vote))
		}
	}
	if record.Snapshot != nil {
		out.key("snapshot")
		out.snapshot(record.Snapshot, attachments)
	}
	if record.From > 0 {
		out.comma()
		out.field(`"from":`, record.From)
		out.entries(record.Entries, attachments.EntryPayloads)
	}
	out.raw("}}")
}

// Sync is a blocking fsync: all earlier writes become durable before any later effect happens.
func (e *Effects) Sync() { e.next().raw(`"sync"`) }

// SyncAsync is a non-blocking fsync. Waiter.Durable reports its completion; later effects do not wait.
func (e *Effects) SyncAsync(token uint64) { e.single(`{"sync_async":`, token) }

// Send sends a message. Sync first: the term, and any vote or entries that it confirms, must be durable.
func (e *Effects) Send(message Message) {
	out := e.beginSend(&message)
	if len(message.Body) == 0 {
		out.raw("null")
	}
	*out = append(*out, message.Body...)
	out.raw("}}")
}

// LogPosition reports what the next message states about the sender's log: lastLogIndex and lastLogTerm, or
// prevLogIndex and prevLogTerm. Explanations need it to tell a wrong request from a wrong response.
func (e *Effects) LogPosition(index, term uint64) {
	e.position, e.hasPosition = [2]uint64{index, term}, true
}

// SetPayloadSize sets the simulated size of the entries or the snapshot data in the next message.
func (e *Effects) SetPayloadSize(bytes uint64) { e.single(`{"set_payload_size":`, bytes) }

// beginSend adds a message up to its body. The caller adds the body and two closing braces.
func (e *Effects) beginSend(message *Message) *line {
	out := e.next()
	out.field(`{"send":{"to":`, uint64(message.To))
	switch message.Kind {
	case AppendEntries:
		out.raw(`,"kind":"append_entries"`)
		out.nonzero(`,"term":`, message.Term)
		out.field(`,"commit_index":`, message.CommitIndex)
		out.nonzero(`,"prev_log_index":`, message.PrevLogIndex)
		out.nonzero(`,"entries":`, uint64(message.Entries))
	case AppendEntriesReply:
		out.raw(`,"kind":"append_entries_reply"`)
		out.result(message, true)
	case RequestVote:
		out.raw(`,"kind":"request_vote"`)
		out.nonzero(`,"term":`, message.Term)
	case RequestVoteReply:
		out.raw(`,"kind":"request_vote_reply"`)
		out.result(message, true)
	case InstallSnapshot:
		out.raw(`,"kind":"install_snapshot"`)
		out.nonzero(`,"term":`, message.Term)
		out.nonzero(`,"prev_log_index":`, message.PrevLogIndex)
	default:
		kind := string(message.Kind)
		out.text("kind", kind)
		// Replies to PreVote also go by names such as RequestPreVoteResponse and MsgPreVoteResp.
		out.result(message, strings.HasSuffix(kind, "eply") || strings.Contains(kind, "VoteRes"))
	}
	if e.hasPosition {
		out.field(`,"log_position":[`, e.position[0])
		out.field(",", e.position[1])
		out.raw("]")
		e.hasPosition = false
	}
	out.raw(`,"message":`)
	return out
}

// result writes the term of a message, and what it grants or acknowledges.
func (l *line) result(message *Message, isReply bool) {
	l.nonzero(`,"term":`, message.Term)
	if isReply && message.Granted {
		l.raw(`,"granted":true`)
	} else if isReply {
		l.raw(`,"granted":false`)
	}
	if message.Granted {
		l.nonzero(`,"acknowledged":`, message.Acknowledged)
	}
}

// SetElectionTimer starts or resets the Election timer with a new random timeout.
func (e *Effects) SetElectionTimer() { e.next().raw(`"set_election_timer"`) }

// SetTimer starts or resets a timer, which fires once. For Election, use SetElectionTimer.
func (e *Effects) SetTimer(timer Timer, delay time.Duration) {
	switch timer {
	case Election:
		panic("SetTimer cannot set the election timer; use SetElectionTimer")
	case Interval:
		e.single(`{"set_interval_timer":`, uint64(delay))
	default:
		e.useTimer(timer)
		e.next().setTimer(timer, delay)
	}
}

func (l *line) setTimer(timer Timer, delay time.Duration) {
	l.field(`{"set_timer":[`, uint64(timer))
	l.field(",", uint64(delay))
	l.raw("]}")
}

// CancelTimer stops a timer.
func (e *Effects) CancelTimer(timer Timer) {
	switch timer {
	case Election:
		e.named("cancel_timer", "election")
	case Interval:
		e.named("cancel_timer", "interval")
	default:
		e.useTimer(timer)
		e.single(`{"cancel_timer":`, uint64(timer))
	}
}

// Apply applies committed entries starting at index from. Apply every entry in order, with no gaps.
func (e *Effects) Apply(from uint64, entries []Entry) {
	out := e.next()
	out.field(`{"apply":{"from":`, from)
	out.raw(`,"commands":[`)
	for i := range entries {
		out.comma()
		if entries[i].Command == "" {
			out.raw("null")
		} else {
			out.quoted(entries[i].Command)
		}
	}
	out.raw("]}}")
}

// Reply reports success to the client. The entry at index must be committed and applied first.
func (e *Effects) Reply(command string, index uint64) {
	out := e.next()
	out.raw(`{"reply":{"command":`)
	out.quoted(command)
	out.field(`,"index":`, index)
	out.raw("}}")
}

// Refuse rejects a request because this node is not the leader. leader is a hint, or 0 if unknown.
func (e *Effects) Refuse(command string, leader int) {
	out := e.next()
	out.raw(`{"refuse":{"command":`)
	out.quoted(command)
	if leader > 0 {
		out.field(`,"leader":`, uint64(leader))
	}
	out.raw("}}")
}

// Answer serves a read-only request from the local state machine, bypassing the log.
func (e *Effects) Answer(command string) { e.named("answer", command) }

// Capture captures the state machine and returns a handle for Snapshot.State.
func (e *Effects) Capture() string {
	name := e.newStateName()
	e.named("capture", name)
	return name
}

// CaptureInBackground is like Capture, but does not block the node. Write the snapshot when the numbered timer fires.
func (e *Effects) CaptureInBackground(timer Timer) string {
	if timer == Election || timer == Interval {
		panic("CaptureInBackground cannot use the Election or Interval timer; pass a numbered one")
	}
	e.useTimer(timer)
	name, out := e.newStateName(), e.begin("capture_in_background")
	out.raw("[")
	out.quoted(name)
	out.field(",", uint64(timer))
	out.raw("]}")
	return name
}

func (e *Effects) newStateName() string {
	run := e.currentRun()
	run.captured++
	return "state " + strconv.Itoa(run.captured)
}

// Restore restores the state machine from a snapshot captured on any node.
func (e *Effects) Restore(snapshot Snapshot) {
	out := e.begin("restore")
	out.snapshot(&snapshot, &Attachments{})
	out.raw("}")
}

// StoreChunk reports that a chunk, numbered from 1 to count, was added to the snapshot being received. Restore
// is then checked to have every chunk of that snapshot.
func (e *Effects) StoreChunk(lastIndex uint64, number, count int) {
	out := e.object("store_chunk")
	out.number("last_index", lastIndex)
	out.number("number", uint64(number))
	out.number("count", uint64(count))
	out.raw("}}")
}

// Keep stores extra metadata with the next record. After a restart it is available as Start.Kept.
func (e *Effects) Keep(text string) { e.named("keep", text) }

// Halt stops the node until the simulator restarts it.
func (e *Effects) Halt() { e.next().raw(`"halt"`) }

// Transferred reports the outcome of a leadership transfer.
func (e *Effects) Transferred(to int, outcome Outcome) {
	out := e.object("transferred")
	out.number("to", uint64(to))
	out.text("outcome", string(outcome))
	out.raw("}}")
}

// MembersChanged reports that the requested configuration is committed.
func (e *Effects) MembersChanged(members Members) {
	out := e.begin("members_changed")
	out.members(&members)
	out.raw("}")
}

// ChangeRefused rejects a membership change request.
func (e *Effects) ChangeRefused() { e.next().raw(`"change_refused"`) }

// ShowLog reports a suffix of the in-memory log. It is needed only if that differs from what was written.
func (e *Effects) ShowLog(from uint64, entries []Entry) {
	e.log = append(e.log[:0], '{')
	e.log.number("from", from)
	e.log.entries(entries, nil)
	e.log.raw("}")
}

// currentRun and currentProcess also serve the zero value of Effects, which a user's unit test may pass.
func (e *Effects) currentRun() *run {
	if e.run == nil {
		e.run = &run{}
	}
	return e.run
}

func (e *Effects) currentProcess() *process {
	if e.process == nil {
		e.process = &process{}
	}
	return e.process
}

// next returns the list, ready for another effect.
func (e *Effects) next() *line {
	if len(e.list) > 0 {
		e.list = append(e.list, ',')
	}
	return &e.list
}

// begin adds an effect up to its value. The caller adds the value and a closing brace.
func (e *Effects) begin(name string) *line {
	e.next().raw("{")
	e.list.key(name)
	return &e.list
}

// object adds an effect whose value has fields. The caller adds them and two closing braces.
func (e *Effects) object(name string) *line {
	out := e.begin(name)
	out.raw("{")
	return out
}

// single adds an effect whose value is a number.
func (e *Effects) single(prefix string, value uint64) {
	out := e.next()
	out.field(prefix, value)
	out.raw("}")
}

// named adds an effect whose value is a string.
func (e *Effects) named(name, value string) {
	out := e.begin(name)
	out.quoted(value)
	out.raw("}")
}
