// What the RPCs mean to the checks. A description claims no more than the node's own state confirms, so that
// an unusual field cannot cause a false alarm. The checks of commits and replies do not depend on it.

package main

import (
	"reflect"

	raft "6.5840/raft1"
	ww "whitewater"
)

func (s *server) describeRequest(l *layout, args reflect.Value) ww.Message {
	if l.kind == "" || l.preVote.isTrue(args) {
		return ww.Message{Kind: l.customKind}
	}
	message := ww.Message{
		Kind: l.kind, Term: l.term.number(args),
		PrevLogIndex: l.index.number(args), Entries: int(l.entries.number(args)),
	}
	commitIndex := l.commitIndex.number(args)
	if commitIndex > s.commitIndex {
		s.inspect()
	}
	message.CommitIndex = min(commitIndex, s.commitIndex)
	return message
}

// reportPosition passes on what a request states about the log, if its fields have the names of the paper.
func (s *server) reportPosition(args reflect.Value) {
	if args = reflect.Indirect(args); args.Kind() != reflect.Struct {
		return
	}
	for _, names := range [...][2]string{{"PrevLogIndex", "PrevLogTerm"}, {"LastLogIndex", "LastLogTerm"}} {
		if index, term := args.FieldByName(names[0]), args.FieldByName(names[1]); index.CanInt() && term.CanInt() {
			// Solutions mark the empty log with 0 or with -1.
			s.Do.LogPosition(uint64(max(index.Int(), 0)), uint64(max(term.Int(), 0)))
			return
		}
	}
}

// describeReply runs right after the handler. The reply's own term is not used: many solutions leave it stale.
func (s *server) describeReply(from int, request *rpc, reply reflect.Value) ww.Message {
	asked, v := request.description, s.inspect()
	message := ww.Message{Kind: ww.AppendEntriesReply, Term: uint64(v.Term)}
	last := asked.PrevLogIndex + uint64(asked.Entries)
	// Without a flag in the reply, the state shows what the handler has decided.
	switch asked.Kind {
	case ww.RequestVote:
		message.Kind, message.Granted = ww.RequestVoteReply, v.VotedFor == from-1
	case ww.AppendEntries:
		message.Granted = last <= lastIndex(v) &&
			(request.prevTerm == nil || hasEntry(v, asked.PrevLogIndex, request.prevTerm.number(request.args)))
	case ww.InstallSnapshot:
		message.Granted = true // Figure 13 has no rejection.
	default:
		return ww.Message{Kind: asked.Kind + "Result"}
	}
	message.Granted = message.Granted && message.Term == asked.Term
	if request.granted != nil {
		message.Granted = request.granted.isTrue(reply)
	}
	if message.Granted {
		// A handler that blocks after its decision may return in a later term.
		message.Term = min(message.Term, asked.Term)
		if message.Kind == ww.AppendEntriesReply && last <= lastIndex(v) {
			message.Acknowledged = last
		}
	}
	return message
}

func lastIndex(v raft.Inspection) uint64 { return uint64(v.SnapshotIndex + len(v.Log)) }

// hasEntry reports whether the log has a leader's entry. Compacted entries are committed, so they match.
func hasEntry(v raft.Inspection, index, term uint64) bool {
	offset := int(index) - v.SnapshotIndex - 1
	return offset < 0 || offset < len(v.Log) && uint64(v.Log[offset].Term) == term
}
