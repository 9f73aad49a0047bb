//! Checks that a leader which does not hear from a majority steps down within the timeout that the
//! system declares (CheckQuorum, thesis §6.2).
//!
//! The check is in the simulator, which knows when a process could run and how fast its clock is.
//! The simulator asks each new leader for its step-down timeout. A leader that declares none is not
//! tracked, and costs only one bitmask test per step. A tracked leader is checked only when one of
//! its timers fires, because a leader need not read its clock in other steps.
//!
//! Time blocked on the disk does not count, because the process can neither receive messages nor
//! step down. The timeout restarts after a pause, a restart or a membership change. A leader whose
//! clock rate changes is no longer checked, because its running timers keep the old rate.

use crate::node::clock::Clock;
use crate::view::ClusterView;
use std::cmp::Reverse;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Nanos, NodeId, Term, majority};

/// A leader that resigns after more than this many maximum election timeouts may rotate by design.
const MAX_TENURE_ELECTION_TIMEOUTS: Nanos = 20;

/// The leaders that have stepped down on a timer while they could reach a quorum.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Resignations {
    pub count: u32,
    /// For how long the last of them had led.
    pub last_tenure: Nanos,
}

/// Tracks the leaders that have declared a step-down timeout.
#[derive(Debug, Default)]
pub(crate) struct StepDownMonitor {
    /// Bitmask of the tracked leaders.
    tracked_leader_mask: u64,
    leaders: Vec<TrackedLeader>,
    pub resignations: Resignations,
}

/// A leader that has declared a step-down timeout.
#[derive(Debug)]
struct TrackedLeader {
    node: NodeId,
    term: Term,
    /// How long the node may remain leader without hearing from a majority, in nanoseconds on the
    /// node's own clock.
    step_down_timeout: Nanos,
    /// The membership configuration that the leader uses.
    members: Membership,
    /// The leader's last contact with each node, indexed by node.
    last_contacts: Vec<LastContact>,
    /// The time at which the leader blocked on a disk sync. `None` if the leader is not blocked.
    blocked_since: Option<Nanos>,
    /// The last step in which the leader handled a timer event.
    last_timer_step: u32,
}

/// The last time that a leader heard from one peer.
#[derive(Clone, Copy, Debug)]
struct LastContact {
    /// The step in which the peer's last message arrived or, without a message, in which tracking
    /// began.
    at: At,
    /// The start of the step-down timeout for this peer: the time of the last contact, moved forward by
    /// the time that the leader has since spent blocked on its disk.
    timeout_start: Nanos,
    /// Whether the leader has received a message from the peer since tracking began or restarted.
    has_received_message: bool,
}

impl StepDownMonitor {
    /// Returns true if `node` is a leader with a step-down timeout.
    #[inline]
    pub(crate) fn is_tracking(&self, node: NodeId) -> bool {
        self.tracked_leader_mask & node.bit() != 0
    }

    /// Records that a leader has heard from peer `from`. `term` is 0 if the system does not report terms.
    #[cold]
    pub(crate) fn on_message(&mut self, at: At, from: NodeId, term: Term) {
        // A message from another term does not show that the sender follows this leader.
        if let Some(leader) = self.leader_mut(at.node).filter(|leader| term == leader.term || term == 0) {
            leader.last_contacts[from.slot()] =
                LastContact { at, timeout_start: at.time, has_received_message: true };
        }
    }

    /// Records that one of the leader's timers has fired.
    #[cold]
    pub(crate) fn on_timer(&mut self, at: At) {
        if let Some(leader) = self.leader_mut(at.node) {
            leader.last_timer_step = at.step;
        }
    }

    /// Records that the leader blocks on its disk.
    #[cold]
    pub(crate) fn on_disk_wait_start(&mut self, node: NodeId, now: Nanos) {
        if let Some(leader) = self.leader_mut(node) {
            leader.blocked_since.get_or_insert(now);
        }
    }

    /// Restarts the timeout of a process that continues after a pause or a crash.
    #[cold]
    pub(crate) fn on_resume(&mut self, at: At) {
        if let Some(leader) = self.leader_mut(at.node) {
            leader.last_contacts.fill(LastContact {
                at,
                timeout_start: at.time,
                has_received_message: false,
            });
            // The timeout restarts now, so only disk wait time from now on may extend the timeout.
            leader.blocked_since = leader.blocked_since.map(|_| at.time);
        }
    }

    /// Stops tracking `node` until it is elected again.
    #[cold]
    pub(crate) fn stop_tracking(&mut self, node: NodeId) {
        self.tracked_leader_mask &= !node.bit();
        self.leaders.retain(|leader| leader.node != node);
    }

    fn start_tracking(
        &mut self,
        at: At,
        term: Term,
        step_down_timeout: Nanos,
        (node_count, members): (u8, Membership),
    ) {
        let last_contacts = vec![
            LastContact { at, timeout_start: at.time, has_received_message: false };
            usize::from(node_count)
        ];
        self.tracked_leader_mask |= at.node.bit();
        self.leaders.push(TrackedLeader {
            node: at.node,
            term,
            step_down_timeout,
            members,
            last_contacts,
            blocked_since: None,
            last_timer_step: 0,
        });
    }

    fn leader_mut(&mut self, node: NodeId) -> Option<&mut TrackedLeader> {
        self.leaders.iter_mut().find(|leader| leader.node == node)
    }
}

impl TrackedLeader {
    /// Ends a wait for the disk, and excludes the time spent waiting from the step-down timeout.
    fn end_disk_wait(&mut self, now: Nanos) {
        if let Some(blocked_since) = self.blocked_since.take() {
            self.last_contacts.iter_mut().for_each(|contact| contact.timeout_start += now - blocked_since);
        }
    }

