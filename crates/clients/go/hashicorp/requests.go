package main

import (
	"errors"
	"slices"
	"time"

	ww "whitewater"

	"github.com/hashicorp/raft"
)

func (s *server) Request(command string, readOnly bool) {
	if readOnly && s.process.Option("read_index", 0) == 1 && s.confirmRead() {
		s.process.Do.Answer(command)
		return
	}
	future := s.raft.Apply([]byte(command), 0)
	if err := future.Error(); err == nil {
		s.process.Do.Reply(command, future.Index())
	} else if isRejection(err) {
		s.process.Do.Refuse(command, nodeOf(s.raft.Leader()))
	}
}

// confirmRead reports whether the FSM may serve a read (thesis §6.4). VerifyLeader is the round of heartbeats.
func (s *server) confirmRead() bool {
	term, index := *s.private.term, *s.private.commitIndex
	return s.fsm.last.LastTerm == term && s.raft.VerifyLeader().Error() == nil &&
		*s.private.term == term && s.raft.AppliedIndex() >= index
}

// isRejection reports whether a request certainly had no effect.
func isRejection(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
		errors.Is(err, raft.ErrEnqueueTimeout)
}

func (s *server) Transfer(to int) {
	term := *s.private.term
	leads := func() bool { return s.raft.State() == raft.Leader && *s.private.term == term }
	err := s.raft.LeadershipTransferToServer(serverID(to), address(to)).Error()
	// Older versions return as soon as the target has received TimeoutNow.
	if err == nil && leads() {
		time.Sleep(s.config.ElectionTimeout)
	}
	switch {
	case isRejection(err):
		s.process.Do.Transferred(to, ww.Refused)
	case err != nil || leads():
		s.process.Do.Transferred(to, ww.GaveUp)
	default:
		s.process.Do.Transferred(to, ww.Done)
	}
}

// ChangeMembers reaches the configuration by changing one node at a time.
func (s *server) ChangeMembers(want ww.Members) {
	for isFirst, isLast := true, false; !isLast; isFirst = false {
		var future raft.Future
		future, isLast = s.nextChange(want)
		if err := future.Error(); err != nil {
			if isFirst && !errors.Is(err, raft.ErrLeadershipLost) {
				s.process.Do.ChangeRefused()
			}
			return
		}
	}
	s.process.Do.MembersChanged(want)
}

// nextChange adds voters first and changes this node last. The change fails if another one precedes it.
func (s *server) nextChange(want ww.Members) (future raft.Future, isLast bool) {
	has, index := toMembers(*s.private.latest), *s.private.latestIndex
	var additions, others []int
	for i, start := 0, s.process.Start; i < start.Voters; i++ {
		node := (start.Node+i)%start.Voters + 1
		if wanted := suffrage(&want, node); wanted == raft.Voter && suffrage(has, node) != wanted {
			additions = append(additions, node)
		} else if suffrage(has, node) != wanted {
			others = append(others, node)
		}
	}
	// If nothing differs, adding an existing voter confirms that the configuration is committed.
	nodes := slices.Concat(additions, others, want.Voters[:1])
	node, isLast := nodes[0], len(nodes) <= 2
	switch wanted := suffrage(&want, node); {
	case wanted == raft.Voter:
		return s.raft.AddVoter(serverID(node), address(node), index, 0), isLast
	case wanted == absent:
		return s.raft.RemoveServer(serverID(node), index, 0), isLast
	case suffrage(has, node) == raft.Voter:
		return s.raft.DemoteVoter(serverID(node), index, 0), isLast
	default:
		return s.raft.AddNonvoter(serverID(node), address(node), index, 0), isLast
	}
}

// absent is the suffrage of a node outside the configuration.
const absent raft.ServerSuffrage = -1

func suffrage(members *ww.Members, node int) raft.ServerSuffrage {
	switch {
	case slices.Contains(members.Voters, node):
		return raft.Voter
	case slices.Contains(members.Learners, node):
		return raft.Nonvoter
	}
	return absent
}
