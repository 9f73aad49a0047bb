// Draws what a real machine leaves to chance.

package kit

import (
	"fmt"
	"os"
	"reflect"
	"time"
)

// choice is one kind of draw. An option of its name, set to 0, turns it off.
type choice int

const (
	earlyFailures choice = iota
	lateGoroutines
	slowService
)

var choiceNames = [...]string{"early_failures", "late_goroutines", "slow_service"}

type choices struct {
	// Each choice has a generator of its own, so that turning one off shifts neither the others nor the Raft's draws.
	generators [len(choiceNames)]uint64
	isOn       [len(choiceNames)]bool
	restsUntil [len(choiceNames)]time.Time
	// settled is the state at the end of the last step.
	settled      summary
	isInspecting bool
}

// summary is the part of an Inspection that shows whether a change has begun.
type summary struct {
	isLeader, isCandidate                     bool
	term, commitIndex, snapshotIndex, entries int
	vote                                      nodeName
}

func summarize(v Inspection, entries int) summary {
	return summary{v.Leader, v.Candidate, v.Term, v.CommitIndex, v.SnapshotIndex, entries, nameOf(v.VotedFor)}
}

func (s *Server) startChoices() {
	for c, name := range choiceNames {
		s.isOn[c] = s.Option(name, 1) != 0
		s.generators[c] = s.Start.Luck ^ uint64(s.Do.Now())<<8 ^ uint64(c+1)<<56
	}
	// A call may fail early only if its request has not arrived, which a peer in another process cannot tell the caller.
	s.isOn[earlyFailures] = s.isOn[earlyFailures] && !s.Start.Portable
}

// draw returns a number below limit, from SplitMix64.
func (s *Server) draw(c choice, limit uint64) uint64 {
	s.generators[c] += 0x9e3779b97f4a7c15
	z := s.generators[c]
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return (z ^ z>>31) % limit
}

func (s *Server) happens(c choice, oneIn uint64) bool { return s.isOn[c] && s.draw(c, oneIn) == 0 }

func (s *Server) between(c choice, low, high time.Duration) time.Duration {
	return low + time.Duration(s.draw(c, uint64(high-low)+1))
}

// restPerDelay limits the share of the time that a choice takes. The kit cannot tell when the recovery check begins,
// so its delays must never overload a correct Raft.
const restPerDelay = 8

// delay returns up to longest, or 0.
func (s *Server) delay(c choice, oneIn uint64, longest time.Duration) time.Duration {
	if !s.happens(c, oneIn) || time.Now().Before(s.restsUntil[c]) {
		return 0
	}
	s.restsUntil[c] = time.Now().Add(restPerDelay * longest / 2)
	return s.between(c, 0, longest)
}

// delayBasis is what the delays are fractions of. In real time, they must not grow with the election timeout into
// the latencies that a scenario measures.
func (s *Server) delayBasis() time.Duration {
	const maxInRealTime = 300 * time.Millisecond
	if s.Start.RealTime && s.MaxElectionTimeout() > maxInRealTime {
		return maxInRealTime
	}
	return s.MaxElectionTimeout()
}

// PauseService sometimes keeps the service from reading its next entry.
func (s *Server) PauseService() {
	if pause := s.delay(slowService, 8, s.delayBasis()/4); pause > 0 {
		time.Sleep(pause)
	}
}

func (s *Server) goroutineDelay() time.Duration {
	return s.delay(lateGoroutines, 16, s.delayBasis()/10)
}

// delayGoroutines lets other events overtake a goroutine that starts, or that is about to take a mutex of raft.
func (s *Server) delayGoroutines(raft any) {
	if !s.isOn[lateGoroutines] {
		return
	}
	s.DelayGoroutines(s.goroutineDelay)
	if value := reflect.ValueOf(raft); value.Kind() == reflect.Pointer {
		s.BeforeLock(value.Pointer(), value.Type().Elem().Size(), func() {
			if s.isInspecting {
				return
			}
			// A Raft with an event loop may lock for each field, and the checks must not see half of a change.
			if delay := s.goroutineDelay(); delay > 0 {
				if v := s.Inspect(); summarize(v, openLog(v.Log).length) == s.settled {
					s.logHeldGoroutine(delay)
					time.Sleep(delay)
				}
			}
		})
	}
}

// logHeldGoroutine says where the calling goroutine waits, if the scenario names that choice, as a shrunk one does.
// An explanation shows a log line that starts with the name of a choice.
func (s *Server) logHeldGoroutine(delay time.Duration) {
	if name := choiceNames[lateGoroutines]; s.Option(name, 0) != 0 {
		fmt.Fprintf(os.Stderr, "%s: has a goroutine held for %v before the Lock in %s\n", name, delay.Round(time.Microsecond), s.Caller())
	}
}

// timeToFailure draws when a new request fails if it has not arrived by then, or returns 0. A lost request of labrpc
// can fail at once, as can one to a closed port.
func (s *Server) timeToFailure(to int) time.Duration {
	timeout := s.MaxElectionTimeout()
	if s.unreachedSince[to].IsZero() {
		s.unreachedSince[to] = time.Now()
	}
	switch {
	case !s.happens(earlyFailures, 2):
		return 0
	case time.Since(s.unreachedSince[to]) > timeout/5:
		return s.between(earlyFailures, 1, timeout/8)
	}
	// A link that works gets enough time, or a slow one would lose requests even in the recovery check.
	return s.between(earlyFailures, timeout/5, timeout/2)
}