    /// Iterates over the leader's peers, each with the leader's last contact with that peer.
    fn peers(&self) -> impl Iterator<Item = (NodeId, LastContact)> {
        let nodes = (0..=u8::MAX).map(NodeId).zip(self.last_contacts.iter().copied());
        nodes.filter(|(node, _)| *node != self.node)
    }

    /// Returns the details of a violation if the leader has not heard from a quorum within its
    /// step-down timeout.
    fn missed_step_down_violation(
        &self,
        at: At,
        clock: &Clock,
        quorum_sizes: &QuorumSizes,
    ) -> Option<Vec<Evidence>> {
        let max_silence = clock.to_virtual_duration(self.step_down_timeout);
        let recent_contacts =
            self.peers().filter(|(_, contact)| at.time - contact.timeout_start <= max_silence);
        let recently_heard_nodes = recent_contacts.fold(self.node.bit(), |mask, (peer, _)| mask | peer.bit());
        // A leader that can still commit has no reason to step down.
        if self.members.has_quorum(recently_heard_nodes)
            || quorum_sizes.is_commit_quorum(self.members, recently_heard_nodes)
        {
            return None;
        }
        // In a joint configuration, report the voter set in which the majority is missing.
        let voter_set = self.members.set_without_majority(recently_heard_nodes);
        // The leader counts toward the majority only if it is a voter in that set (§6).
        let peers_needed = majority(voter_set.count_ones()) - u32::from(voter_set & self.node.bit() != 0);
        let peers_needed = peers_needed as usize;
        let mut peers: Vec<_> = self.peers().filter(|(peer, _)| voter_set & peer.bit() != 0).collect();
        peers.sort_by_key(|(_, contact)| Reverse(contact.timeout_start));
        // The leader lost its majority when the oldest of the `peers_needed` most recent contacts expired.
        let ((peer, oldest_quorum_contact), newer_contacts) = peers[..peers_needed].split_last()?;
        let (term, step_down_timeout) = (self.term, self.step_down_timeout);
        let last_contact_text = match oldest_quorum_contact.has_received_message {
            true => Statement::LastHeard { peer: *peer, term },
            false => Statement::Leads { term },
        };
        let peers_heard_since = newer_contacts
            .iter()
            .filter(|(_, contact)| contact.has_received_message)
            .fold(0, |mask, (peer, _)| mask | peer.bit());
        let silence_duration = clock.read(at.time) - clock.read(oldest_quorum_contact.timeout_start);
        let violation = Statement::LeadsUnheard {
            term,
            since: peers_heard_since,
            waited: silence_duration,
            promised: step_down_timeout,
        };
        Some(vec![Evidence::new(oldest_quorum_contact.at, last_contact_text), Evidence::new(at, violation)])
    }
}

impl StepDownMonitor {
    /// Checks the step-down timeout. Must be called after every step of a tracked leader, and after
    /// every step that changes a node's role or term. Returns `None` if there was nothing to check.
    #[inline(never)]
    pub(crate) fn check(
        &mut self,
        view: &ClusterView<'_>,
        at: At,
        observation: &Observation,
    ) -> Option<Result<(), Vec<Evidence>>> {
        let is_leader = observation.role == Role::Leader;
        let members = view.membership_of_node(at.node);
        let has_resigned = |leader: &mut TrackedLeader| {
            leader.last_timer_step == at.step && !(is_leader && leader.term == observation.term)
        };
        if self.leader_mut(at.node).is_some_and(has_resigned) {
            self.on_resignation(view, at.node);
        }
        let leader = self.leader_mut(at.node).filter(|leader| is_leader && leader.term == observation.term);
        let Some(leader) = leader else {
            // The node is untracked, deposed or in a new term. If the node is a leader, track it afresh.
            self.stop_tracking(at.node);
            let replica = view.replica(at.node).filter(|_| is_leader);
            if let Some(step_down_timeout) = replica.and_then(Observe::leads_unheard) {
                self.start_tracking(at, observation.term, step_down_timeout, (view.plan.nodes, members));
            }
            return None;
        };
        leader.end_disk_wait(at.time);
        // The leader has had no chance to hear from a majority of the new configuration yet.
        if leader.members != members {
            leader.members = members;
            leader.last_contacts.fill(LastContact {
                at,
                timeout_start: at.time,
                has_received_message: false,
            });
        }
        // A leader need not read its clock until a timer fires, so check the timeout only in timer steps.
        if leader.last_timer_step != at.step {
            return None;
        }
        let clock = &view.environment.processes[at.node.slot()].clock;
        let Some(evidence) = leader.missed_step_down_violation(at, clock, &view.membership.quorum_sizes)
        else {
            return Some(Ok(()));
        };
        // Stop tracking the leader, so that the violation is reported only once per term.
        self.stop_tracking(at.node);
        Some(Err(evidence))
    }

    /// Records that a leader with CheckQuorum has stepped down on one of its timers.
    #[cold]
    fn on_resignation(&mut self, view: &ClusterView<'_>, node: NodeId) {
        if view.membership_of_node(node).voters & node.bit() != 0 && view.can_serve_requests(node) {
            self.resignations.count += 1;
            let tenure = view.environment.now - view.environment.counters.last_election_at;
            let may_rotate = tenure > view.election_timeouts_to_nanos(MAX_TENURE_ELECTION_TIMEOUTS);
            self.resignations.last_tenure = if may_rotate { 0 } else { tenure };
        }
    }
}
