//! Decides whether an injected fault explains a failed recovery, so that the check is skipped.
//!
//! The reason must name a fault that is still active and accounts for what the cluster failed to do.

use crate::replica::System;
use crate::world::World;
use crate::world::faults::nemesis::Wipe;
use crate::world::liveness::health::node_list;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Observe;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

impl<S: System> World<S> {
    /// Why Raft does not guarantee recovery in the current state, if it does not.
    pub(crate) fn find_skip_reason(&self) -> Option<String> {
        let faults = self.remaining_faults().join(", ");
        // A wipe is not an active fault, but its effect remains.
        if faults.is_empty() {
            return self.explain_lost_data();
        }
        self.explain_no_quorum(&faults)
            .or_else(|| self.explain_obstructing_leader(&faults))
            .or_else(|| self.explain_lost_data())
    }

    fn explain_no_quorum(&self, faults: &str) -> Option<String> {
        let healthy = self.healthy_nodes();
        // An established leader can commit without a fully connected quorum, so it has no excuse.
        if self.quorum_among(healthy) != 0 || self.unchallenged_leader().is_some() {
            return None;
        }
        let committed = self.membership.committed.members();
        let mut needed = vec![format_voters(committed)];
        for members in nodes_in_mask(healthy)
            .filter_map(|node| self.configurations_of(node))
            .flatten()
            .map(format_voters)
        {
            if !needed.contains(&members) {
                needed.push(members);
            }
        }
        Some(match &needed[..] {
            [only] => format!("no quorum of {only} is healthy and fully connected: {faults}"),
            all => format!(
                "no node with an up-to-date log has a healthy, fully connected quorum during the membership \
                 change ({}): {faults}",
                all.join(", ")
            ),
        })
    }

    /// The healthy node that has led throughout this stage, linked to a healthy quorum. It needs neither an
    /// election nor links between its followers.
    pub(crate) fn unchallenged_leader(&self) -> Option<NodeId> {
        let (leader, _) =
            self.recovery?.first_leader.filter(|first| Some(*first) == self.leader_and_term())?;
        (self.fault_of(leader).is_none() && self.can_commit_with(leader, self.healthy_nodes()))
            .then_some(leader)
    }

    /// A leader that a fault keeps from committing, and whose heartbeats prevent its replacement.
    fn explain_obstructing_leader(&self, faults: &str) -> Option<String> {
        let leader = self.leader().filter(|leader| self.suppresses_elections(*leader))?;
        let consequence = "its heartbeats keep the others from electing a new leader";
        if self.can_commit_with(leader, self.healthy_nodes() | leader.bit()) {
            // The leader has a quorum, so only a fault of its own can excuse it.
            let fault = self.fault_of(leader).filter(|_| !self.is_committing())?;
            return Some(format!("leader {leader} {fault}, and {consequence}"));
        }
        // A leader with CheckQuorum must step down, so for it this stall is a bug.
        (!self.has_check_quorum(leader)).then(|| {
            format!(
                "leader {leader} is not connected to a healthy quorum ({faults}), and {consequence}; only a \
                 leader with CheckQuorum steps down then (thesis §6.2)"
            )
        })
    }

    /// Returns true if every quorum that could replace `leader` includes a node that still follows it. Such a
    /// node starts no election, and may ignore candidates (thesis §4.2.3).
    fn suppresses_elections(&self, leader: NodeId) -> bool {
        let (environment, healthy) = (&self.environment, self.healthy_nodes());
        let term = |node: NodeId| environment.observations[node.slot()].term;
        let follows_leader = |node: NodeId| {
            let timeout = environment.processes[node.slot()]
                .clock
                .to_virtual_duration(self.plan.timing.election_timeout_max);
            let last_heard = self.deliveries.last_delivery(leader, node);
            // A node in a later term rejects the leader's heartbeats, so they do not reset its timer.
            last_heard.is_some_and(|time| environment.now - time <= timeout) && term(node) <= term(leader)
        };
        let following = healthy & self.node_set(follows_leader);
        following != 0 && self.quorum_among(healthy & !following & !leader.bit()) == 0
    }

    fn is_option_enabled(&self, node: NodeId, option: &str) -> bool {
        self.plan.system.for_node(node).options.get(option).is_some_and(|value| *value != 0)
    }

    fn has_check_quorum(&self, node: NodeId) -> bool {
        self.is_option_enabled(node, "check_quorum")
            || self.replicas[node.slot()].as_ref().and_then(Observe::leads_unheard).is_some()
    }

    /// Explains a stall by a wipe, but only if progress depends on the lost log.
    fn explain_lost_data(&self) -> Option<String> {
        let healthy = self.healthy_nodes();
        let Some((leader, term)) = self.leader_and_term() else {
            // An empty node can vote, but it no longer knows a configuration that came from the log.
            let wiped = self.wiped_since(0);
            let is_needed =
                self.membership.initial_members.is_some() && self.quorum_among(healthy & !wiped) == 0;
            return (wiped != 0 && is_needed).then(|| {
                format!(
                    "a wipe erased the log and configuration of {}, and the others do not form a quorum",
                    node_list(wiped)
                )
            });
        };
        // With this option, the system claims to bring wiped followers up to date.
        if self.is_option_enabled(leader, "recover_wiped") {
            return None;
        }
        // A leader's matchIndex never decreases (figure 2), but a later leader starts from 0.
        let wiped = self.wiped_since(term);
        // The wipe must explain the whole stall, or it could mask a bug on another node.
        let is_cause = match self.is_committing() {
            true => self.lagging_nodes(leader) != 0 && self.lagging_nodes(leader) & !wiped == 0,
            false => self.can_commit_with(leader, healthy) && !self.can_commit_with(leader, healthy & !wiped),
        };
        is_cause.then(|| {
            let (wiped, obstacle) = (node_list(wiped), self.describe_obstacle());
            format!(
                "a wipe erased the log of {wiped}, and a leader need not resend acknowledged entries; \
                 {obstacle}"
            )
        })
    }

    /// The healthy nodes that were wiped in `term` or later, and whose logs are still shorter than before.
    pub(super) fn wiped_since(&self, term: Term) -> u64 {
        let is_relevant = |wipe: &&Wipe| {
            wipe.term >= term
                && self.environment.processes[wipe.node.slot()].disk.last_index() < wipe.last_index
        };
        self.nemesis.wipes.iter().filter(is_relevant).fold(0, |set, wipe| set | wipe.node.bit())
            & self.healthy_nodes()
    }
}

fn format_voters(members: Membership) -> String {
    Membership { learners: 0, ..members }.to_string()
}
