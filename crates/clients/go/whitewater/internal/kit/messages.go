// What the RPCs mean to the checks. A description claims no more than the node's own state confirms, so that
// an unusual field cannot cause a false alarm. The checks of commits and replies do not depend on it.

package kit

import (
	"reflect"

	ww "whitewater"
)

func (s *Server) describeRequest(l *layout, args reflect.Value) ww.Message {
	if l.kind == "" || l.preVote.isTrue(args) {
		return ww.Message{Kind: l.customKind}
	}
	message := ww.Message{
		Kind: l.kind, Term: l.term.number(args, run.termShift), Entries: int(l.entries.number(args, 0)),
		PrevLogIndex: l.index.number(args, run.indexShift), CommitIndex: l.commitIndex.number(args, run.indexShift),
	}
	// Whatever its flag is called, a PreVote asks for a term that the sender has not reached.
	if l.kind == ww.RequestVote && message.Term > s.inspect().term {
		return ww.Message{Kind: l.customKind}
	}
	if l.kind == ww.InstallSnapshot {
		message.PrevLogIndex = l.index.number(args, run.snapshotShift)
	}
	if message.CommitIndex > s.commitIndex {
		if s.inspect(); message.CommitIndex > s.commitIndex {
			message.CommitIndex = s.commitIndex
		}
	}
	return message
}

// reportPosition passes on what a request states about the log.
func (s *Server) reportPosition(request *rpc) {
	if index, term := request.position[0], request.position[1]; index != nil && term != nil {
		s.Do.LogPosition(index.number(request.args, run.indexShift), term.number(request.args, run.termShift))
	}
}

// describeReply runs right after the handler. The reply's own term is not used: many Rafts leave it stale.
func (s *Server) describeReply(from int, request *rpc, reply reflect.Value) ww.Message {
	asked := request.description
	if asked.Kind == request.customKind || request.isOneWay {
		return ww.Message{Kind: request.customKind + "Result"}
	}
	v := s.inspect()
	message := ww.Message{Kind: ww.AppendEntriesReply, Term: v.term}
	last, hasLast := asked.PrevLogIndex+uint64(asked.Entries), false
	// Without a flag in the reply, the state shows what the handler has decided.
	switch asked.Kind {
	case ww.RequestVote:
		message.Kind, message.Granted = ww.RequestVoteReply, v.vote == from
	case ww.AppendEntries:
		hasLast = last <= v.lastIndex()
		// Compacted entries are committed, so they match.
		previous, ok := v.entry(asked.PrevLogIndex)
		message.Granted = hasLast &&
			(!ok || request.prevTerm == nil || previous.Term == request.prevTerm.number(request.args, run.termShift))
	case ww.InstallSnapshot:
		// Figure 13 has no rejection. With CondInstallSnapshot, the reply precedes the installation.
		message.Granted, hasLast = true, last <= v.snapshotIndex
	}
	message.Granted = message.Granted && message.Term == asked.Term
	if request.granted != nil {
		message.Granted = request.granted.isTrue(reply)
	}
	// A handler that blocks after its decision may return in a later term.
	if message.Granted && asked.Term < message.Term {
		message.Term = asked.Term
	}
	if message.Granted && hasLast {
		message.Acknowledged = last
	}
	return message
}
