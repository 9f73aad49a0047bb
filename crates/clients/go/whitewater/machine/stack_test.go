package machine

import "testing"

func TestWaitReasonOmitsAnnotations(t *testing.T) {
	if got := waitReason("goroutine 7 [chan receive (durable), synctest bubble 1]:"); got != "chan receive" {
		t.Errorf("got %q", got)
	}
}
