package main

import (
	"errors"
	"slices"
	"time"

	ww "whitewater"

	"github.com/hashicorp/raft"
)

// requestsPerReload is the number of requests after which an operator reloads the node's settings.
const requestsPerReload = 16

func (s *server) Request(command string, readOnly bool) {
	if s.requests++; s.habits.reloads && s.requests%requestsPerReload == 0 {
		s.reload()
	}
	if readOnly && s.process.Option("read_index", 0) == 1 && s.confirmRead() {
		s.process.Do.Answer(command)
		return
	}
	future := s.raft.Apply([]byte(command), s.habits.enqueueTimeout)
	if err := future.Error(); err == nil {
		if future.Response() != future.Index() {
			panic("a future has another response than the FSM gave for its entry")
		}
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
	err := s.transfer(to).Error()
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

// transfer lets the library choose the target if there is no other choice.
func (s *server) transfer(to int) raft.Future {
	voters := toMembers(*s.private.latest).Voters
	if self := s.process.Start.Node; to != self && len(voters) == 2 && slices.Contains(voters, to) && slices.Contains(voters, self) {
		return s.raft.LeadershipTransfer()
	}
	return s.raft.LeadershipTransferToServer(serverID(to), address(to))
}

// SnapshotRequested ignores the error with which the library declines, as it does before the first entry is applied.
func (s *server) SnapshotRequested() { _ = s.raft.Snapshot().Error() }

// ChangeMembers makes the next single change. It fails if another one precedes it.
func (s *server) ChangeMembers(want ww.Members) {
	step := s.process.Do.ChangeStep()
	if step == nil {
		// Adding an existing voter confirms that the configuration is committed.
		step = &ww.ChangeStep{Kind: ww.AddVoter, Node: want.Voters[0], Result: want}
	}
	if err := s.change(step, *s.private.latestIndex).Error(); err == nil {
		s.process.Do.MembersChanged(step.Result)
	} else if !errors.Is(err, raft.ErrLeadershipLost) {
		s.process.Do.ChangeRefused()
	}
}

func (s *server) change(step *ww.ChangeStep, previousIndex uint64) raft.Future {
	timeout := s.habits.enqueueTimeout
	switch id := serverID(step.Node); step.Kind {
	case ww.AddLearner:
		return s.raft.AddNonvoter(id, address(step.Node), previousIndex, timeout)
	case ww.Demote:
		return s.raft.DemoteVoter(id, previousIndex, timeout)
	case ww.Remove:
		return s.raft.RemoveServer(id, previousIndex, timeout)
	default:
		return s.raft.AddVoter(id, address(step.Node), previousIndex, timeout)
	}
}
