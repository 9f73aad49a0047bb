package main

import "github.com/hashicorp/raft"

// leadershipSource says how the application learns that its node leads. It then calls Barrier, to wait for its FSM.
type leadershipSource int

const (
	noBarrier leadershipSource = iota
	fromNotifyCh
	fromLeaderCh
	fromObserver
)

// watchLeadership takes the channel that the library has as Config.NotifyCh, if the habit is to use that.
func (s *server) watchLeadership(notifications <-chan bool) {
	// The library waits for the reader of NotifyCh, so that must not wait for the library.
	barrier := func() { go func() { _ = s.raft.Barrier(s.habits.enqueueTimeout).Error() }() }
	switch s.habits.barrier {
	case fromLeaderCh:
		notifications = s.raft.LeaderCh()
		fallthrough
	case fromNotifyCh:
		go func() {
			for leads := range notifications {
				if leads {
					barrier()
				}
			}
		}()
	case fromObserver:
		elections := make(chan raft.Observation, 1)
		s.raft.RegisterObserver(raft.NewObserver(elections, false, func(o *raft.Observation) bool { return o.Data == raft.Leader }))
		go func() {
			for range elections {
				barrier()
			}
		}()
	}
}
