package whitewater

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

// recorder does in each step what its function says, and remembers how it was called.
type recorder struct {
	start Start
	state State
	body  string
	do    func(*recorder, *Effects)
}

func (r *recorder) Timer(_ Timer, do *Effects)            { r.do(r, do) }
func (r *recorder) Request(_ string, _ bool, do *Effects) { r.do(r, do) }
func (r *recorder) State() State                          { return r.state }
func (r *recorder) Message(_ int, body []byte, do *Effects) {
	r.body = string(body)
	r.do(r, do)
}
func (r *recorder) Progress(peer int) (match, next uint64) { return uint64(peer), uint64(peer) + 1 }

// answers returns the answers of a program whose node does in each step what a function says.
func answers(t *testing.T, node *recorder, lines ...string) []string {
	t.Helper()
	program := Program{Name: "test", Version: "1", Options: []string{"a", "b"}, Start: func(start Start, _ *Effects) Node {
		node.start = start
		return node
	}}
	var output bytes.Buffer
	if err := serve(program, strings.NewReader(strings.Join(lines, "\n")+"\n"), &output, Config{}); err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(output.String(), "\n"), "\n")
}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

const (
	start = `{"start":{"node":2,"now":5,"voters":3,"heartbeat":50,"election_timeout":[150, 300],"luck":7,"options":{"a":1},` +
		`"term":4,"vote":3,"snapshot":{"last_index":8,"last_term":2,"state":"a \"name\""},` +
		`"log":[{"term":3},{"term":4,"command":"c1#5"},{"term":4,"members":{"voters":[1,2],"outgoing":[],"learners":[3]}}],"kept":"a\nb"}}`
	timer = `{"timer":{"node":2,"now":6,"timer":"election"}}`
)

func TestStart(t *testing.T) {
	node := &recorder{state: State{Term: 4, CommitIndex: 8, LastApplied: 8}}
	got := answers(t, node, `{"hello":{"protocol":1}}`, `{"run":{}}`, start)
	expect(t, got[0], `{"name":"test","version":"1","options":["a","b"],"transfer":false,"leases":false}`)
	expect(t, got[1], `{}`)
	expect(t, got[2], `{"effects":[{"restore":{"last_index":8,"last_term":2,"state":"a \"name\""}}]}`)
	s := node.start
	if s.Node != 2 || s.Voters != 3 || s.ElectionTimeout != [2]time.Duration{150, 300} || s.Luck != 7 ||
		s.Options["a"] != 1 || s.Term != 4 || s.Vote != 3 || s.Kept != "a\nb" || s.Snapshot.State != `a "name"` ||
		len(s.Log) != 3 || s.Log[1].Command != "c1#5" || s.Log[2].Members.Learners[0] != 3 {
		t.Errorf("read as %+v", s)
	}
}

