package whitewater

import (
	"fmt"
	"strconv"
	"time"
)

// event is a parsed line from Whitewater. Only the fields that apply to its name are valid.
type event struct {
	name   string
	start  Start
	stored stored

	// slot is the run that the event belongs to. more is true if another event follows without waiting.
	slot int
	more bool

	node, from, peer, to int
	now                  time.Duration
	timer                Timer
	message              []byte
	command              string
	readOnly             bool
	token                uint64
	members              Members
	step                 *ChangeStep
}

// reader reads a line of JSON from left to right.
type reader struct {
	line []byte
	at   int
}

func (r *reader) event(into *event) {
	if r.frequentEvent(into) {
		return
	}
	r.at, *into = 0, event{stored: stored{log: into.stored.log[:0]}}
	r.open('{')
	into.name = string(r.word())
	for r.open('{'); r.more('}'); {
		r.field(into, r.word())
	}
}

func (r *reader) field(event *event, name []byte) {
	switch string(name) {
	case "node":
		event.node = int(r.number())
	case "slot":
		event.slot = int(r.number())
	case "more":
		event.more = r.skip()[0] == 't'
	case "now":
		event.now = time.Duration(r.number())
	case "timer":
		event.timer = r.timer()
	case "from":
		event.from = int(r.number())
	case "message":
		event.message = r.skip()
	case "command":
		event.command = r.text()
	case "read_only":
		event.readOnly = string(r.skip()) == "true"
	case "token":
		event.token = r.number()
	case "peer":
		event.peer = int(r.number())
	case "to":
		event.to = int(r.number())
	case "members":
		event.members = r.members()
	case "step":
		event.step = r.changeStep()
	case "snapshot":
		event.start.Snapshot = r.snapshot(&event.stored)
	case "log":
		for r.open('['); r.more(']'); {
			entry, payload := r.entry()
			event.stored.log = append(event.stored.log, StoredEntry{Entry: entry, Payload: payload})
		}
	case "values":
		event.stored.values = r.values()
	case "replacement_disk":
		event.stored.isReplacement = r.skip()[0] == 't'
	case "sizes":
		r.sizes(&event.stored)
	case "retained":
		event.stored.retained = r.retained()
	default:
		r.setting(&event.start, name)
	}
}

// setting reads a field of the start event.
func (r *reader) setting(start *Start, name []byte) {
	switch string(name) {
	case "voters":
		start.Voters = int(r.number())
	case "heartbeat":
		start.Heartbeat = time.Duration(r.number())
	case "election_timeout":
		r.open('[')
		start.ElectionTimeout = [2]time.Duration{time.Duration(r.number()), time.Duration(r.number())}
		r.more(']')
	case "real_time":
		start.RealTime = r.skip()[0] == 't'
	case "portable":
		start.Portable = r.skip()[0] == 't'
	case "luck":
		start.Luck = r.number()
	case "options":
		start.Options = map[string]uint64{}
		for r.open('{'); r.more('}'); {
			option := string(r.word())
			start.Options[option] = r.number()
		}
	case "term":
		start.Term = r.number()
	case "vote":
		start.Vote = int(r.number())
	case "kept":
		start.Kept = r.text()
	default:
		r.skip()
	}
}

func (r *reader) timer() Timer {
	switch r.next(); {
	case r.literal(`"interval"`):
		return Interval
	case r.literal(`"election"`):
		return Election
	}
	return Timer(r.number())
}

func (r *reader) entry() (entry Entry, payload string) {
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "term":
			entry.Term = r.number()
		case "command":
			entry.Command = r.text()
		case "members":
			members := r.members()
			entry.Members = &members
		case "payload":
			payload = string(r.binary())
		default:
			r.skip()
		}
	}
	return entry, payload
}

func (r *reader) snapshot(stored *stored) *Snapshot {
	snapshot := &Snapshot{}
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "last_index":
			snapshot.LastIndex = r.number()
		case "last_term":
			snapshot.LastTerm = r.number()
		case "state":
			snapshot.State = r.text()
		case "payload":
			stored.snapshotPayload = string(r.binary())
		case "members":
			members := r.members()
			stored.snapshotMembers = &members
		default:
			r.skip()
		}
	}
	return snapshot
}

