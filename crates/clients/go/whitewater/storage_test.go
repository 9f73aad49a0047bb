package whitewater

import (
	"fmt"
	"strings"
	"testing"
)

func TestValuesAndRetainedEntriesRoundTrip(t *testing.T) {
	const retained = `[[1,{"term":0}],[4,{"term":2,"command":"c1#5"}]]`
	c := cluster{program: Program{Start: func(_ Start, do *Effects) Node {
		value := do.StoredValues()[`a"b`]
		expect(t, string(value), "x\x00\xff\n")
		do.SetValue(`a"b`, value)
		do.DeleteValue("old")
		do.Retain(do.RetainedEntries())
		do.UpdateRetained(2, 3, do.RetainedEntries())
		return &recorder{do: func(_ *recorder, do *Effects) { do.StoredValues() }}
	}}}
	start := `{"start":{"node":1,"values":{"a\"b":"x\u0000ÿ\n"},"retained":` + retained + `}}`
	expect(t, string(c.answered([]byte(start))),
		`{"effects":[{"set_value":["a\"b","x\u0000ÿ\u000a"]},{"set_value":["old",null]},{"retain":`+retained+
			`},{"update_retained":{"from":2,"to":3,"entries":`+retained+"}}]}\n")
	late := string(c.answered([]byte(`{"timer":{"node":1,"timer":1}}`)))
	if !strings.Contains(late, "only during Program.Start") {
		t.Errorf("reading the disk after the start gave %s", late)
	}
}

func TestConfigIsDeclaredAndNewRunIsCalled(t *testing.T) {
	runs := 0
	c := cluster{config: Config{NewRun: func() { runs++ }, ElectionTimer: OwnTimer, IndexOffset: 1, SkipsNoOps: true}}
	c.answered([]byte(`{"run":{}}`))
	hello := string(c.answered([]byte(`{"hello":{"protocol":1}}`)))
	if runs != 1 || !strings.Contains(hello, `"election_timer":"own","index_offset":1,"skips_no_ops":true`) {
		t.Errorf("%d runs, hello %s", runs, hello)
	}
}

func TestAttachmentsRoundTrip(t *testing.T) {
	const (
		snapshot = `"snapshot":{"last_index":4,"last_term":2,"state":"x","payload":"ÿ","members":{"voters":[1,2]}}`
		log      = `[{"term":2},{"term":2,"command":"c1#5","payload":"\u0000ÿ"}]`
		retained = `[[3,{"term":1,"payload":"below"}],[9,{"term":2}]]`
	)
	s := newSession(Config{})
	s.program.Start = func(start Start, do *Effects) Node {
		entries := do.StoredEntries()
		expect(t, fmt.Sprintf("%d %d %d %d", entries[0].Index, entries[1].Index, entries[2].Index, entries[3].Index), "3 5 6 9")
		expect(t, entries[2].Payload, "\x00\xff")
		payload, members := do.StoredSnapshot()
		do.WriteWith(Record{Snapshot: start.Snapshot, From: 5, Entries: start.Log}, Attachments{
			EntryPayloads: []string{entries[1].Payload, entries[2].Payload}, SnapshotPayload: payload, SnapshotMembers: members,
		})
		do.RetainWith(do.RetainedEntries(), []string{entries[0].Payload, entries[3].Payload})
		return &recorder{state: State{CommitIndex: 4, LastApplied: 4}}
	}
	expect(t, s.send(`{"start":{"node":1,`+snapshot+`,"log":`+log+`,"retained":`+retained+`}}`),
		`{"effects":[{"restore":{"last_index":4,"last_term":2,"state":"x"}},`+
			`{"write":{`+snapshot+`,"from":5,"entries":`+log+`}},{"retain":`+retained+`}]}`)
	expectPanic(t, newSession(Config{}).step(func(do *Effects) { do.RetainWith(nil, []string{"a"}) }), "1 payloads for 0 entries")
}

func TestFirstStartMeansNothingToRecover(t *testing.T) {
	s, got := newSession(Config{IndexOffset: 2}), ""
	s.program.Start = func(_ Start, do *Effects) Node {
		got = fmt.Sprint(do.IsFirstStart())
		for _, entry := range do.StoredEntries() {
			got += fmt.Sprint(" ", entry.Index)
		}
		return s.node
	}
	for fields, want := range map[string]string{
		`"term":0,"log":[]`: "true", `"term":1`: "false", `"log":[{"term":1}]`: "false 3", `"kept":"a"`: "false",
		`"snapshot":{"last_index":4}`: "false", `"values":{"a":""}`: "false", `"retained":[[1,{"term":0}]]`: "false 1",
		`"replacement_disk":true`: "false",
	} {
		s.send(`{"start":{"node":1,` + fields + `}}`)
		expect(t, fields+" "+got, fields+" "+want)
	}
}

func TestSizesAndBackgroundCapture(t *testing.T) {
	s := newSession(Config{FlowControl: true})
	if hello := s.send(`{"hello":{"protocol":1}}`); !strings.Contains(hello, `"flow_control":true`) {
		t.Errorf("hello %s", hello)
	}
	s.program.Start = func(_ Start, do *Effects) Node {
		entry, state := do.Sizes()
		do.SetPayloadSize(state - entry)
		do.CaptureInBackground(3)
		return &recorder{}
	}
	expect(t, s.send(`{"start":{"node":1,"sizes":{"entry":1,"state":5000000001}}}`),
		`{"effects":[{"set_payload_size":5000000000},{"capture_in_background":["state 1",3]}]}`)
	expect(t, s.send(`{"start":{"node":1}}`), `{"effects":[{"set_payload_size":0},{"capture_in_background":["state 2",3]}]}`)
	expectPanic(t, newSession(Config{}).step(func(do *Effects) { do.CaptureInBackground(Interval) }), "numbered")
}
