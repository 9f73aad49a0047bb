package program

import (
	"runtime"
	"strings"
	"testing"
)

func TestTraceKeepsOnlyTheUsersFrames(t *testing.T) {
	trace := `goroutine 7 [chan receive (durable), synctest bubble 1]:
strings.Map(...)
	` + standardLibrary() + `strings/strings.go:10
example.com/store%2ev2.(*fsm).Apply(0xc000010000, {0x1, 0x2})
	/src/store/fsm.go:12 +0x1d
whitewater/machine.(*task).run(0xc000020000)
	/src/whitewater/machine/process.go:60 +0x2e
created by example.com/store.New in goroutine 1
	/src/store/fsm.go:5 +0x3f`
	if got := UserFrames(trace); got != "\n  at store.v2.(*fsm).Apply (fsm.go:12)" {
		t.Errorf("got %q", got)
	}
}

func TestPanicWithNilIsNotTakenForGoexit(t *testing.T) {
	for want, call := range map[string]func(){"panic: ": func() { panic(nil) }, goexitMessage: runtime.Goexit} {
		errs := make(chan error)
		go func(call func()) {
			defer func() {
				_ = recover()
				errs <- GoexitError()
			}()
			call()
		}(call)
		if got := (<-errs).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