func (r *reader) sizes(stored *stored) {
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "entry":
			stored.entrySize = r.number()
		case "state":
			stored.stateSize = r.number()
		default:
			r.skip()
		}
	}
}

func (r *reader) changeStep() *ChangeStep {
	step := &ChangeStep{}
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "kind":
			step.Kind = Change(r.text())
		case "node":
			step.Node = int(r.number())
		default:
			r.skip()
		}
	}
	return step
}

func (r *reader) members() (members Members) {
	for r.open('{'); r.more('}'); {
		name, nodes := r.word(), []int(nil)
		for r.open('['); r.more(']'); {
			nodes = append(nodes, int(r.number()))
		}
		switch string(name) {
		case "voters":
			members.Voters = nodes
		case "outgoing":
			members.Outgoing = nodes
		case "learners":
			members.Learners = nodes
		}
	}
	return members
}

// next skips separators and returns the next byte without consuming it.
func (r *reader) next() byte {
	for line, at := r.line, r.at; at < len(line); at++ {
		if c := line[at]; c > ' ' && c != ',' && c != ':' {
			r.at = at
			return c
		}
	}
	panic("unexpected end of line: " + string(r.line))
}

func (r *reader) open(bracket byte) {
	if r.next() != bracket {
		r.fail(string(bracket))
	}
	r.at++
}

// more returns true if another value follows, and otherwise consumes the closing bracket.
func (r *reader) more(bracket byte) bool {
	if r.next() != bracket {
		return true
	}
	r.at++
	return false
}

func (r *reader) number() (number uint64) {
	line, at := r.line, r.at
	if at >= len(line) || line[at]-'0' > 9 {
		if r.next()-'0' > 9 {
			r.fail("a number")
		}
		at = r.at
	}
	for ; at < len(line) && line[at]-'0' <= 9; at++ {
		number = 10*number + uint64(line[at]-'0')
	}
	r.at = at
	return number
}

// word reads a string that has no escapes, such as a key.
func (r *reader) word() []byte {
	r.open('"')
	from := r.at
	r.skipText()
	return r.line[from : r.at-1]
}

func (r *reader) text() string {
	if r.next() != '"' {
		r.fail("a string")
	}
	value := r.skip()
	for _, c := range value {
		if c == '\\' {
			text, err := strconv.Unquote(string(value))
			if err != nil {
				panic(fmt.Sprintf("%v: %s", err, value))
			}
			return text
		}
	}
	return string(value[1 : len(value)-1])
}

// binary reads what line.binary wrote.
func (r *reader) binary() []byte {
	data := []byte{}
	for _, character := range r.text() {
		data = append(data, byte(character))
	}
	return data
}

// skip consumes the next value and returns its raw bytes.
func (r *reader) skip() []byte {
	first := r.next()
	if first == '}' || first == ']' {
		r.fail("a value")
	}
	from := r.at
	r.at++
	switch first {
	case '"':
		r.skipText()
	case '{', '[':
		r.skipNested()
	default:
		line, at := r.line, r.at
		for at < len(line) && !endsValue(line[at]) {
			at++
		}
		r.at = at
	}
	return r.line[from:r.at]
}

func endsValue(c byte) bool { return c <= ' ' || c == ',' || c == ':' || c == ']' || c == '}' }

// skipNested consumes the rest of an object or an array after its opening bracket.
func (r *reader) skipNested() {
	for depth := 1; depth > 0; {
		c := r.next()
		r.at++
		switch c {
		case '"':
			r.skipText()
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
	}
}

// skipText consumes the rest of a string after its opening quote.
func (r *reader) skipText() {
	line, at := r.line, r.at
	for ; at < len(line) && line[at] != '"'; at++ {
		if line[at] == '\\' {
			at++
		}
	}
	if at >= len(line) {
		r.fail("the end of a string")
	}
	r.at = at + 1
}

func (r *reader) fail(expected string) {
	panic(fmt.Sprintf("expected %s at column %d: %s", expected, r.at+1, r.line))
}
