package dragonboat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"whitewater/machine"
)

type Entry struct {
	Index  uint64
	Cmd    []byte
	Result struct{}
}

// spy is an on-disk machine that records its calls.
type spy struct {
	calls  []string
	stop   <-chan struct{}
	update func([]Entry) ([]Entry, error)
}

func (s *spy) record(call ...any) error {
	select {
	case <-s.stop:
		call = append(call, "(stopping)")
	default:
	}
	s.calls = append(s.calls, fmt.Sprint(call...))
	return nil
}

func (s *spy) Open(stop <-chan struct{}) (uint64, error) {
	s.stop = stop
	return 4, s.record("Open")
}

func (s *spy) Update(entries []Entry) ([]Entry, error) {
	if s.update != nil {
		return s.update(entries)
	}
	return entries, s.record("Update", entries[0].Index, "+", len(entries))
}

func (s *spy) Sync() error                                          { return s.record("Sync") }
func (s *spy) PrepareSnapshot() (any, error)                        { return nil, s.record("Prepare") }
func (s *spy) SaveSnapshot(any, io.Writer, <-chan struct{}) error   { return s.record("Save") }
func (s *spy) RecoverFromSnapshot(io.Reader, <-chan struct{}) error { return s.record("Recover") }
func (s *spy) Close() error                                         { return s.record("Close") }

func start(t *testing.T, s *spy) (machine.Spec[*spy], machine.Calls[*spy]) {
	spec, calls, err := adapt(machine.Spec[*spy]{New: func(*machine.Env) *spy { return s }})
	if err != nil {
		t.Fatal(err)
	}
	spec.New(&machine.Env{})
	return spec, calls
}

func expectText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%v lacks %q", got, want)
	}
}

func panicOf(call func()) (value any) {
	defer func() { value = recover() }()
	call()
	return nil
}

func TestOnDiskMachineGetsTheLibrarysCalls(t *testing.T) {
	s := &spy{}
	spec, calls := start(t, s)
	calls.Apply(s, []machine.Entry{{Index: 5}, {Index: 6}, {Index: 8}}, func(any) {})
	saved, _ := calls.Snapshot(s)
	expectText(t, saved.Persist(io.Discard), "<nil>")
	saved.Release()
	expectText(t, calls.Restore(s, 9, 1, bytes.NewReader(calls.SnapshotHeader())), "<nil>")
	calls.Apply(s, []machine.Entry{{Index: 10}}, func(any) {})
	unsaved, _ := calls.Snapshot(s)
	unsaved.Release()
	spec.Close(s)
	expectText(t, s.calls, "[Open Sync Update5+2 Update8+1 Prepare Sync Save Sync Recover Sync Update10+1 Prepare Save Close(stopping)]")
	expectText(t, fmt.Sprint(spec.Durable, spec.Applied(s)), "true 4")
}

func TestWrongResponseToABatchStopsTheNode(t *testing.T) {
	for want, update := range map[string]func([]Entry) ([]Entry, error){
		"Update: full":        func(e []Entry) ([]Entry, error) { return e, errors.New("full") },
		"1 of 2 entries":      func(e []Entry) ([]Entry, error) { return e[:1], nil },
		"index 0 for entry 5": func(e []Entry) ([]Entry, error) { return make([]Entry, len(e)), nil },
	} {
		s := &spy{update: update}
		_, calls := start(t, s)
		expectText(t, panicOf(func() { calls.Apply(s, []machine.Entry{{Index: 5}, {Index: 6}}, func(any) {}) }), want)
	}
}

func TestBatchIsNotValidAfterUpdate(t *testing.T) {
	var kept []Entry
	s := &spy{update: func(e []Entry) ([]Entry, error) { kept = e; return e, nil }}
	_, calls := start(t, s)
	calls.Apply(s, []machine.Entry{{Index: 5, Command: []byte("x")}}, func(any) {})
	expectText(t, kept, "[{0 [] {}}]")
}

type wrongSync struct{ *spy }

func (wrongSync) Sync() {}

func errorOf[M any](spec machine.Spec[M]) error {
	_, _, err := adapt(spec)
	return err
}

func TestWrongSpecIsExplained(t *testing.T) {
	expectText(t, errorOf(machine.Spec[spy]{}), "returns dragonboat.spy, which has no method Update")
	expectText(t, errorOf(machine.Spec[wrongSync]{}), "IOnDiskStateMachine needs Sync() (error)")
	expectText(t, errorOf(machine.Spec[*spy]{}), "Spec.New is nil")
	withApplied, _ := start(t, &spy{})
	expectText(t, errorOf(withApplied), "Spec.Applied is set")
}

type caused struct{ cause error }

func (c caused) Error() string { return "save" }
func (c caused) Cause() error  { return c.cause }

func TestOnlyV4RecognizesAWrappedError(t *testing.T) {
	stopped, other := errors.New(stoppedText), errors.New("busy")
	for err, want := range map[error]string{
		nil:                                 "false false",
		stopped:                             "true true",
		fmt.Errorf("save: %w", stopped):     "false true",
		fmt.Errorf("save: %v", stopped):     "false false",
		caused{stopped}:                     "false true",
		errors.Join(stopped):                "false true",
		errors.Join(other, caused{stopped}): "false true",
		caused{errors.Join(other, stopped)}: "false true",
		errors.Join(other, other):           "false false",
	} {
		expectText(t, fmt.Sprint(api{isV3: true}.recognizes(err, stoppedText), api{}.recognizes(err, stoppedText)), want)
	}
	expectText(t, explainJoined(errors.Join(other, stopped)), "on its own")
}

func TestJoinedErrorNeedsARecentErrorsModule(t *testing.T) {
	for file, want := range map[string]bool{
		"mod/github.com/cockroachdb/errors@v1.9.0/errutil/utilities.go":  false,
		"mod/github.com/cockroachdb/errors@v1.11.1/errutil/utilities.go": true,
		"vendor/github.com/cockroachdb/errors/errutil/utilities.go":      false,
		"go/src/errors/errors.go":                                        true,
	} {
		expectText(t, followsJoins(file), fmt.Sprint(want))
	}
	expectText(t, sourceFile(errors.New("")), "errors/errors.go")
}

func TestNewNodeMustOpenAtIndexZero(t *testing.T) {
	spec, _ := start(t, &spy{})
	expectText(t, panicOf(func() { spec.New(&machine.Env{Dir: t.TempDir()}) }), "index 4 for an empty Env.Dir")
}

func TestLastBytesComeWithEOF(t *testing.T) {
	data := storedData{strings.NewReader("state")}
	expectText(t, fmt.Sprint(data.Read(make([]byte, 2))), "2 <nil>")
	expectText(t, fmt.Sprint(data.Read(make([]byte, 4))), "3 EOF")
	// A read that ends exactly at the end, as that of a fixed size does, has no error.
	expectText(t, fmt.Sprint(storedData{strings.NewReader("state")}.Read(make([]byte, 5))), "5 <nil>")
}

func TestFilesThatTheLibraryRefuses(t *testing.T) {
	var files snapshotFiles
	defer files.release()
	path := filepath.Join(t.TempDir(), "table")
	added := collection{{ID: 3, path: path}}
	expectText(t, panicOf(func() { added.AddFile(3, path, nil) }), "used twice")
	expectText(t, files.link(added), "file 3 must be readable")
	expectText(t, os.WriteFile(path, nil, 0o600), "<nil>")
	expectText(t, files.link(added), "file 3 is empty")
}
