package machine

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// journal holds its lock from Snapshot until Release.
type journal struct {
	mutex    sync.Mutex
	env      *Env
	text     string
	releases int
}

func (j *journal) apply(command string) any {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	switch command {
	case "p":
		panic("planted")
	case "x":
		runtime.Goexit()
	case "e":
		return errors.New("rejected")
	}
	j.text += command
	if j.env.Dir != "" {
		os.WriteFile(filepath.Join(j.env.Dir, "journal"), []byte(j.text), 0o600)
		j.env.CrashPoint()
	}
	return &j.text
}

var journalCalls = Calls[*journal]{
	Apply: func(j *journal, entries []Entry, respond func(any)) {
		for _, entry := range entries {
			if entry.Voters == nil {
				respond(j.apply(string(entry.Command)))
			}
		}
	},
	Snapshot: func(j *journal) (Snapshot, error) {
		if j.text == "" {
			return Snapshot{}, errors.New("empty")
		}
		j.mutex.Lock()
		persist := func(w io.Writer) error {
			_, err := io.WriteString(w, j.text)
			return err
		}
		return Snapshot{persist, func() { j.releases++; j.mutex.Unlock() }}, nil
	},
	Restore: func(j *journal, _, _ uint64, data io.Reader) error {
		text, err := io.ReadAll(data)
		j.text = string(text)
		return err
	},
}

func journalSpec() Spec[*journal] {
	return Spec[*journal]{
		New:     func(env *Env) *journal { return &journal{env: env} },
		Command: func(r *Random, _ *journal) []byte { return JSON(r.Serial) },
	}
}

// converse checks a script of requests, each followed by the start of its response.
func converse(t *testing.T, spec Spec[*journal], script ...string) {
	t.Helper()
	var in, out strings.Builder
	for i := 0; i < len(script); i += 2 {
		in.WriteString(script[i] + "\n")
	}
	if err := newServer(spec, journalCalls).serve(strings.NewReader(in.String()), &out); err != nil {
		t.Fatal(err)
	}
	for i, got := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		if want := script[2*i+1]; !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got %s\nwant %s", script[2*i], got, want)
		}
	}
}

const (
	start  = `{"call":"start"}`
	applyA = `{"call":"apply","entries":[{"command":"YQ=="}]}`
)

func TestCalls(t *testing.T) {
	spec := journalSpec()
	spec.State = func(j *journal) any { return j.text }
	spec.Describe = func(command []byte) string { return "add " + string(command) }
	spec.Invariant = func(j *journal) error {
		if j.text == "5" {
			return errors.New("five")
		}
		return nil
	}
	converse(t, spec,
		`{"call":"hello","protocol":1}`, `{"reply":"hello","name":"machine.journal"`,
		start, `{"reply":"start","state":""}`,
		`{"call":"snapshot"}`, `{"reply":"snapshot","declined":"empty"}`,
		`{"call":"generate","serial":5}`, `{"reply":"generate","command":"NQ==","text":"add 5"}`,
		`{"call":"apply","entries":[{"command":"YQ=="},{"command":"ZQ=="},{"command":"YQ=="}]}`,
		`{"reply":"apply","state":"aa","results":["a",{"error":"rejected"},"aa"]}`,
		`{"call":"restore","data":"NQ=="}`, `{"reply":"restore","state":"5","invariant":"five"}`,
		`{"call":"stop"}`, `{"reply":"stop"}`)
}

func TestLockedSnapshotIsPersistedEarlyAndAlwaysReleased(t *testing.T) {
	converse(t, journalSpec(),
		start, `{"reply":"start"`,
		applyA, `{"reply":"apply"`,
		`{"call":"snapshot"}`, `{"reply":"snapshot"}`,
		`{"call":"snapshot"}`, `{"reply":"snapshot"}`,
		applyA, `{"reply":"apply","state":{"text":"aa","releases":2}`,
		`{"call":"persist"}`, `{"reply":"persist","data":"YQ=="}`,
		applyA, `{"reply":"apply","state":{"text":"aaa","releases":2}`)
}

func TestFailuresBecomeErrors(t *testing.T) {
	converse(t, journalSpec(),
		`{"call":"hello","protocol":2}`, `{"reply":"hello","error":"this client speaks protocol 1`,
		applyA, `{"reply":"apply","error":"received \"apply\" before`,
		start, `{"reply":"start"`,
		`{"call":"apply","entries":[{"voters":[1]}]}`, `{"reply":"apply","error":"a batch must have one response`,
		`{"call":"apply","entries":[{"command":"cA=="}]}`, `{"reply":"apply","error":"panic: planted`,
		start, `{"reply":"start","state"`,
		`{"call":"apply","entries":[{"command":"eA=="}]}`, `{"reply":"apply","error":"the call ended its goroutine`)
	converse(t, Spec[*journal]{}, `{"call":"hello","protocol":1}`, `{"reply":"hello","error":"Spec.New is nil`)
}

func TestStartListsOmittedFieldsThatCouldHoldData(t *testing.T) {
	type worker struct {
		mutex          sync.Mutex
		env            *Env
		pending, ready chan string
		done           chan struct{}
		hooks          map[string]func()
	}
	spec := journalSpec()
	spec.State = func(*journal) any {
		w := &worker{pending: make(chan string, 1), ready: make(chan string)}
		return []*worker{w, w}
	}
	converse(t, spec, start,
		`{"reply":"start","state":[{},{}],"omitted":["worker.pending (chan string)","worker.hooks (map[string]func())"]}`)
}

func TestSomeRestoresHaveShortReads(t *testing.T) {
	calls := journalCalls
	calls.Restore = func(_ *journal, _, _ uint64, data io.Reader) error {
		if count, _ := data.Read(make([]byte, 64)); count != 4 {
			return errors.New("truncated")
		}
		return nil
	}
	s, failures := newServer(journalSpec(), calls), 0
	defer s.discard()
	for seed := uint64(0); seed < 20; seed++ {
		s.answer(&request{Call: "start"})
		got := s.answer(&request{Call: "restore", Seed: seed, Data: []byte("data")})
		failures += strings.Count(string(got), "the reads were short")
	}
	if failures == 0 || failures == 20 {
		t.Errorf("%d of 20 restores had short reads", failures)
	}
}

func TestOversizedState(t *testing.T) {
	spec := journalSpec()
	spec.State = func(*journal) any { return make([]byte, 5<<20) }
	converse(t, spec, start, `{"reply":"start","state_too_large":true}`)
}

func TestCrashCopiesTheFolderAndFinishesTheCall(t *testing.T) {
	dir, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	spec := journalSpec()
	spec.State = func(j *journal) any { return len(j.text) }
	spec.Result = func(any) any { return 0 }
	crashAt := func(point string) string {
		return `{"call":"apply","entries":[{"command":"YQ=="},{"command":"Yg=="}],"crash":{"at":` + point +
			`,"dir":` + strconv.Quote(copied) + `}}`
	}
	afterFirstEntry := "1"
	if newScheduler().simulated() {
		afterFirstEntry = "2" // The first point is inside WriteFile.
	}
	converse(t, spec,
		`{"call":"start","dir":`+strconv.Quote(dir)+`}`, `{"reply":"start"`,
		crashAt("99"), `{"reply":"apply","state":2,"results":[0,0]}`,
		crashAt(afterFirstEntry), `{"reply":"apply","state":4,"results":[0,0],"crashed":true}`,
		applyA, `{"reply":"apply","state":5,"results":[0]}`)
	if text, err := os.ReadFile(filepath.Join(copied, "journal")); string(text) != "aba" {
		t.Errorf("got %q, %v", text, err)
	}
}