func TestEffects(t *testing.T) {
	entries := []Entry{{Term: 2}, {Term: 2, Command: "c1#5"}}
	members := Members{Voters: []int{1, 2}}
	for want, do := range map[string]func(*Effects){
		`{"write":{"term":2,"vote":1,"from":4,"entries":[{"term":2},{"term":2,"command":"c1#5"}]}}`: func(do *Effects) {
			do.Write(Record{Term: 2, Vote: 1, From: 4, Entries: entries})
		},
		`{"write":{"snapshot":{"last_index":4,"last_term":2,"state":"x"}}}`: func(do *Effects) {
			do.Write(Record{Snapshot: &Snapshot{4, 2, "x"}})
		},
		`"sync",{"sync_async":7}`:                       func(do *Effects) { do.Sync(); do.SyncAsync(7) },
		`"set_election_timer"`:                          func(do *Effects) { do.SetElectionTimer() },
		`{"set_interval_timer":50}`:                     func(do *Effects) { do.SetTimer(Interval, 50) },
		`{"set_timer":[3,50]}`:                          func(do *Effects) { do.SetTimer(3, 50) },
		`{"cancel_timer":"interval"}`:                   func(do *Effects) { do.CancelTimer(Interval) },
		`{"cancel_timer":3}`:                            func(do *Effects) { do.CancelTimer(3) },
		`{"apply":{"from":4,"commands":[null,"c1#5"]}}`: func(do *Effects) { do.Apply(4, entries) },
		`{"reply":{"command":"c1#5","index":4}}`:        func(do *Effects) { do.Reply("c1#5", 4) },
		`{"refuse":{"command":"c1#5","leader":2}}`:      func(do *Effects) { do.Refuse("c1#5", 2) },
		`{"refuse":{"command":"c1#5"}}`:                 func(do *Effects) { do.Refuse("c1#5", 0) },
		`{"answer":"c1#6"},{"capture":"state 1"},{"keep":"\u000a"},"halt"`: func(do *Effects) {
			do.Answer("c1#6")
			do.Capture()
			do.Keep("\n")
			do.Halt()
		},
		`{"store_chunk":{"last_index":4,"number":1,"count":3}}`: func(do *Effects) { do.StoreChunk(4, 1, 3) },
		`{"transferred":{"to":2,"outcome":"elected"}}`:          func(do *Effects) { do.Transferred(2, Elected) },
		`{"transferred":{"to":2,"outcome":"gave_up"}}`:          func(do *Effects) { do.Transferred(2, GaveUp) },
		`{"members_changed":{"voters":[1,2]}},"change_refused"`: func(do *Effects) {
			do.MembersChanged(members)
			do.ChangeRefused()
		},
		`{"send":{"to":3,"kind":"request_vote","term":2,"log_position":[4,0],"message":null}}`: func(do *Effects) {
			do.LogPosition(4, 0)
			do.Send(Message{To: 3, Kind: RequestVote, Term: 2})
		},
		`{"send":{"to":3,"kind":"append_entries","term":2,"commit_index":1,"prev_log_index":4,"entries":2,"message":null}}`: func(do *Effects) {
			do.Send(Message{To: 3, Kind: AppendEntries, Term: 2, CommitIndex: 1, PrevLogIndex: 4, Entries: 2})
		},
		`{"send":{"to":3,"kind":"append_entries_reply","term":2,"granted":true,"acknowledged":4,"message":{"a":1}}}`: func(do *Effects) {
			do.Send(Message{To: 3, Kind: AppendEntriesReply, Term: 2, Granted: true, Acknowledged: 4, Body: []byte(`{"a":1}`)})
		},
		`{"send":{"to":3,"kind":"RequestPreVoteResponse","term":2,"granted":true,"message":null}}`: func(do *Effects) {
			do.Send(Message{To: 3, Kind: "RequestPreVoteResponse", Term: 2, Granted: true})
		},
	} {
		node := &recorder{state: State{Term: 4, CommitIndex: 8, LastApplied: 8}, do: func(_ *recorder, effects *Effects) { do(effects) }}
		expect(t, answers(t, node, start, timer)[1], `{"effects":[`+want+`]}`)
	}
}

func TestShowsOnlyWhatHasChanged(t *testing.T) {
	steps := 0
	node := &recorder{state: State{Term: 4, CommitIndex: 8, LastApplied: 8}}
	node.do = func(r *recorder, do *Effects) {
		if steps++; steps == 1 {
			r.state.Role = Leader
		}
		if steps == 3 {
			do.ShowLog(9, []Entry{{Term: 1}})
		}
	}
	got := answers(t, node, start, timer, timer, timer)
	leader := `"state":{"role":"leader","term":4,"commit_index":8,"last_applied":8`
	expect(t, got[1], `{`+leader+`},"progress":[[1,2],null,[3,4]]}`)
	expect(t, got[2], `{}`)
	expect(t, got[3], `{`+leader+`,"log":{"from":9,"entries":[{"term":1}]}}}`)
}

type leaseHolder struct{ *recorder }

func (leaseHolder) LeadsUnheard() time.Duration { return 300 }
func (leaseHolder) HasStrictLease() bool        { return true }

func TestShowsGuaranteesAndOnlyMembersProgress(t *testing.T) {
	node := leaseHolder{&recorder{state: State{Role: Leader, Members: &Members{Voters: []int{2}, Learners: []int{3}}}}}
	c := cluster{program: Program{Start: func(Start, *Effects) Node { return node }}}
	_, got, _ := strings.Cut(string(c.answered([]byte(start))), `"last_applied":0,`)
	expect(t, got, `"leads_unheard":300,"strict_lease":true,"members":{"voters":[2],"learners":[3]}},"progress":[null,null,[3,4]]}`+"\n")
}

