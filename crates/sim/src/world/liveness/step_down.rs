//! Judges whether leaders step down in time (thesis §6.2): a leader that hears no majority does not lead for longer than
//! it promises.
//!
//! The world judges this because it knows when a process could act and how fast its clock runs. It asks a new leader
//! for its promise. Without a promise nothing is remembered, and a step costs one look at an empty set. A leader is judged
//! when one of its timers runs out, because it need not look at its clock in other steps.
//!
//! A wait for the disk does not count, because the process can neither hear nor step down. After a pause or a restart, waiting
//! begins anew, and also when the members of the cluster change. A leader whose clock changes its rate is not judged any more,
//! because the timers that it has set keep the old rate.

use crate::node::clock::Clock;
use crate::replica::System;
use crate::world::World;
use std::cmp::Reverse;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Nanos, NodeId, Term, majority};

/// The leaders that have promised to step down when they hear no majority.
#[derive(Debug, Default)]
pub(crate) struct Contact {
    /// Their nodes, as a set.
    nodes: u64,
    leaders: Vec<Leader>,
}

/// A leader with a promise.
#[derive(Debug)]
struct Leader {
    node: NodeId,
    term: Term,
    /// How long it may lead without hearing from a majority, in nanoseconds of its own clock.
    promised: Nanos,
    /// The configuration that it uses.
    members: Membership,
    /// For each node, when the leader last heard from it.
    heard: Vec<Heard>,
    /// Since when the process waits for its disk.
    blocked: Option<Nanos>,
    /// The last step that began with a timer.
    woke: u32,
}

/// When a leader last heard from a node.
#[derive(Clone, Copy, Debug)]
struct Heard {
    /// The step. If the leader has not heard from the node: the step in which waiting began.
    at: At,
    /// The time since which the leader waits for the next message, later than `at` by all waits for the disk.
    since: Nanos,
    /// Whether there was a message.
    spoke: bool,
}

impl Contact {
    /// Returns true if this node is a leader with a promise.
    #[inline]
    pub(crate) fn concerns(&self, node: NodeId) -> bool {
        self.nodes & node.bit() != 0
    }

    /// A leader handles a message of this term. Systems that do not show terms show 0.
    #[cold]
    pub(crate) fn hears(&mut self, at: At, from: NodeId, term: Term) {
        if let Some(leader) = self.leader(at.node).filter(|leader| term == leader.term || term == 0) {
            leader.heard[from.slot()] = Heard { at, since: at.time, spoke: true };
        }
    }

    /// A timer of the leader has run out.
    #[cold]
    pub(crate) fn wakes(&mut self, at: At) {
        if let Some(leader) = self.leader(at.node) {
            leader.woke = at.step;
        }
    }

    /// The process waits for its disk from now on.
    #[cold]
    pub(crate) fn blocks(&mut self, node: NodeId, now: Nanos) {
        if let Some(leader) = self.leader(node) {
            leader.blocked.get_or_insert(now);
        }
    }

    /// The process continues after a pause or a crash.
    #[cold]
    pub(crate) fn resumes(&mut self, at: At) {
        if let Some(leader) = self.leader(at.node) {
            leader.heard.fill(Heard { at, since: at.time, spoke: false });
            leader.blocked = leader.blocked.map(|_| at.time);
        }
    }

    /// Judges this node no more, until it is elected again.
    #[cold]
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.nodes &= !node.bit();
        self.leaders.retain(|leader| leader.node != node);
    }

    fn begin(&mut self, at: At, term: Term, promised: Nanos, (nodes, members): (u8, Membership)) {
        let heard = vec![Heard { at, since: at.time, spoke: false }; usize::from(nodes)];
        self.nodes |= at.node.bit();
        self.leaders.push(Leader { node: at.node, term, promised, members, heard, blocked: None, woke: 0 });
    }

    fn leader(&mut self, node: NodeId) -> Option<&mut Leader> {
        self.leaders.iter_mut().find(|leader| leader.node == node)
    }
}

impl Leader {
    /// Ends a wait for the disk.
    fn unblock(&mut self, now: Nanos) {
        if let Some(blocked) = self.blocked.take() {
            self.heard.iter_mut().for_each(|heard| heard.since += now - blocked);
        }
    }

    /// The other nodes, and when the leader last heard from them.
    fn peers(&self) -> impl Iterator<Item = (NodeId, Heard)> {
        let nodes = (0..=u8::MAX).map(NodeId).zip(self.heard.iter().copied());
        nodes.filter(|(node, _)| *node != self.node)
    }

    /// The facts that show that the leader has broken its promise, if it has.
    fn breaks_promise(&self, at: At, clock: &Clock, sizes: &QuorumSizes) -> Option<Vec<Evidence>> {
        let most = clock.takes(self.promised);
        let in_time = self.peers().filter(|(_, heard)| at.time - heard.since <= most);
        let in_time = in_time.fold(self.node.bit(), |set, (peer, _)| set | peer.bit());
        // A leader that can still commit has no reason to step down.
        if self.members.has_quorum(in_time) || sizes.commits(self.members, in_time) {
            return None;
        }
        let half = self.members.weaker_half(in_time);
        let needed = majority(half.count_ones()) - u32::from(half & self.node.bit() != 0);
        let needed = needed as usize;
        let mut peers: Vec<_> = self.peers().filter(|(peer, _)| half & peer.bit() != 0).collect();
        peers.sort_by_key(|(_, heard)| Reverse(heard.since));
        // Until it heard from the last of these, the leader had a majority.
        let ((peer, last), later) = peers[..needed].split_last()?;
        let (term, promised) = (self.term, self.promised);
        let before = match last.spoke {
            true => Statement::LastHeard { peer: *peer, term },
            false => Statement::Leads { term },
        };
        let since = later.iter().filter(|(_, heard)| heard.spoke).fold(0, |set, (peer, _)| set | peer.bit());
        let waited = clock.shows(at.time) - clock.shows(last.since);
        let now = Statement::LeadsUnheard { term, since, waited, promised };
        Some(vec![Evidence::new(last.at, before), Evidence::new(at, now)])
    }
}

impl<S: System> World<S> {
    /// Must be called after a step of a leader with a promise, and after a step that changed the role or the term of a
    /// node.
    #[inline(never)]
    pub(crate) fn judge_contact(&mut self, at: At, look: &Observation) {
        let leads = look.role == Role::Leader;
        let members = self.membership_at(at.node);
        let leader = self.contact.leader(at.node).filter(|leader| leads && leader.term == look.term);
        let environment = &mut self.environment;
        let Some(leader) = leader else {
            self.contact.forget(at.node);
            let replica = self.replicas[at.node.slot()].as_ref().filter(|_| leads && environment.checked);
            if let Some(promised) = replica.and_then(Observe::leads_unheard) {
                self.contact.begin(at, look.term, promised, (self.plan.nodes, members));
            }
            return;
        };
        leader.unblock(at.time);
        if leader.members != members {
            leader.members = members;
            leader.heard.fill(Heard { at, since: at.time, spoke: false });
        }
        if leader.woke != at.step {
            return;
        }
        environment.checks.judged(Property::StepsDownInTime);
        if let Some(evidence) =
            leader.breaks_promise(at, &environment.processes[at.node.slot()].clock, &self.roster.sizes)
        {
            environment.checks.report_evidence(Property::StepsDownInTime, at, evidence);
            self.contact.forget(at.node);
        }
    }
}
