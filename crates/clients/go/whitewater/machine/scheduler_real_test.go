//go:build !whitewater

package machine

import (
	"fmt"
	"testing"
	"time"
)

func TestBlockedCallIsAnErrorButASleepingOneIsNot(t *testing.T) {
	p := process{scheduler: realScheduler{deadlockAfter: 5 * time.Millisecond}}
	if err := p.run("Apply", func() { time.Sleep(30 * time.Millisecond) }); err != nil {
		t.Error(err)
	}
	never := make(chan int)
	defer close(never)
	if err := p.run("Apply", func() { <-never }); fmt.Sprint(err) != "Apply blocks forever (chan receive)" {
		t.Errorf("got %v", err)
	}
}
