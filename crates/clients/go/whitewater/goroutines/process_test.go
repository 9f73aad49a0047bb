package goroutines

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	ww "whitewater"
)

// echo replies with the request.
type echo struct {
	Server
	served []any
}

func (e *echo) Serve(_ int, request any) (any, ww.Message) {
	e.served = append(e.served, request)
	return request, ww.Message{}
}

func started(c *cluster) *Process {
	p := &Process{Do: &ww.Effects{}, cluster: c, server: &echo{}, booted: make(chan struct{})}
	close(p.booted)
	return p
}

func deliver(t *testing.T, p *Process, wantServed string, packets ...int) {
	t.Helper()
	for _, index := range packets {
		p.receive(1, p.cluster.packet([]byte(fmt.Sprint(index))))
	}
	if got := fmt.Sprint(p.server.(*echo).served); got != wantServed {
		t.Errorf("after %v: served %s, want %s", packets, got, wantServed)
	}
}

func TestStreamServesInOrderUntilThePeerRestarts(t *testing.T) {
	c := &cluster{}
	stream, peer := started(c).Dial(2), started(c)
	for i := 0; i < 4; i++ {
		stream.Go(ww.Message{}, i)
	}
	deliver(t, peer, "[]", 2, 1)
	deliver(t, peer, "[0 1 2]", 0, 0, 1)
	deliver(t, started(c), "[]", 3)
}

func TestRepliesReachOnlyTheCallingProcess(t *testing.T) {
	for drop, served := range map[bool]string{false: "[a a]", true: "[a]"} {
		c := &cluster{config: Config{DropDuplicates: drop}}
		caller := started(c)
		call := caller.Go(ww.Message{}, "a")
		deliver(t, started(c), served, 0, 0)
		if deliver(t, started(c), "[]", 1); call.Wait(0) != nil {
			t.Error("another process completed the call")
		}
		if deliver(t, caller, "[]", 1, 1); call.Wait(0) != "a" {
			t.Error("the reply did not arrive")
		}
	}
}

func TestOnlyChangesAreWritten(t *testing.T) {
	log, other := []ww.Entry{{Term: 1}, {Term: 1}}, []ww.Entry{{Term: 1}, {Term: 2}}
	matching, conflicting := ww.Snapshot{LastIndex: 11, LastTerm: 1}, ww.Snapshot{LastIndex: 11, LastTerm: 2}
	p := started(&cluster{config: Config{Client: ww.Config{IndexOffset: 10}}})
	p.written = Disk{Term: 2, Log: log}
	for _, test := range []struct {
		disk Disk
		want ww.Record
	}{
		{Disk{Term: 2, Vote: 3, Log: log}, ww.Record{Term: 2, Vote: 3}},
		{Disk{Term: 2, Log: other}, ww.Record{From: 12, Entries: other[1:]}},
		{Disk{Term: 2}, ww.Record{From: 11}},
		{Disk{Term: 2, Snapshot: matching, Log: log[1:]}, ww.Record{Snapshot: &matching}},
		{Disk{Term: 2, Snapshot: conflicting}, ww.Record{Snapshot: &conflicting, From: 12}},
	} {
		if got := p.changes(test.disk); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%+v: got %+v, want %+v", test.disk, got, test.want)
		}
	}
}

// inline is a scheduler without timers, for functions that do not block.
type inline struct{ scheduler }

func (inline) Step(_ int64, f func()) int64 {
	if f != nil {
		f()
	}
	return 0
}

func (e *echo) State() ww.State { return ww.State{} }

func TestPreVoteWaitsForOverdueTimers(t *testing.T) {
	for _, test := range []struct {
		kind   ww.Kind
		wakeAt time.Duration
		waits  bool
	}{{"PreVote", 1, true}, {"PreVote", 3, false}, {"PreVote", 0, false}, {"RequestVote", 1, false}} {
		c := &cluster{}
		started(c).Go(ww.Message{Kind: test.kind}, "a")
		n := node{started(c)}
		n.scheduler, n.offset, n.nextTimer = inline{}, 2, test.wakeAt
		n.Message(1, []byte("0"), nil)
		if waits := len(n.server.(*echo).served) == 0; waits != test.waits {
			t.Errorf("%+v: waits = %v", test, waits)
		}
		n.Timer(wakeTimer, nil)
		n.Timer(wakeTimer, nil)
		deliver(t, n.Process, "[a]")
	}
}

// poller is a scheduler with one goroutine that sleeps for 10 ns at a time.
type poller struct {
	inline
	next  int64
	woken []int64
}

func (p *poller) Step(now int64, f func()) int64 {
	if now >= p.next {
		p.next, p.woken = now+10, append(p.woken, now)
	}
	p.inline.Step(now, f)
	return p.next
}

func TestPostponedTimersFireAtTheirOwnTimes(t *testing.T) {
	for _, test := range []struct {
		interval, now, wakeAt time.Duration
		woken                 string
	}{
		{0, 10, 10, "[0 10]"},
		{35, 35, 35, "[0 10 20 30]"},
		{35, 1000, 35, "[0 10 20 30 1000]"}, // After a pause, the missed sleeps are not made up.
	} {
		n, sleeper := node{started(&cluster{config: Config{MinWakeInterval: test.interval}})}, &poller{}
		n.scheduler, n.rate = sleeper, normalRate
		if n.Timer(wakeTimer, nil); n.wakeAt != test.wakeAt {
			t.Errorf("%+v: wakes at %d", test, n.wakeAt)
		}
		n.offset = test.now
		if n.Timer(wakeTimer, nil); fmt.Sprint(sleeper.woken) != test.woken {
			t.Errorf("%+v: woken at %v", test, sleeper.woken)
		}
	}
}