func TestPanics(t *testing.T) {
	node := &recorder{do: func(*recorder, *Effects) { panic(`a "reason"`) }}
	got := answers(t, node, start, timer, `{"durable":{"node":2,"now":6,"token":1}}`, `{"timer":`, `{"run":{}}`)
	if !strings.HasPrefix(got[1], `{"panic":"a \"reason\"\u000a  at whitewater.TestPanics.func1 (run_test.go:`) {
		t.Error(got[1])
	}
	expect(t, got[2], `{"panic":"*whitewater.recorder has no method for the event durable"}`)
	if !strings.HasPrefix(got[3], `{"panic":"`) {
		t.Error(got[3])
	}
	expect(t, got[4], `{}`)
}

func TestMessages(t *testing.T) {
	node := &recorder{do: func(*recorder, *Effects) {}}
	for _, size := range []int{0, 1, 2, 3, 100_000} {
		data := bytes.Repeat([]byte{0xff, '"', '\n'}, size)[:size]
		message := Quote(data)
		answers(t, node, start, `{"message":{"from":1,"message":`+string(message)+`,"now":6,"node":2}}`)
		got, err := Unquote([]byte(node.body))
		if node.body != string(message) || !bytes.Equal(got, data) || err != nil {
			t.Errorf("%d bytes did not survive", size)
		}
	}
	answers(t, node, start, `{"message":{"node":2,"now":6,"from":1,"message": {"a":["}\"]",2]} }}`)
	expect(t, node.body, `{"a":["}\"]",2]}`)
}

func TestHelloListsQuorums(t *testing.T) {
	var hello line
	hello.raw("{")
	(&Config{Quorums: []Quorum{{4, 3, 2}, {6, 4, 3}}}).declare(&hello)
	if want := `{"quorums":[{"voters":4,"election":3,"commit":2},{"voters":6,"election":4,"commit":3}]`; string(hello) != want {
		t.Fatalf("got %s, want %s", hello, want)
	}
}

func TestHelloListsWaivers(t *testing.T) {
	c := cluster{program: Program{Name: "x"}, config: Config{Waivers: []Waiver{{Property: "terms_go_up", Reason: `a "b"`}}}}
	c.hello()
	if got := string(c.answer); !strings.Contains(got, `"waives":{"terms_go_up":"a \"b\""}`) {
		t.Errorf("hello is %s", got)
	}
}

type snapshotter struct{ *recorder }

func (snapshotter) SnapshotRequested(do *Effects) { do.Capture() }

func TestOperatorActions(t *testing.T) {
	var isReplacement bool
	c := cluster{
		program: Program{Start: func(_ Start, do *Effects) Node {
			isReplacement = do.HasReplacementDisk()
			return snapshotter{&recorder{}}
		}},
		config: Config{Snapshots: true, DetectsEmptyDisk: true, DetectsOutdatedDisk: true, ReusesIDs: true},
	}
	_, got, _ := strings.Cut(string(c.answered([]byte(`{"hello":{"protocol":1}}`))), `"leases":false,`)
	expect(t, got, `"snapshots":true,"detects_empty_disk":true,"detects_outdated_disk":true,"reuses_ids":true}`+"\n")
	for field, want := range map[string]bool{``: false, `,"replacement_disk":true`: true} {
		c.answered([]byte(`{"start":{"node":2,"voters":3` + field + `}}`))
		if isReplacement != want {
			t.Errorf("HasReplacementDisk is %v with the field %q", isReplacement, field)
		}
	}
	expect(t, string(c.answered([]byte(`{"take_snapshot":{"node":2,"now":6}}`))), `{"effects":[{"capture":"state 1"}]}`+"\n")
}

// session is a cluster in which node 1 has started.
type session struct {
	cluster
	node *recorder
}

const firstStart = `{"start":{"node":1,"now":0,"voters":4,"options":{"members":2}}}`

func newSession(config Config) *session {
	s := &session{node: &recorder{}}
	s.config, s.program.Start = config, func(Start, *Effects) Node { return changer{s.node} }
	s.send(firstStart)
	return s
}

func (s *session) send(event string) string {
	return strings.TrimSuffix(string(s.answered([]byte(event))), "\n")
}

// step returns the response to an event in which the node calls a function.
func (s *session) step(step func(*Effects)) string {
	s.node.do = func(_ *recorder, do *Effects) { step(do) }
	return s.send(`{"timer":{"node":1,"now":0,"timer":"interval"}}`)
}

