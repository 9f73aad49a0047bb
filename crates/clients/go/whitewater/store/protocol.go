package store

import "unicode/utf8"

// protocolVersion is that of `whitewater schema store`.
const protocolVersion = 1

// revision tells Whitewater which additions to that version this client knows.
const revision = 2

// request has the fields of all calls.
type request struct {
	Call              string
	Protocol          int
	Dir               string
	Index, Term, Vote uint64
	First, Last       uint64
	Entries           []record
	Snapshot          record
}

// response has the fields of all replies.
type response struct {
	Reply     string `json:"reply"`
	Error     string `json:"error,omitempty"`
	WrongRead bool   `json:"wrong_read,omitempty"`

	Name              string  `json:"name,omitempty"`
	Parts             []Part  `json:"parts,omitempty"`
	Atomic            bool    `json:"atomic,omitempty"`
	Retries           bool    `json:"retries,omitempty"`
	DetectsCorruption bool    `json:"detects_corruption,omitempty"`
	Revision          int     `json:"revision,omitempty"`
	Reads             bool    `json:"reads,omitempty"`
	DiscardsConflicts bool    `json:"discards_conflicts,omitempty"`
	CompactsAfterOpen Choice  `json:"compacts_after_open,omitempty"`
	LateCompactions   Choice  `json:"late_compactions,omitempty"`
	Limits            *Limits `json:"limits,omitempty"`

	Term     uint64   `json:"term,omitempty"`
	Vote     uint64   `json:"vote,omitempty"`
	Snapshot *record  `json:"snapshot,omitempty"`
	Log      []record `json:"log,omitempty"`
}

// record is an entry or a snapshot. Data has one character for each byte.
type record struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Data  string `json:"data"`
}

func (r *request) entries() []Entry {
	entries := make([]Entry, len(r.Entries))
	for i, e := range r.Entries {
		entries[i] = Entry{e.Index, e.Term, toBytes(e.Data)}
	}
	return entries
}

func (r *request) snapshot() Snapshot {
	return Snapshot{r.Snapshot.Index, r.Snapshot.Term, toBytes(r.Snapshot.Data)}
}

func (r *response) setState(state State) {
	r.Term, r.Vote = state.Term, state.Vote
	if s := state.Snapshot; s != nil {
		r.Snapshot = &record{s.Index, s.Term, toText(s.Data)}
	}
	for _, e := range state.Log {
		r.Log = append(r.Log, record{e.Index, e.Term, toText(e.Data)})
	}
}

func toBytes(text string) []byte {
	data := make([]byte, 0, len(text))
	for _, character := range text {
		data = append(data, byte(character))
	}
	return data
}

func toText(data []byte) string {
	// Most data is ASCII, which needs no conversion.
	if utf8.Valid(data) && utf8.RuneCount(data) == len(data) {
		return string(data)
	}
	text := make([]byte, 0, 2*len(data))
	for _, b := range data {
		text = utf8.AppendRune(text, rune(b))
	}
	return string(text)
}
