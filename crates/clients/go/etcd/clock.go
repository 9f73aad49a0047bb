package main

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand"
	"sync"
	"time"
	"unsafe"

	"go.etcd.io/etcd/raft"

	"whitewater"
)

// The library expects every tick, but most ticks only increment a counter. The node replays these idle ticks
// when the next event arrives, and sets a timer only for the next active tick.

// pass begins each event. It replays the idle ticks since the last one and leaves the first active tick to the timer.
// Later ticks mean that the process was paused; they are dropped, as etcd's own ticker drops them.
func (n *node) pass(now time.Duration) {
	n.draw(now)
	ticks := int((now - n.ticked) / n.tick)
	n.ticked += time.Duration(ticks) * n.tick
	if idle := n.idleTicks(); ticks > idle {
		ticks = idle
	}
	for ; ticks > 0; ticks-- {
		n.raw.Tick()
	}
}

// ring delivers the tick that the timer was set for.
func (n *node) ring(now time.Duration) {
	n.pass(now)
	n.raw.Tick()
	n.deadline = 0
}

// idleTicks returns the number of upcoming ticks that only increment counters.
func (n *node) idleTicks() int {
	elapsed := int(n.electionElapsed.Int())
	status := n.raw.BasicStatus()
	if status.RaftState != raft.StateLeader {
		if !n.active.hasVoter(n.id) {
			// The node starts no election, so any number of ticks is idle.
			return 2 * n.electionTick
		}
		return atLeastZero(int(n.electionTimeout.Int()) - elapsed - 1)
	}
	idle := ticksPerHeartbeat - int(n.heartbeatElapsed.Int()) - 1
	if count := n.electionTick - elapsed - 1; count < idle && (n.checksQuorum || status.LeadTransferee != 0) {
		idle = count
	}
	return atLeastZero(idle)
}

func atLeastZero(number int) int {
	if number < 0 {
		return 0
	}
	return number
}

// setTimer sets the timer for the next active tick.
func (n *node) setTimer(do *whitewater.Effects) {
	deadline := n.ticked + time.Duration(n.idleTicks()+1)*n.tick
	if deadline != n.deadline {
		n.deadline = deadline
		delay := deadline - do.Now()
		if delay < 1 {
			delay = 1
		}
		do.SetTimer(whitewater.Interval, delay)
	}
}

// An alias for the library's private generator of election timeouts, which it seeds from the wall clock.
//
//go:linkname globalRand go.etcd.io/etcd/raft.globalRand
var globalRand unsafe.Pointer

// lockedRand has the fields of the library's type of this name.
type lockedRand struct {
	mutex sync.Mutex
	rand  *rand.Rand
}

// drawn replaces that generator's source. Values depend on the node and the time but not on earlier draws, so
// removing a step changes little else in the run.
var drawn source

type source struct {
	luck  uint64
	now   time.Duration
	draws uint64
}

func init() { (*lockedRand)(globalRand).rand = rand.New(&drawn) }

func (n *node) draw(now time.Duration) { drawn = source{luck: n.luck, now: now} }

func (s *source) Seed(int64) {}

func (s *source) Int63() int64 {
	s.draws++
	var key [24]byte
	binary.BigEndian.PutUint64(key[:], s.luck)
	binary.BigEndian.PutUint64(key[8:], uint64(s.now))
	binary.BigEndian.PutUint64(key[16:], s.draws)
	sum := sha256.Sum256(key[:])
	return int64(binary.BigEndian.Uint64(sum[:]) >> 1)
}
