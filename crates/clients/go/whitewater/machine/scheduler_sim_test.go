//go:build whitewater

package machine

import (
	cryptorand "crypto/rand"
	"fmt"
	"hash/maphash"
	"math/rand"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const newYear = 1735689600_000

// runOnce runs a call in a new replica.
func runOnce(s scheduler, seed uint64, call func()) error {
	defer s.reset()
	s.begin(newYear, seed)
	return (&process{scheduler: s}).run("Apply", call)
}

func TestCallDependsOnlyOnItsClockAndSeed(t *testing.T) {
	s := newScheduler()
	observe := func(seed uint64) (text string) {
		runOnce(s, seed, func() {
			if time.Sleep(time.Minute); time.Now().UnixMilli() != newYear+60_000 {
				t.Errorf("the clock reads %v", time.Now())
			}
			text = fmt.Sprint(rand.Int(), cryptorand.Text())
			for key := range map[int]bool{1: true, 2: true, 3: true, 4: true, 5: true} {
				text += fmt.Sprint(key)
			}
		})
		return text
	}
	if a, b, c := observe(1), observe(2), observe(1); a == b || a != c {
		t.Errorf("seed 1: %s, seed 2: %s, seed 1: %s", a, b, c)
	}
}

func TestTickerDoesNotHideADeadlock(t *testing.T) {
	err := runOnce(newScheduler(), 1, func() {
		go func() {
			for range time.Tick(time.Millisecond) {
			}
		}()
		<-make(chan int)
	})
	if fmt.Sprint(err) != "Apply blocks forever (chan receive)" {
		t.Errorf("got %v", err)
	}
}

func TestResetStopsTimersAndKeepsChannels(t *testing.T) {
	s := newScheduler()
	var global chan int
	var timer *time.Timer
	runOnce(s, 1, func() {
		global = make(chan int, 1)
		timer = time.AfterFunc(time.Second, func() { panic("a timer of the old replica fired") })
	})
	err := runOnce(s, 1, func() {
		time.Sleep(time.Minute)
		timer.Stop()
		global <- 1
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFileChangesAreCrashPoints(t *testing.T) {
	s := newScheduler()
	// The points are after the creation, the write and the rename. After the last change the call has ended.
	for point, want := range map[int]string{1: "new=", 2: "new=x", 3: "db=x", 4: ""} {
		dir, copied, elsewhere := t.TempDir(), t.TempDir(), t.TempDir()
		var points crashPoints
		var crashed bool
		var err error
		points.arm(dir, point, func() { crashed, err = true, copyFolder(dir, copied) })
		runOnce(s, 1, func() {
			os.WriteFile(filepath.Join(dir, "new"), []byte("x"), 0o600)
			os.WriteFile(filepath.Join(elsewhere, "log"), []byte("x"), 0o600)
			os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, "db"))
			os.Remove(filepath.Join(dir, "db"))
		})
		points.disarm()
		got := ""
		for _, name := range []string{"new", "db"} {
			if text, err := os.ReadFile(filepath.Join(copied, name)); err == nil {
				got += name + "=" + string(text)
			}
		}
		if got != want || crashed != (want != "") || err != nil {
			t.Errorf("point %d: got %q, %v, %v; want %q", point, got, crashed, err, want)
		}
	}
}

func TestOneCallGetsDistinctTemporaryNamesAndHashSeeds(t *testing.T) {
	dir := t.TempDir()
	runOnce(newScheduler(), 1, func() {
		for i := 0; i < 3; i++ {
			if _, err := os.MkdirTemp(dir, ""); err != nil {
				t.Error(err)
			}
		}
		if a, b := maphash.MakeSeed(), maphash.MakeSeed(); a == b {
			t.Errorf("two seeds are both %v", a)
		}
	})
}

func TestMapWithPointerKeysCanBeRefilledForever(t *testing.T) {
	s, handles := newScheduler(), map[*int]bool{}
	for seed := uint64(0); seed < 10_000; seed++ {
		runOnce(s, seed, func() {
			for len(handles) < 20 {
				handles[new(int)] = true
			}
			for handle := range handles {
				delete(handles, handle)
			}
		})
	}
	if len(handles) != 0 {
		t.Errorf("%d keys are left", len(handles))
	}
}
