package whitewater

// RPC is a request or a reply of the Raft paper, for nodes that need no message format of their own. It is encoded
// several times faster than by encoding/json. Use field names in its literals: it may gain fields.
type RPC struct {
	Kind Kind
	// Term is the current term of the sender.
	Term uint64
	// PrevIndex and PrevTerm identify the entry before Entries, or the last entry of a candidate or a snapshot.
	PrevIndex, PrevTerm uint64
	Entries             []Entry
	// CommitIndex is leaderCommit in AppendEntries.
	CommitIndex uint64
	// Granted reports, in a reply, whether the vote was granted or the entries were accepted.
	Granted bool
	// MatchIndex is the highest durable index that matches the leader's log. On a rejection it is only a hint.
	MatchIndex uint64
	// State is the Snapshot.State of InstallSnapshot.
	State string

	_ struct{}
}

// SendRPC is Send for an RPC. The receiver passes the body to ReceiveRPC. The RPC and its entries are copied.
func (e *Effects) SendRPC(to int, rpc RPC) {
	if rpc.Kind == AppendEntries || rpc.Kind == RequestVote || rpc.Kind == "PreVote" {
		e.LogPosition(rpc.PrevIndex, rpc.PrevTerm)
	}
	out := e.beginSend(&Message{
		To: to, Kind: rpc.Kind, Term: rpc.Term, Granted: rpc.Granted, Acknowledged: rpc.MatchIndex,
		PrevLogIndex: rpc.PrevIndex, Entries: len(rpc.Entries), CommitIndex: rpc.CommitIndex,
	})
	if e.config == nil || !e.config.MessageReferences || e.run.isPortable || !e.pack(&rpc, out) {
		out.rpc(&rpc)
	}
	out.raw("}}")
}

// ReceiveRPC returns the RPC in the body of a message from SendRPC, and panics on any other. Other messages may share
// its entries: copy them into the log, and do not modify them.
func (e *Effects) ReceiveRPC(body []byte) (rpc RPC) {
	if len(body) < 2 || body[0] != '"' {
		return ParseRPC(body)
	}
	if !e.currentRun().unpack(body, &rpc) {
		panic("ReceiveRPC got " + string(body) + ", which SendRPC did not send in this run")
	}
	return rpc
}

func (l *line) rpc(rpc *RPC) {
	l.raw("[")
	l.quoted(string(rpc.Kind))
	granted := uint64(0)
	if rpc.Granted {
		granted = 1
	}
	for _, number := range [...]uint64{rpc.Term, rpc.PrevIndex, rpc.PrevTerm, rpc.CommitIndex, granted, rpc.MatchIndex} {
		l.field(",", number)
	}
	l.raw(",")
	l.quoted(rpc.State)
	for i := range rpc.Entries {
		l.entry(&rpc.Entries[i], "")
	}
	l.raw("]")
}

// ParseRPC is ReceiveRPC for a program without Config.MessageReferences. The entries belong to the caller.
func ParseRPC(body []byte) (rpc RPC) {
	if len(body) > 0 && body[0] == '"' {
		panic("ParseRPC got a string; with Config.MessageReferences, call Effects.ReceiveRPC")
	}
	r := reader{line: body}
	r.open('[')
	rpc.Kind = Kind(r.text())
	rpc.Term, rpc.PrevIndex, rpc.PrevTerm, rpc.CommitIndex = r.number(), r.number(), r.number(), r.number()
	rpc.Granted, rpc.MatchIndex, rpc.State = r.number() == 1, r.number(), r.text()
	for r.more(']') {
		entry, _ := r.entry()
		rpc.Entries = append(rpc.Entries, entry)
	}
	return rpc
}
