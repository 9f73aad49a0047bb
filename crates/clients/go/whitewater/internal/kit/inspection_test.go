package kit

import (
	"fmt"
	"testing"

	ww "whitewater"
	"whitewater/goroutines"
)

func TestNumberingsGiveTheSameView(t *testing.T) {
	none, a, b := entry{}, entry{Term: 1}, entry{Term: 2}
	name := "first"
	// Each node is inspected when it is new, with two entries, and after a snapshot of the first.
	for style, states := range map[string][3]Inspection{
		"from 1": {
			{Log: []entry{}}, {Log: []entry{a, b}},
			{Term: 2, VotedFor: 0, CommitIndex: 2, SnapshotIndex: 1, Log: []entry{b}},
		},
		"from 0": {
			{CommitIndex: -1, SnapshotIndex: -1, Log: []entry{}}, {SnapshotIndex: -1, Log: []entry{a, b}},
			{Term: 2, VotedFor: uint8(0), CommitIndex: 1, Log: []entry{b}},
		},
		"placeholder": {
			{ID: name, Log: []*entry{nil}}, {ID: name, Log: []*entry{nil, &a, &b}},
			{Term: 2, ID: name, VotedFor: &name, CommitIndex: 2, SnapshotIndex: 1, Log: []*entry{&a, &b}},
		},
		"placeholder until the snapshot": {
			{SnapshotIndex: -1, Log: []entry{none}}, {SnapshotIndex: -1, Log: []entry{none, a, b}},
			{Term: 2, VotedFor: 0, CommitIndex: 2, SnapshotIndex: 1, Log: []entry{b}},
		},
		"placeholder from the first entry on": {
			{Log: []entry{}}, {Log: []entry{none, a, b}},
			{Term: 2, VotedFor: 0, CommitIndex: 2, SnapshotIndex: 1, Log: []entry{a, b}},
		},
		"map": {
			{Log: map[uint64]entry{0: none}}, {Log: map[uint64]entry{2: b, 1: a, 0: none}},
			{Term: 2, VotedFor: 0, CommitIndex: 2, SnapshotIndex: 1, Log: map[uint64]entry{2: b, 1: a}},
		},
		"terms from 0": {
			{Term: -1, Log: []entry{}}, {Log: []entry{none, a}},
			{Term: 1, VotedFor: 0, CommitIndex: 2, SnapshotIndex: 1, Log: []entry{a}},
		},
	} {
		resetRun()
		s := &Server{Process: &goroutines.Process{Start: ww.Start{Node: 1}}}
		var v view
		for _, state := range states {
			s.raft = Raft{Inspect: func() Inspection { return state }, Snapshot: func(int, []byte) {}}
			v = s.inspect()
		}
		got := fmt.Sprint(v.term, v.vote, s.commitIndex, v.snapshotIndex, v.log.complete(nil))
		if want := fmt.Sprint(2, 1, 2, 1, []ww.Entry{{Term: 2}}); got != want {
			t.Errorf("%s: got %s, want %s", style, got, want)
		}
	}
	resetRun()
}

func TestCommitIndexIsRelativeOnlyIfItFallsByTheLengthOfTheSnapshot(t *testing.T) {
	defer resetRun()
	// CommitIndex is 3 before a snapshot of two entries, and later 4.
	for afterSnapshot, want := range map[int]uint64{0: 4, 1: 6, 2: 4, 3: 4} {
		resetRun()
		s := &Server{Process: &goroutines.Process{Start: ww.Start{Node: 1}}}
		for _, state := range []Inspection{
			{Log: []entry{}},
			{CommitIndex: 3, Log: make([]entry, 6)},
			{CommitIndex: afterSnapshot, SnapshotIndex: 2, Log: make([]entry, 4)},
			{CommitIndex: 4, SnapshotIndex: 2, Log: make([]entry, 4)},
		} {
			s.raft = Raft{Inspect: func() Inspection { return state }, Snapshot: func(int, []byte) {}}
			s.inspect()
		}
		if s.commitIndex != want {
			t.Errorf("%d after the snapshot: got %d, want %d", afterSnapshot, s.commitIndex, want)
		}
	}
}

func TestCommandIsFoundInAnyWrapping(t *testing.T) {
	const text = commandPrefix + "c1#2" + commandSuffix
	type put struct{ key, value string }
	for _, value := range []any{
		text, "SET k " + text, []byte(`{"v":"` + text + `"}`), &put{text, "v"}, []any{1, text}, map[string]any{"v": text},
	} {
		if got := clientCommand(value); got != "c1#2" {
			t.Errorf("%v: got %q", value, got)
		}
	}
	for _, value := range []any{nil, "no-op", -1, (*put)(nil)} {
		if got := clientCommand(value); got != "" {
			t.Errorf("%v: got %q", value, got)
		}
	}
}
