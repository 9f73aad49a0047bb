//! Checks that a leader which does not hear from a majority steps down within the timeout that it
//! declares (CheckQuorum, thesis §6.2).
//!
//! The simulator does this check, because it knows when a process could run and how fast its clock
//! is. It asks each new leader for its timeout. A leader without one is not tracked, which costs one
//! bitmask test per step. A leader is checked only when one of its timers fires, because it need not
//! read its clock in other steps.
//!
//! Time blocked on the disk does not count, because the process can neither receive messages nor step
//! down. The timeout restarts after a pause, a restart or a membership change. A leader whose clock
//! rate changes is no longer checked, because the timers that it has set keep the old rate.

use crate::node::clock::Clock;
use crate::replica::System;
use crate::world::World;
use std::cmp::Reverse;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Nanos, NodeId, Term, majority};

/// Tracks the leaders that have declared a step-down timeout.
#[derive(Debug, Default)]
pub(crate) struct StepDownMonitor {
    /// Bitmask of the tracked leaders.
    nodes: u64,
    leaders: Vec<TrackedLeader>,
}

/// A leader that has declared a step-down timeout.
#[derive(Debug)]
struct TrackedLeader {
    node: NodeId,
    term: Term,
    /// How long it may lead without hearing from a majority, in nanoseconds of its own clock.
    step_down_timeout: Nanos,
    /// The configuration that it uses.
    members: Membership,
    /// For each node, when the leader last heard from it.
    contacts: Vec<LastContact>,
    /// When the process blocked on its disk, if it is blocked.
    blocked_since: Option<Nanos>,
    /// The last step that began with a timer.
    last_timer_step: u32,
}

/// When a leader last heard from a node.
#[derive(Clone, Copy, Debug)]
struct LastContact {
    /// The step of the last message, or the step in which tracking began if there was none.
    at: At,
    /// The start of the current timeout: the time of `at`, shifted by all time blocked on the disk.
    since: Nanos,
    /// Whether there was a message.
    has_message: bool,
}

impl StepDownMonitor {
    /// Returns true if `node` is a leader with a step-down timeout.
    #[inline]
    pub(crate) fn is_tracking(&self, node: NodeId) -> bool {
        self.nodes & node.bit() != 0
    }

