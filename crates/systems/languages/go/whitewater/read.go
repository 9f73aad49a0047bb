package whitewater

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// event is a parsed line from Whitewater. Only the fields that apply to its name are set.
type event struct {
	name   []byte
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
}

// reader reads a line of JSON from left to right.
type reader struct {
	line []byte
	at   int
}

func (r *reader) event(event *event) {
	r.open('{')
	event.name = r.word()
	for r.open('{'); r.more('}'); {
		r.field(event, r.word())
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
	case "values":
		event.stored.values = r.values()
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
	case "snapshot":
		start.Snapshot = r.snapshot()
	case "log":
		for r.open('['); r.more(']'); {
			start.Log = append(start.Log, r.entry())
		}
	case "kept":
		start.Kept = r.text()
	default:
		r.skip()
	}
}

func (r *reader) timer() Timer {
	switch value := r.skip(); string(value) {
	case `"election"`:
		return Election
	case `"interval"`:
		return Interval
	default:
		number, _ := strconv.Atoi(string(value))
		return Timer(number)
	}
}

func (r *reader) entry() (entry Entry) {
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "term":
			entry.Term = r.number()
		case "command":
			entry.Command = r.text()
		case "members":
			members := r.members()
			entry.Members = &members
		default:
			r.skip()
		}
	}
	return entry
}

func (r *reader) snapshot() *Snapshot {
	snapshot := &Snapshot{}
	for r.open('{'); r.more('}'); {
		switch string(r.word()) {
		case "last_index":
			snapshot.LastIndex = r.number()
		case "last_term":
			snapshot.LastTerm = r.number()
		case "state":
			snapshot.State = r.text()
		default:
			r.skip()
		}
	}
	return snapshot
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
	for ; r.at < len(r.line); r.at++ {
		switch c := r.line[r.at]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
	panic(fmt.Sprintf("unexpected end of line: %s", r.line))
}

func (r *reader) open(bracket byte) {
	if r.next() != bracket {
		panic(fmt.Sprintf("expected %c at column %d: %s", bracket, r.at+1, r.line))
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

func (r *reader) number() uint64 {
	number, first := uint64(0), r.next()
	if first < '0' || first > '9' {
		panic(fmt.Sprintf("expected a number at column %d: %s", r.at+1, r.line))
	}
	for ; r.at < len(r.line); r.at++ {
		digit := r.line[r.at] - '0'
		if digit > 9 {
			break
		}
		number = 10*number + uint64(digit)
	}
	return number
}

// word reads a string that has no escapes, such as a key.
func (r *reader) word() []byte {
	value := r.skip()
	return value[1 : len(value)-1]
}

func (r *reader) text() string {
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

// skip consumes the next value and returns its raw bytes.
func (r *reader) skip() []byte {
	first := r.next()
	from := r.at
	r.at++
	switch first {
	case '"':
		r.skipText()
	case '{', '[':
		closing := first + 2
		for r.more(closing) {
			r.skip()
		}
	case '}', ']':
		panic(fmt.Sprintf("expected a value at column %d: %s", r.at, r.line))
	default:
		for r.at < len(r.line) && strings.IndexByte(" \t\r\n,:]}", r.line[r.at]) < 0 {
			r.at++
		}
	}
	return r.line[from:r.at]
}

// skipText consumes the rest of a string after its opening quote.
func (r *reader) skipText() {
	for r.at < len(r.line) {
		c := r.line[r.at]
		r.at++
		if c == '"' {
			return
		}
		if c == '\\' {
			r.at++
		}
	}
}
