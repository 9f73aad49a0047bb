package main

import (
	cryptorand "crypto/rand"
	"math/rand/v2"
	"time"
)

// draws is the randomness of the current step, for the adapter and for the library's election timeouts. Its values
// depend on the node and the time but not on earlier steps, so removing a step changes little else in the run, and
// interleaved runs share nothing.
var draws source

type source struct{ rand.PCG }

func init() { cryptorand.Reader = &draws }

func (n *node) seedDraws(now time.Duration) {
	// The generator needs seeds that differ in more than a few bits.
	const goldenRatio = 0x9e3779b97f4a7c15
	draws.Seed(n.luck, (uint64(now)+1)*goldenRatio)
}

func (s *source) Read(bytes []byte) (int, error) {
	for i := range bytes {
		bytes[i] = byte(s.Uint64())
	}
	return len(bytes), nil
}

func (s *source) oneIn(count uint64) bool { return s.Uint64()%count == 0 }

func (s *source) below(limit time.Duration) time.Duration {
	return time.Duration(s.Uint64() % uint64(limit))
}
