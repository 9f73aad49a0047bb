package store

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// recorder implements every part. A call whose text is a key of fail runs that function.
type recorder struct {
	calls []string
	state State
	fail  map[string]func() error
}

func (r *recorder) record(format string, args ...any) error {
	call := fmt.Sprintf(format, args...)
	r.calls = append(r.calls, call)
	if fail := r.fail[call]; fail != nil {
		return fail()
	}
	return nil
}

func (r *recorder) Load() (State, error)             { return r.state, r.record("load") }
func (r *recorder) Vote(term, vote uint64) error     { return r.record("vote %d %d", term, vote) }
func (r *recorder) Append(entries []Entry) error     { return r.record("append %v", entries) }
func (r *recorder) Truncate(index uint64) error      { return r.record("truncate %d", index) }
func (r *recorder) Compact(index, term uint64) error { return r.record("compact %d %d", index, term) }
func (r *recorder) Snapshot(s Snapshot) error        { return r.record("snapshot %v", s) }
func (r *recorder) Sync() error                      { return r.record("sync") }
func (r *recorder) Close() error                     { return r.record("close") }

func (r *recorder) spec() Spec[*recorder] {
	return Spec[*recorder]{Open: func(dir string) (*recorder, error) { return r, r.record("open %s", dir) }}
}

const (
	hello = `{"call":"hello","protocol":1}`
	open  = `{"call":"open","dir":"d"}`
	fsync = `{"call":"sync"}`
)

func exchange[S Store](t *testing.T, spec Spec[S], requests ...string) []string {
	t.Helper()
	var out strings.Builder
	if err := (&server[S]{spec: spec}).serve(strings.NewReader(strings.Join(requests, "\n")), &out); err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(out.String()), "\n")
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func expectText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%s lacks %q", got, want)
	}
}

func TestRequestsReachTheirMethods(t *testing.T) {
	r := &recorder{}
	exchange(t, r.spec(), open,
		`{"call":"vote","term":1,"vote":2}`,
		`{"call":"append","entries":[{"index":2,"term":1,"data":"a\u0000ÿ"}]}`,
		`{"call":"truncate","index":2}`,
		`{"call":"snapshot","snapshot":{"index":3,"term":1,"data":"b"}}`,
		`{"call":"compact","index":3,"term":1,"unknown":true}`,
		fsync, open, `{"call":"close"}`)
	expect(t, r.calls, "open d", "load", "vote 1 2", "append [{2 1 [97 0 255]}]", "truncate 2", "snapshot {3 1 [98]}",
		"compact 3 1", "sync", "close", "open d", "load", "close")
}

func TestResponsesCarryDeclarationsAndState(t *testing.T) {
	spec := (&recorder{state: State{2, 3, &Snapshot{1, 1, nil}, []Entry{{2, 2, []byte("a\xff")}}}}).spec()
	spec.Atomic, spec.Retries, spec.Limits = true, true, Limits{MaxTerm: 999, Binary: No}
	expect(t, exchange(t, spec, hello, open),
		`{"reply":"hello","name":"store.recorder","parts":["vote","log","snapshot"],"atomic":true,"retries":true,`+
			`"revision":2,"limits":{"max_term":999,"binary":false}}`,
		`{"reply":"open","term":2,"vote":3,"snapshot":{"index":1,"term":1,"data":""},`+
			`"log":[{"index":2,"term":2,"data":"aÿ"}]}`)
}

type onlyVote struct {
	Store
	VoteStore
}

type wrongSignature struct{ onlyVote }

func (wrongSignature) Append(Entry) {}

func TestPartsFollowTheMethods(t *testing.T) {
	for _, test := range []struct {
		store  reflect.Type
		chosen []Part
		want   string
	}{
		{typeOf[onlyVote](), nil, "[vote] <nil>"},
		{typeOf[*recorder](), []Part{LogPart}, "[log] <nil>"},
		{typeOf[wrongSignature](), []Part{VotePart}, "[vote] <nil>"},
		{typeOf[wrongSignature](), nil, "does not implement store.LogStore"},
		{typeOf[onlyVote](), []Part{SnapshotPart}, "does not implement store.SnapshotStore"},
		{typeOf[onlyVote](), []Part{"votes"}, "unknown part"},
		{typeOf[Store](), nil, "stores nothing"},
	} {
		expectText(t, fmt.Sprintln(selectParts(test.store, test.chosen)), test.want)
	}
}

func TestHelloRefusesABadSetup(t *testing.T) {
	expectText(t, exchange(t, Spec[*recorder]{}, hello)[0], "Spec.Open is nil")
	expectText(t, exchange(t, (&recorder{}).spec(), `{"call":"hello","protocol":2}`)[0], "update the folder")
}

func TestStoreThatFailsToLoadIsClosed(t *testing.T) {
	r := &recorder{state: State{Term: 1}, fail: map[string]func() error{"load": func() error { return errors.New("torn") }}}
	expect(t, exchange(t, r.spec(), open, fsync, `{"call":"close"}`),
		`{"reply":"open","error":"torn"}`,
		`{"reply":"sync","error":"received \"sync\", but the store is not open"}`,
		`{"reply":"close"}`)
	expect(t, r.calls, "open d", "load", "close")
}

func TestOnlyAPanicEndsTheStore(t *testing.T) {
	for want, test := range map[string]struct {
		fail  func() error
		calls string
	}{
		"without a message":   {func() error { return errors.New("") }, "sync sync close"},
		"panic: no space":     {func() error { panic("no space") }, "sync close"},
		"ended its goroutine": {func() error { runtime.Goexit(); return nil }, "sync close"},
	} {
		r := &recorder{fail: map[string]func() error{"sync": test.fail}}
		responses := exchange(t, r.spec(), open, fsync, fsync, open)
		expectText(t, responses[1], want)
		expectText(t, responses[2], want)
		expect(t, responses[3:], `{"reply":"open"}`)
		expectText(t, strings.Join(r.calls, " "), "load "+test.calls+" open d")
	}
}

func TestLockThatAPanicHoldsDoesNotBlockClose(t *testing.T) {
	var lock sync.Mutex
	r := &recorder{fail: map[string]func() error{
		"sync":  func() error { lock.Lock(); panic("locked") },
		"close": func() error { lock.Lock(); return nil },
	}}
	expectText(t, exchange(t, r.spec(), open, fsync, `{"call":"close"}`)[2], "panic: locked")
	lock.Unlock()
}

func TestServerContinuesAfterAPanicInOpenOrClose(t *testing.T) {
	for call, test := range map[string]struct {
		failed int
		calls  string
	}{
		"open d": {0, "open d open d load sync"},
		"load":   {0, "open d load close open d load sync"},
		"close":  {1, "open d load close open d load sync"},
	} {
		r := &recorder{}
		r.fail = map[string]func() error{call: func() error { r.fail = nil; panic("once") }}
		responses := exchange(t, r.spec(), open, `{"call":"close"}`, open, fsync)
		expectText(t, responses[test.failed], "panic: once")
		expect(t, responses[2:], `{"reply":"open"}`, `{"reply":"sync"}`)
		expectText(t, strings.Join(r.calls, " "), test.calls)
	}
}

func TestPanicOfAnEarlierStoreDoesNotFailOpen(t *testing.T) {
	r := &recorder{fail: map[string]func() error{"close": func() error { panic("late") }}}
	expect(t, exchange(t, r.spec(), open, open, fsync), `{"reply":"open"}`, `{"reply":"open"}`, `{"reply":"sync"}`)
}
