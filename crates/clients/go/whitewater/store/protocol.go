package store

// protocolVersion is that of `whitewater schema store`.
const protocolVersion = 1

// request has the fields of all calls.
type request struct {
	Call              string
	Protocol          int
	Dir               string
	Index, Term, Vote uint64
	Entries           []record
	Snapshot          record
}

// response has the fields of all replies.
type response struct {
	Reply string `json:"reply"`
	Error string `json:"error,omitempty"`

	Name              string `json:"name,omitempty"`
	Parts             []Part `json:"parts,omitempty"`
	Atomic            bool   `json:"atomic,omitempty"`
	Retries           bool   `json:"retries,omitempty"`
	DetectsCorruption bool   `json:"detects_corruption,omitempty"`

	Term     uint64   `json:"term,omitempty"`
	Vote     uint64   `json:"vote,omitempty"`
	Snapshot *record  `json:"snapshot,omitempty"`
	Log      []record `json:"log,omitempty"`
}

// record is an entry or a snapshot. Damaged bytes that are not UTF-8 are sent as U+FFFD, which no written data contains.
type record struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Data  string `json:"data"`
}

func (r *request) entries() []Entry {
	entries := make([]Entry, len(r.Entries))
	for i, e := range r.Entries {
		entries[i] = Entry{e.Index, e.Term, []byte(e.Data)}
	}
	return entries
}

func (r *request) snapshot() Snapshot {
	return Snapshot{r.Snapshot.Index, r.Snapshot.Term, []byte(r.Snapshot.Data)}
}

func (r *response) setState(state State) {
	r.Term, r.Vote = state.Term, state.Vote
	if s := state.Snapshot; s != nil {
		r.Snapshot = &record{s.Index, s.Term, string(s.Data)}
	}
	for _, e := range state.Log {
		r.Log = append(r.Log, record{e.Index, e.Term, string(e.Data)})
	}
}
