// Measures the election timeout of a Raft that has it in constants.

package goroutines

import (
	"strings"
	"time"

	ww "whitewater"
)

// WakesPerTimeout is a good ratio of Config.MaxElectionTimeout to Config.MinWakeInterval.
const WakesPerTimeout = 15

const (
	timeoutSamples = 30
	maxSampleSteps = 50_000
	// fallbackTimeout is for a node that starts no election. The runs then show why.
	fallbackTimeout = 600 * time.Millisecond
)

func measureElectionTimeout(config Config, launch func(*Process)) (longest time.Duration) {
	for seed := 0; seed < timeoutSamples; seed++ {
		timeout := sampleElectionTimeout(config, launch, seed)
		if timeout == 0 {
			break
		}
		if timeout > longest {
			longest = timeout
		}
	}
	if longest == 0 {
		return fallbackTimeout
	}
	return longest
}

// sampleElectionTimeout runs one node outside the simulator, and returns the time until its first election, or 0.
func sampleElectionTimeout(config Config, launch func(*Process), seed int) time.Duration {
	if config.Client.NewRun != nil {
		config.Client.NewRun()
	}
	start := ww.Start{Voters: 3, Luck: uint64(seed) * 0x9e3779b97f4a7c15}
	if config.Client.MinNodes > start.Voters {
		start.Voters = config.Client.MinNodes
	}
	start.Node, start.ElectionTimeout[1] = 1+seed%start.Voters, fallbackTimeout
	c := &cluster{config: config, processes: map[int]*Process{}}
	p := c.restart(start, &ww.Effects{})
	defer c.kill()
	// The first run repeats a panic, and reports it with its step.
	defer func() { _ = recover() }()
	p.recoverStorage(nil, nil)
	launch(p)
	began, term, requests := p.offset, p.state.Term, c.voteRequests()
	for step := 0; step < maxSampleSteps && p.nextTimer != 0; step++ {
		p.offset = p.nextTimer
		// A pre-vote leaves the term unchanged.
		if p.step(nil); p.state.Term > term || c.voteRequests() > requests {
			return p.offset - began
		}
	}
	return 0
}

func (c *cluster) voteRequests() (count int) {
	for _, sent := range c.packets {
		if strings.Contains(strings.ToLower(string(sent.kind)), "vote") {
			count++
		}
	}
	return count
}
