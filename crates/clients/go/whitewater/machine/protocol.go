package machine

import (
	"encoding/base64"
	"strconv"
	"time"

	"whitewater/machine/internal/dump"
)

// These are defined by `whitewater schema machine`.
const protocolVersion, protocolRevision = 1, 2

// request has the fields of all calls.
type request struct {
	Call           string
	Protocol       int
	NowMs          int64 `json:"now_ms"`
	Seed           uint64
	RunSeed        uint64 `json:"run_seed"`
	Node           int
	Dir            string
	Client, Serial int
	Entries        []wireEntry
	Index, Term    uint64
	Data           []byte
	Crash          crashRequest
	InterruptAt    int  `json:"interrupt_at"`
	StreamErrorAt  *int `json:"stream_error_at"`
	SkipState      bool `json:"skip_state"`
	ValueSize      int  `json:"value_size"`
	Upgrading      bool
	Leader         bool
	Again          bool
}

type wireEntry struct {
	Index, Term uint64
	TimeMs      int64 `json:"time_ms"`
	Command     []byte
	Voters      []int
}

// crashRequest asks for a copy of the replica's folder at a crash point. At is 0 if there is no crash.
type crashRequest struct {
	At  int
	Dir string
}

func (r *request) entries() []Entry {
	entries := make([]Entry, len(r.Entries))
	for i, e := range r.Entries {
		entries[i] = Entry{e.Index, e.Term, time.UnixMilli(e.TimeMs), e.Command, e.Voters}
	}
	return entries
}

// response builds one line.
type response struct{ text []byte }

func (r *response) begin(call string) {
	r.text = dump.AppendMessage(append(r.text[:0], `{"reply":`...), call)
}

func (r *response) end() []byte {
	r.text = append(r.text, "}\n"...)
	return r.text
}

// raw adds a field whose value is JSON already.
func (r *response) raw(name string, value []byte) {
	r.text = append(append(append(append(r.text, `,"`...), name...), `":`...), value...)
}

func (r *response) message(name, value string) {
	r.raw(name, nil)
	r.text = dump.AppendMessage(r.text, value)
}

// messages omits an empty list.
func (r *response) messages(name string, values []string) {
	if len(values) == 0 {
		return
	}
	r.raw(name, []byte{'['})
	for _, value := range values {
		r.text = append(dump.AppendMessage(r.text, value), ',')
	}
	r.text[len(r.text)-1] = ']'
}

func (r *response) number(name string, value uint64) {
	r.raw(name, nil)
	r.text = strconv.AppendUint(r.text, value, 10)
}

// flag omits a false value.
func (r *response) flag(name string, value bool) {
	if value {
		r.raw(name, []byte("true"))
	}
}

func (r *response) bytes(name string, value []byte) {
	r.raw(name, []byte{'"'})
	start := len(r.text)
	r.text = append(r.text, make([]byte, base64.StdEncoding.EncodedLen(len(value)))...)
	base64.StdEncoding.Encode(r.text[start:], value)
	r.text = append(r.text, '"')
}
