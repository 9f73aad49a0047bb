package whitewater

import (
	"bytes"
	"encoding/json"
	"math/rand"
	"reflect"
	"strings"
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
		for _, hasReferences := range []bool{false, true} {
			got, want := Effects{config: &Config{MessageReferences: hasReferences}, run: &run{}, process: &process{}}, Effects{}
			body := sendRPC(&got, test.rpc)
			if parsed := got.ReceiveRPC(body); !json.Valid(body) || !reflect.DeepEqual(parsed, test.rpc) {
				t.Errorf("%+v was sent as %s and read as %+v", test.rpc, body, parsed)
			}
			test.metadata.To, test.metadata.Body = 2, body
			if test.rpc.Kind == RequestVote || test.rpc.Kind == AppendEntries {
				want.LogPosition(test.rpc.PrevIndex, test.rpc.PrevTerm)
			}
			want.Send(test.metadata)
			expect(t, string(got.list), string(want.list))
		}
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

// sendRPC returns the body that SendRPC writes.
func sendRPC(do *Effects, rpc RPC) []byte {
	do.list = nil
	do.SendRPC(2, rpc)
	_, body, _ := bytes.Cut(do.list, []byte(`"message":`))
	return body[:len(body)-2]
}

func TestReferencedEntriesSurviveChangesToTheLog(t *testing.T) {
	do := &Effects{config: &Config{MessageReferences: true}, run: &run{}, process: &process{}}
	random, log := rand.New(rand.NewSource(1)), []Entry{{}}
	sent := map[string]string{}
	for i := 0; i < 2000; i++ {
		switch at := random.Intn(len(log)); random.Intn(12) {
		case 0:
			log = append(log[:at], Entry{Term: uint64(i), Members: &Members{Voters: []int{1}}})
		case 1:
			log[at].Command += "x"
		case 2:
			if members := log[at].Members; members != nil {
				members.Voters[0]++
			}
		default:
			log = append(log, Entry{Term: 1})
		}
		from := random.Intn(len(log))
		rpc := RPC{Kind: AppendEntries, PrevIndex: uint64(from), Entries: log[from : from+1+random.Intn(len(log)-from)]}
		body, want := string(sendRPC(do, rpc)), jsonOf(rpc)
		if earlier, isSent := sent[body]; isSent {
			expect(t, want, earlier)
		}
		sent[body] = want
	}
	for body, want := range sent {
		expect(t, jsonOf(do.ReceiveRPC([]byte(body))), want)
	}
}

func jsonOf(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

func TestResentEntriesAreStoredOnce(t *testing.T) {
	do := &Effects{config: &Config{MessageReferences: true}, run: &run{}, process: &process{}}
	log := make([]Entry, 100)
	for last := 1; last <= len(log); last++ {
		sendRPC(do, RPC{Kind: AppendEntries, Entries: log[:last]})
		sendRPC(do, RPC{Kind: AppendEntries, PrevIndex: uint64(last - 1), Entries: log[last-1 : last]})
	}
	if sent := do.run.sent; len(sent) != 1 || len(sent[0].entries) != len(log) {
		t.Errorf("%d copies, the first with %d entries", len(sent), len(sent[0].entries))
	}
}

func TestForeignReferencesAreExplained(t *testing.T) {
	s := newSession(Config{MessageReferences: true})
	for _, body := range []string{`""`, `"00000"`, `"800000"`, `"000000]"`, `"000000001"`, `"0000000000"`, `"00 000"`} {
		expectPanic(t, s.step(func(do *Effects) { do.ReceiveRPC([]byte(body)) }), "SendRPC did not send")
	}
	expectPanic(t, s.step(func(*Effects) { ParseRPC([]byte(`"000000"`)) }), "call Effects.ReceiveRPC")
	expectPanic(t, newSession(Config{}).step(func(do *Effects) { do.Share(1) }), "needs Config.MessageReferences")
}

func TestPortableRunsHaveNoHandles(t *testing.T) {
	s, rpc := newSession(Config{MessageReferences: true}), RPC{Kind: AppendEntries, Entries: []Entry{{Term: 1}}}
	s.send(strings.Replace(firstStart, `"node"`, `"portable":true,"node"`, 1))
	s.step(func(do *Effects) { expect(t, jsonOf(ParseRPC(sendRPC(do, rpc))), jsonOf(rpc)) })
	expectPanic(t, s.step(func(do *Effects) { do.Share(1) }), "AdapterError: ")
}

func TestSharedValuesLastForOneRunOfOneSlot(t *testing.T) {
	s, value, handle := newSession(Config{MessageReferences: true}), new(int), ""
	s.step(func(do *Effects) { do.Share(nil); handle = do.Share(value) })
	resolve := func(do *Effects) {
		if do.Shared(handle) != value {
			t.Error("Shared returned another value")
		}
	}
	s.send(`{"run":{"slot":1,"more":false}}`)
	s.send(firstStart)
	expect(t, s.step(resolve), `{}`)
	s.send(`{"run":{}}`)
	s.send(firstStart)
	expectPanic(t, s.step(resolve), "is not a handle")
}
