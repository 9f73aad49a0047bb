package whitewater

// With Config.MessageReferences, an RPC is packed into a short JSON string: its numbers, and a reference to its
// entries. A table of whole RPCs would be slower, because of cache misses, and would grow with the length of the run.

// packedKinds are the kinds that have this form.
var packedKinds = [...]Kind{AppendEntries, AppendEntriesReply, RequestVote, RequestVoteReply}

// A number is written in base 32, lowest digit first. The last digit has its own alphabet. Neither needs escapes.
const (
	lastDigit  = '0'
	otherDigit = ']'
)

// pack writes an RPC, unless it returns false.
func (e *Effects) pack(rpc *RPC, out *line) bool {
	header := uint64(0)
	for header < uint64(len(packedKinds)) && packedKinds[header] != rpc.Kind {
		header++
	}
	if header == uint64(len(packedKinds)) || rpc.State != "" {
		return false
	}
	if header *= 2; rpc.Granted {
		header++
	}
	text := append(*out, '"', lastDigit+byte(header))
	text = packNumber(packNumber(packNumber(text, rpc.Term), rpc.PrevIndex), rpc.PrevTerm)
	text = packNumber(packNumber(text, rpc.CommitIndex), rpc.MatchIndex)
	if len(rpc.Entries) > 0 {
		offset := e.storeEntries(rpc.PrevIndex, rpc.Entries)
		text = packNumber(packNumber(packNumber(text, uint64(e.process.sent-1)), offset), uint64(len(rpc.Entries)))
	}
	*out = append(text, '"')
	return true
}

func packNumber(text []byte, number uint64) []byte {
	for ; number >= 32; number /= 32 {
		text = append(text, otherDigit+byte(number%32))
	}
	return append(text, lastDigit+byte(number))
}

// unpack reads what pack wrote, and returns false for any other string.
func (r *run) unpack(body []byte, rpc *RPC) bool {
	var numbers [9]uint64
	count, shift := 0, 0
	for _, digit := range body[1 : len(body)-1] {
		switch {
		case count == len(numbers):
			return false
		case digit-lastDigit < 32:
			numbers[count] |= uint64(digit-lastDigit) << shift
			count, shift = count+1, 0
		case digit-otherDigit < 32:
			numbers[count] |= uint64(digit-otherDigit) << shift
			shift += 5
		default:
			return false
		}
	}
	if count != 6 && count != 9 || shift != 0 || numbers[0]/2 >= uint64(len(packedKinds)) {
		return false
	}
	rpc.Kind, rpc.Granted = packedKinds[numbers[0]/2], numbers[0]%2 == 1
	rpc.Term, rpc.PrevIndex, rpc.PrevTerm = numbers[1], numbers[2], numbers[3]
	rpc.CommitIndex, rpc.MatchIndex = numbers[4], numbers[5]
	if count == 9 {
		log, from, to := numbers[6], numbers[7], numbers[7]+numbers[8]
		if log >= uint64(len(r.sent)) || to < from || to > uint64(len(r.sent[log].entries)) {
			return false
		}
		rpc.Entries = r.sent[log].entries[from:to:to]
	}
	return true
}

// sentLog is a copy of a part of a node's log. It only grows, so messages can refer to it, and a leader that sends a
// long suffix again and again uses no more memory.
type sentLog struct {
	// previous is the index before the first entry.
	previous uint64
	entries  []Entry
}

// storeEntries makes the node's sentLog contain the entries that follow an index, and returns their offset in it.
func (e *Effects) storeEntries(previous uint64, entries []Entry) (offset uint64) {
	run, process := e.run, e.process
	if process.sent > 0 {
		if log := &run.sent[process.sent-1]; log.extend(previous, entries) {
			return previous - log.previous
		}
	}
	if len(run.sent) < cap(run.sent) {
		run.sent = run.sent[:len(run.sent)+1]
	} else {
		run.sent = append(run.sent, sentLog{})
	}
	process.sent = len(run.sent)
	// The buffer may be left from an earlier run.
	log := &run.sent[process.sent-1]
	log.previous, log.entries = previous, log.entries[:0]
	log.extend(previous, entries)
	return 0
}

// extend adds the entries that are new. It returns false if the others differ, or if there would be a gap.
func (s *sentLog) extend(previous uint64, entries []Entry) bool {
	if previous < s.previous || previous-s.previous > uint64(len(s.entries)) {
		return false
	}
	known := s.entries[previous-s.previous:]
	if len(known) > len(entries) {
		known = known[:len(entries)]
	}
	for i := range known {
		a, b := &known[i], &entries[i]
		if a.Term != b.Term || a.Command != b.Command || a.Members != b.Members && !a.Members.equals(b.Members) {
			return false
		}
	}
	first := len(s.entries)
	s.entries = append(s.entries, entries[len(known):]...)
	for i := first; i < len(s.entries); i++ {
		s.entries[i].Members = s.entries[i].Members.clone()
	}
	return true
}