    /// Records that a leader handles a message. `term` is 0 if the system does not report terms.
    #[cold]
    pub(crate) fn on_message(&mut self, at: At, from: NodeId, term: Term) {
        // A message from another term does not show that the sender follows this leader.
        if let Some(leader) = self.leader_mut(at.node).filter(|leader| term == leader.term || term == 0) {
            leader.contacts[from.slot()] = LastContact { at, since: at.time, has_message: true };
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
    pub(crate) fn on_block(&mut self, node: NodeId, now: Nanos) {
        if let Some(leader) = self.leader_mut(node) {
            leader.blocked_since.get_or_insert(now);
        }
    }

    /// Restarts the timeout of a process that continues after a pause or a crash.
    #[cold]
    pub(crate) fn on_resume(&mut self, at: At) {
        if let Some(leader) = self.leader_mut(at.node) {
            leader.contacts.fill(LastContact { at, since: at.time, has_message: false });
            // The timeout has just restarted, so earlier blocked time must not be credited as well.
            leader.blocked_since = leader.blocked_since.map(|_| at.time);
        }
    }

    /// Stops tracking `node` until it is elected again.
    #[cold]
    pub(crate) fn untrack(&mut self, node: NodeId) {
        self.nodes &= !node.bit();
        self.leaders.retain(|leader| leader.node != node);
    }

    fn track(&mut self, at: At, term: Term, step_down_timeout: Nanos, (nodes, members): (u8, Membership)) {
        let contacts = vec![LastContact { at, since: at.time, has_message: false }; usize::from(nodes)];
        self.nodes |= at.node.bit();
        self.leaders.push(TrackedLeader {
            node: at.node,
            term,
            step_down_timeout,
            members,
            contacts,
            blocked_since: None,
            last_timer_step: 0,
        });
    }

    fn leader_mut(&mut self, node: NodeId) -> Option<&mut TrackedLeader> {
        self.leaders.iter_mut().find(|leader| leader.node == node)
    }
}

impl TrackedLeader {
    /// Ends a disk wait, and excludes its duration from the timeout.
    fn unblock(&mut self, now: Nanos) {
        if let Some(blocked_since) = self.blocked_since.take() {
            self.contacts.iter_mut().for_each(|contact| contact.since += now - blocked_since);
        }
    }

    /// The other nodes, and when the leader last heard from them.
    fn peers(&self) -> impl Iterator<Item = (NodeId, LastContact)> {
        let nodes = (0..=u8::MAX).map(NodeId).zip(self.contacts.iter().copied());
        nodes.filter(|(node, _)| *node != self.node)
    }

    /// Evidence that the leader has outlived its step-down timeout, if it has.
    fn overdue_evidence(&self, at: At, clock: &Clock, sizes: &QuorumSizes) -> Option<Vec<Evidence>> {
        let max_silence = clock.to_virtual_duration(self.step_down_timeout);
        let in_time = self.peers().filter(|(_, contact)| at.time - contact.since <= max_silence);
        let in_time = in_time.fold(self.node.bit(), |set, (peer, _)| set | peer.bit());
        // A leader that can still commit has no reason to step down.
        if self.members.has_quorum(in_time) || sizes.commits(self.members, in_time) {
            return None;
        }
        // In a joint configuration, report the voter set in which the majority is missing.
        let voter_set = self.members.set_without_majority(in_time);
        // The leader counts toward the majority only if it is a voter in that set (§6).
        let needed = majority(voter_set.count_ones()) - u32::from(voter_set & self.node.bit() != 0);
        let needed = needed as usize;
        let mut peers: Vec<_> = self.peers().filter(|(peer, _)| voter_set & peer.bit() != 0).collect();
        peers.sort_by_key(|(_, contact)| Reverse(contact.since));
        // Until it heard from the last of these, the leader had a majority.
        let ((peer, last), more_recent) = peers[..needed].split_last()?;
        let (term, step_down_timeout) = (self.term, self.step_down_timeout);
        let last_contact = match last.has_message {
            true => Statement::LastHeard { peer: *peer, term },
            false => Statement::Leads { term },
        };
        let heard_since = more_recent
            .iter()
            .filter(|(_, contact)| contact.has_message)
            .fold(0, |set, (peer, _)| set | peer.bit());
        let waited = clock.read(at.time) - clock.read(last.since);
        let violation =
            Statement::LeadsUnheard { term, since: heard_since, waited, promised: step_down_timeout };
        Some(vec![Evidence::new(last.at, last_contact), Evidence::new(at, violation)])
    }
}

impl<S: System> World<S> {
    /// Checks the step-down timeout. Must be called after every step of a tracked leader, and after
    /// every step that changes a node's role or term.
    #[inline(never)]
    pub(crate) fn check_step_down(&mut self, at: At, observation: &Observation) {
        let is_leader = observation.role == Role::Leader;
        let members = self.membership_at(at.node);
        let leader =
            self.step_down.leader_mut(at.node).filter(|leader| is_leader && leader.term == observation.term);
        let environment = &mut self.environment;
        let Some(leader) = leader else {
            // The node is untracked, deposed or in a new term. If it leads, tracking starts afresh.
            self.step_down.untrack(at.node);
            let replica =
                self.replicas[at.node.slot()].as_ref().filter(|_| is_leader && environment.checks_enabled);
            if let Some(step_down_timeout) = replica.and_then(Observe::leads_unheard) {
                self.step_down.track(at, observation.term, step_down_timeout, (self.plan.nodes, members));
            }
            return;
        };
        leader.unblock(at.time);
        // The leader has had no chance to hear from a majority of the new configuration yet.
        if leader.members != members {
            leader.members = members;
            leader.contacts.fill(LastContact { at, since: at.time, has_message: false });
        }
        // A leader need not read its clock unless a timer fires, so only then can it be overdue.
        if leader.last_timer_step != at.step {
            return;
        }
        environment.checks.mark_checked(Property::StepsDownInTime);
        if let Some(evidence) =
            leader.overdue_evidence(at, &environment.processes[at.node.slot()].clock, &self.membership.sizes)
        {
            environment.checks.report_evidence(Property::StepsDownInTime, at, evidence);
            // Report each leadership only once.
            self.step_down.untrack(at.node);
        }
    }
}
