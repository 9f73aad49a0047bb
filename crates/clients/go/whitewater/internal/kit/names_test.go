package kit

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	ww "whitewater"
	"whitewater/goroutines"
)

type entry struct{ Term, Index int }

type Header struct{ Term uint32 }

type success struct{ Conflict, Success bool }

func TestUsualNamesAreRecognised(t *testing.T) {
	type voteReply struct{ VoteGranted bool }
	type dryRun struct {
		Term   int
		DryRun bool
	}
	resetRun()
	sender := &Server{Process: &goroutines.Process{Start: ww.Start{Node: 1}}}
	sender.raft.Inspect = func() Inspection { return Inspection{Term: 2, CommitIndex: 10, Log: []entry{}} }
	// Each description is: kind, term, index, entries, commit index, and whether the reply's flag is set.
	for _, test := range []struct {
		method      string
		args, reply any
		want        string
	}{
		{"RequestVote", struct{ LastLogTerm, CurrentTerm int }{1, 2}, voteReply{true}, "request_vote 2 0 0 0 true"},
		{"HandleVoteRequest", &struct{ Header }{Header{2}}, struct{ OK bool }{true}, "request_vote 2 0 0 0 true"},
		{"Ask", struct{ CandidateID, Epoch int64 }{1, 2}, struct{ Vote bool }{true}, "request_vote 2 0 0 0 true"},
		{"AppendEntry", struct {
			PreLogTerm, LeaderTerm, PrevLogIdx, LeaderCommitIdx int
			Logs                                                []*entry
		}{1, 2, 3, 4, make([]*entry, 5)}, success{false, true}, "append_entries 2 3 5 4 true"},
		{"Sync", struct {
			TermBeforeNew, Term, IndexBeforeNew, HighestCommitted int
			New                                                   struct{ Commands []any }
		}{1, 2, 3, 4, struct{ Commands []any }{make([]any, 5)}}, success{true, false}, "append_entries 2 3 5 4 false"},
		{"AppendEntries", struct {
			Term int
			Prev *entry
		}{2, &entry{1, 3}}, struct{ Success int }{1}, "append_entries 2 3 0 0 false"},
		{"AppendEntries", struct {
			Term, Leader_commit int
			Prev                *entry
		}{2, -1, nil}, success{}, "append_entries 2 0 0 0 false"},
		{"Heartbeat", struct{ Term int }{2}, struct{}{}, "append_entries 2 0 0 0 false"},
		{"InstallSnapShot", struct{ LeaderIdx, LastIncludedIndexTerm, Term, LastIncludedIdx int }{9, 1, 2, 3},
			Header{}, "install_snapshot 2 3 0 0 false"},
		{"Install", struct {
			Term            int
			LastIncludedLog entry
		}{2, entry{1, 3}}, success{false, true}, "install_snapshot 2 3 0 0 true"},
		{"RequestPreVote", struct{ Term int }{2}, voteReply{true}, "RpcRequestPreVote 0 0 0 0 false"},
		{"RequestVote", struct {
			Term      int
			IsPreVote bool
		}{2, true}, voteReply{}, "RpcRequestVote 0 0 0 0 false"},
		// With an unknown flag, only the term shows a PreVote: it is above the sender's.
		{"RequestVote", dryRun{3, true}, voteReply{}, "RpcRequestVote 0 0 0 0 false"},
		{"RequestVote", dryRun{2, false}, voteReply{}, "request_vote 2 0 0 0 false"},
		{"RequestVote", dryRun{1, false}, voteReply{}, "request_vote 1 0 0 0 false"},
		{"AppendEntriesResponse", Header{2}, 0, "RpcAppendEntriesResponse 0 0 0 0 false"},
		{"AppendCommand", struct{ LastLogTerm, T int }{1, 2}, success{}, "RpcAppendCommand 0 0 0 0 false"},
		{"Ping_" + strings.Repeat("x", 30), 7, 0, "RpcPing" + strings.Repeat("x", 19) + " 0 0 0 0 false"},
	} {
		l := inferLayout(test.method, reflect.TypeOf(test.args), reflect.TypeOf(test.reply))
		m := sender.describeRequest(&l, reflect.ValueOf(test.args))
		got := fmt.Sprintln(m.Kind, m.Term, m.PrevLogIndex, m.Entries, m.CommitIndex,
			l.granted.isTrue(reflect.ValueOf(test.reply)))
		if got != test.want+"\n" {
			t.Errorf("%s(%+v): got %s, want %s", test.method, test.args, got, test.want)
		}
	}
}
