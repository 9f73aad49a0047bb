//! Inputs that only the simulator has: the violations that it detects itself, the initial
//! configuration, and each node's election timer settings.

use crate::checks::Checks;
use crate::exemptions::Exemptions;
use crate::facts::SimulatorFacts;
use crate::finding::Finding;
use crate::finding::statement::Evidence;
use crate::membership::{Membership, QuorumSizes};
use crate::observe::Observe;
use crate::property::Property;
use crate::types::{At, Entry, Index, Nanos, NodeId, Term};

impl Checks {
    /// Ignores violations of these properties until the next reset.
    pub fn waive(&mut self, properties: &[Property]) {
        self.violations.waive(properties);
    }

    /// Ignores the properties and the known failures listed in `exemptions`, until the next reset.
    pub fn apply_exemptions(&mut self, exemptions: &Exemptions) {
        exemptions.waived_properties().for_each(|property| self.waive(&[property]));
        self.violations.cause_tracker.accepts_all_causes = exemptions.accepts_all_causes();
        self.violations.cause_tracker.known_signatures.extend(exemptions.accepted_causes().cloned());
    }

    /// Enables membership changes, with `members` as the initial configuration. Call this right after
    /// [`Checks::reset`], whose node count must include nodes that join later. Replicas expose their
    /// own configuration through [`Observe::membership`].
    pub fn set_initial_members(&mut self, members: Membership) {
        self.quorums.set_initial_config(members);
    }

    /// Checks elections, commits and reads against these quorum sizes instead of majorities, until the
    /// next reset.
    pub fn use_quorum_sizes(&mut self, sizes: &QuorumSizes) {
        self.quorums.sizes = *sizes;
    }

    /// The election and commit quorum sizes: majorities, unless [`Checks::use_quorum_sizes`] set
    /// others.
    #[must_use]
    pub fn quorum_sizes(&self) -> &QuorumSizes {
        &self.quorums.sizes
    }

    /// The node's configuration at its last observation. Without membership changes, all nodes are
    /// voters.
    #[must_use]
    pub fn membership(&self, node: NodeId) -> Membership {
        self.quorums.active_config(node)
    }

    /// Adds a violation that the simulator detected itself: a panic, or a lack of progress after faults
    /// ended.
    pub fn report(&mut self, finding: Finding) {
        self.violations.add(finding);
    }

    /// Adds a violation that the simulator detected, with the events that prove it.
    pub fn report_evidence(&mut self, property: Property, at: At, evidence: Vec<Evidence>) {
        self.violations.report(property, at, || evidence);
    }

    /// Returns true if the linearizability check reached its limits before it could decide on a response.
    #[must_use]
    pub fn is_history_undecided(&self) -> bool {
        self.linearizability.has_undecided_response
    }

    /// Records that the simulator has checked this property itself.
    pub fn mark_checked(&mut self, property: Property) {
        self.violations.mark_checked(property);
    }

    /// Sets the node's min election timeout in virtual time: how long a leader counts as active after a
    /// message. Call this when the node starts and when its clock rate changes.
    pub fn set_min_election_timeout(&mut self, node: NodeId, election_timeout: Nanos) {
        self.election_features.stickiness.set_election_timeout(node, election_timeout);
        self.deferred.read_quorum.set_election_timeout(node, election_timeout);
        self.figure_2.timeouts.set_scenario_min(node, election_timeout);
        self.figure_2.forget_contact(node);
    }

    /// Records that the node's election timer has fired, possibly early because the simulator forced
    /// it. A node without leases then no longer has an active leader.
    #[inline]
    pub fn on_election_timeout(&mut self, node: NodeId) {
        self.election_features.stickiness.on_election_timeout(node);
        self.figure_2.on_election_timeout(node);
    }

    /// Declares that a started node ignores candidates while it has an active leader (thesis §4.2.3).
    /// With `sticky_after_restart`, the node also ignores them after a restart, as leases require (§6.4.1).
    pub fn enable_leader_stickiness(&mut self, node: NodeId, sticky_after_restart: bool) {
        self.election_features.stickiness.enable_stickiness(node, sticky_after_restart);
    }
}

impl SimulatorFacts for Checks {
    fn set_timing(&mut self, min_election_timeout: Nanos, heartbeat: Nanos) {
        self.figure_2.timeouts.set_timing(min_election_timeout, heartbeat);
    }

    fn on_forced_timeout(&mut self, node: NodeId) {
        self.figure_2.force_timeout(node);
    }

    #[inline]
    fn on_election_timer_reset(&mut self, at: At) {
        self.figure_2.timer_resets.on_timer_reset(at, &mut self.violations);
    }

    fn on_wake_up(&mut self, node: NodeId) {
        self.figure_2.forget_contact(node);
    }

    fn allow_hibernation(&mut self, node: NodeId) {
        self.figure_2.hibernating_nodes |= node.bit();
    }

    fn on_election(&mut self, at: At, term: Term, waited_until: &dyn Fn(NodeId) -> Nanos) {
        self.figure_2.on_election(at, term, (&self.nodes, &self.quorums), waited_until, &mut self.violations);
    }

    #[inline]
    fn on_log_write(&mut self, at: At) {
        self.last_log_writes[at.node.slot()] = at.step;
    }

    fn on_unfinished_step(&mut self, at: At, replica: &dyn Observe) {
        self.check_unfinished_step(at, replica);
    }

    fn on_final_disk(&mut self, at: At, snapshot_index: Index, entries: &[Entry]) {
        let log = &self.logs[at.node.slot()];
        let shared_count = log.shared_index().saturating_sub(snapshot_index) as usize;
        for (index, entry) in (snapshot_index + 1..).zip(entries.iter().copied()).skip(shared_count) {
            let Some(prefix_hash) = log.durable_hash_at(index) else { break };
            self.log_matching.check_disk_entry(at, (index, entry), prefix_hash, &mut self.violations);
        }
    }
}