func expectPanic(t *testing.T, response, part string) {
	t.Helper()
	if !strings.HasPrefix(response, `{"panic":`) || !strings.Contains(response, part) {
		t.Errorf("got %s, want a panic with %q", response, part)
	}
}

type changer struct{ *recorder }

func (changer) ChangeMembers(members Members, do *Effects) {
	if step := do.ChangeStep(); step != nil {
		members = step.Result
	}
	do.MembersChanged(members)
}

func TestChangeStepsStartFromTheReportedMembers(t *testing.T) {
	s := newSession(Config{ChangeSteps: true})
	change := func(step string) string {
		return s.send(`{"change_members":{"node":1,"now":0,"members":{"voters":[4]}` + step + `}}`)
	}
	expect(t, change(`,"step":{"kind":"add_voter","node":4}`), `{"effects":[{"members_changed":{"voters":[1,2,4]}}]}`)
	s.step(func(*Effects) { s.node.state.Members = &Members{Voters: []int{1, 3}, Learners: []int{2}} })
	for step, want := range map[string]string{
		`,"step":{"kind":"add_learner","node":4}`: `{"voters":[1,3],"learners":[2,4]}`,
		`,"step":{"kind":"promote","node":2}`:     `{"voters":[1,2,3]}`,
		`,"step":{"kind":"demote","node":1}`:      `{"voters":[3],"learners":[1,2]}`,
		`,"step":{"kind":"remove","node":2}`:      `{"voters":[1,3]}`,
		``:                                        `{"voters":[4]}`,
	} {
		expect(t, change(step), `{"effects":[{"members_changed":`+want+`}]}`)
	}
	expectPanic(t, newSession(Config{}).step(func(do *Effects) { do.ChangeStep() }), "needs Config.ChangeSteps")
}

func TestMembersThatChangeInPlaceAreShown(t *testing.T) {
	s, members := newSession(Config{}), &Members{Voters: []int{1}}
	const state = `{"state":{"role":"follower","term":0,"commit_index":0,"last_applied":0,"members":`
	expect(t, s.step(func(*Effects) { s.node.state.Members = members }), state+`{"voters":[1]}}}`)
	expect(t, s.step(func(*Effects) { members.Voters[0] = 2 }), state+`{"voters":[2]}}}`)
	expect(t, s.step(func(*Effects) { s.node.state.Members = &Members{Voters: []int{2}} }), `{}`)
}

func TestHelloListsWhatIsUntested(t *testing.T) {
	s := newSession(Config{Untested: []string{"late applying", "small windows"}})
	_, got, _ := strings.Cut(s.send(`{"hello":{"protocol":1}}`), `"leases":false,`)
	expect(t, got, `"untested":["late applying","small windows"]}`)
}

func TestHelloDeclaresAdapterFeatures(t *testing.T) {
	s := newSession(Config{MessageReferences: true, ChangeSteps: true, UnsupportedChanges: []Change{Demote, ReuseID}, TimeScale: 20})
	_, got, _ := strings.Cut(s.send(`{"hello":{"protocol":1}}`), `"leases":false,`)
	expect(t, got, `"message_references":true,"portable":true,"change_steps":true,"unsupported_changes":["demote","reuse_id"],"time_scale":20}`)
}

func TestPanicKeepsEarlierResponsesOfItsBatch(t *testing.T) {
	const event = `{"timer":{"slot":0,"more":true ,"node":2,"now":6,"timer":1}}`
	steps := 0
	node := &recorder{state: State{Term: 4, CommitIndex: 8, LastApplied: 8}, do: func(_ *recorder, do *Effects) {
		do.Sync()
		if steps++; steps == 2 {
			panic("second")
		}
	}}
	got := answers(t, node, start, event, event, timer)
	expect(t, got[1]+got[3], `{"effects":["sync"]}{"effects":["sync"]}`)
	expectPanic(t, got[2], "second")
}

// Without a module, or if its go line is below 1.21, recover returns nil for this panic.
func TestPanicWithNilIsReported(t *testing.T) {
	got := answers(t, &recorder{do: func(*recorder, *Effects) { panic(nil) }}, start, timer)
	if len(got) != 2 || !strings.HasPrefix(got[1], `{"panic":"`) || !strings.Contains(got[1], "run_test.go") {
		t.Errorf("got %q", got)
	}
}
