// Runs a cluster outside the simulator, for an adapter that learns about its Raft from all nodes of a run.

package goroutines

import (
	"os"
	"time"

	ww "whitewater"
)

// Rehearser is for servers that share what they learn by watching a new cluster. In a run with Start.Portable, the
// program may host only some nodes, and only after they have restarted. So it first runs a whole cluster without faults.
type Rehearser interface {
	// Rehearse is called whenever a node's timer is due in that cluster. Process.Sync does not return there.
	Rehearse() (isDone bool)
}

// maxRehearsalTimeouts counts the election timeouts after which a rehearsal gives up.
const maxRehearsalTimeouts = 10

func rehearse(config Config, settings ww.Start, launch func(*Process)) {
	c := &cluster{config: config, processes: map[int]*Process{}}
	defer c.kill()
	defer muteLog()()
	// The scenarios without upgrades report a panic with its step.
	defer func() { _ = recover() }()
	for id := 1; id <= settings.Voters; id++ {
		p := c.restart(ww.Start{
			Node: id, Voters: settings.Voters, Heartbeat: settings.Heartbeat, ElectionTimeout: settings.ElectionTimeout,
			RealTime: settings.RealTime, Luck: uint64(id) * 0x9e3779b97f4a7c15,
		}, &ww.Effects{})
		p.recoverStorage(nil, nil)
		launch(p)
	}
	left, delivered, isDone := maxRehearsalTimeouts*c.processes[1].MaxElectionTimeout(), 0, false
	for step := 0; step < maxSampleSteps && !isDone; step++ {
		if delivered < len(c.packets) {
			in := c.packets[delivered]
			p := c.processes[in.to]
			p.step(func() { p.receive(in.from, in) })
			delivered++
			continue
		}
		p, wait := c.nextToWake(left)
		if p == nil {
			return
		}
		for _, each := range c.processes {
			each.AdvanceClock(wait)
		}
		left -= wait
		p.handle(func() { isDone = p.server.(Rehearser).Rehearse() || isDone })
	}
}

// nextToWake returns nil if no timer is due within the limit.
func (c *cluster) nextToWake(limit time.Duration) (next *Process, wait time.Duration) {
	for id := 1; id <= len(c.processes); id++ {
		if p := c.processes[id]; p.nextTimer != 0 && p.nextTimer-p.now() < limit {
			next, limit = p, p.nextTimer-p.now()
		}
	}
	return next, limit
}

// muteLog keeps what the nodes print out of the log of the current step.
func muteLog() (restore func()) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return func() {}
	}
	log := *os.Stderr
	*os.Stdout, *os.Stderr = *null, *null
	return func() {
		*os.Stdout, *os.Stderr = log, log
		null.Close()
	}
}
