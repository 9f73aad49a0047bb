package whitewater

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestRPCSurvivesTheRoundTrip(t *testing.T) {
	entries := []Entry{{Term: 2}, {Term: 2, Command: "c1#5"}, {Term: 3, Members: &Members{Voters: []int{1}, Learners: []int{2}}}}
	for _, test := range []struct {
		rpc      RPC
		metadata Message
	}{
		{RPC{Kind: RequestVote, Term: 1}, Message{Kind: RequestVote, Term: 1}},
		{
			RPC{Kind: AppendEntries, Term: 1<<64 - 1, PrevIndex: 4, PrevTerm: 2, Entries: entries, CommitIndex: 3},
			Message{Kind: AppendEntries, Term: 1<<64 - 1, PrevLogIndex: 4, Entries: 3, CommitIndex: 3},
		},
		{
			RPC{Kind: AppendEntriesReply, Term: 3, Granted: true, MatchIndex: 7},
			Message{Kind: AppendEntriesReply, Term: 3, Granted: true, Acknowledged: 7},
		},
		{
			RPC{Kind: InstallSnapshot, Term: 3, PrevIndex: 9, PrevTerm: 1, State: "a \"b\"\\]\n"},
			Message{Kind: InstallSnapshot, Term: 3, PrevLogIndex: 9},
		},
	} {
		var got, want Effects
		got.SendRPC(2, test.rpc)
		if parsed := ParseRPC(got.body); !json.Valid(got.body) || !reflect.DeepEqual(parsed, test.rpc) {
			t.Errorf("%+v was sent as %s and read as %+v", test.rpc, got.body, parsed)
		}
		test.metadata.To, test.metadata.Body = 2, got.body
		want.Send(test.metadata)
		expect(t, string(got.list), string(want.list))
	}
}

func TestParseRPCRejectsOtherBodies(t *testing.T) {
	for _, body := range []string{``, `null`, `{"term":1}`, `["request_vote",1]`, `[1,1,0,0,0,0,0,""]`, `["a",1,0,0,0,0,0,"`} {
		func() {
			defer func() {
				if _, isExplained := recover().(string); !isExplained {
					t.Errorf("%s: no panic with a message", body)
				}
			}()
			ParseRPC([]byte(body))
		}()
	}
}
