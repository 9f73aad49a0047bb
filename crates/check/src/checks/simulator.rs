//! Inputs that only the simulator has: the violations that it detects, the initial configuration, and
//! what a node does with its disk and its timers.

use crate::checks::Checks;
use crate::exemptions::Exemptions;
use crate::finding::Finding;
use crate::finding::statement::Evidence;
use crate::membership::{Membership, QuorumSizes};
use crate::property::Property;
use crate::types::{At, Nanos, NodeId};

impl Checks {
    /// Ignores violations of these properties until the next reset.
    pub fn waive(&mut self, properties: &[Property]) {
        self.findings.waive(properties);
    }

    /// Applies waivers and known failures until the next reset.
    pub fn exempt(&mut self, exemptions: &Exemptions) {
        exemptions.waived().for_each(|property| self.waive(&[property]));
        self.findings.triage.accepts_all = exemptions.accepts_all();
        self.findings
            .triage
            .known
            .extend(exemptions.known_failures().iter().map(|known| known.cause.clone()));
    }

    /// Enables membership changes, starting from this configuration. Call this right after
    /// [`Checks::reset`], which counts all nodes. Replicas expose theirs through [`Observe::membership`].
    pub fn set_initial_members(&mut self, members: Membership) {
        self.quorums.set_initial(members);
    }

    /// Checks elections, commits and reads against these sizes instead of majorities, until the next reset.
    pub fn use_quorum_sizes(&mut self, sizes: &QuorumSizes) {
        self.quorums.sizes = *sizes;
    }

    /// The sizes that [`Checks::use_quorum_sizes`] set.
    #[must_use]
    pub fn quorum_sizes(&self) -> &QuorumSizes {
        &self.quorums.sizes
    }

    /// The configuration that a node used at the last observation. All nodes vote in a cluster that never changes.
    #[must_use]
    pub fn membership(&self, node: NodeId) -> Membership {
        self.quorums.config_of(node)
    }

    /// Adds a violation that the simulator detected: a panic, or a failed settle phase.
    pub fn report(&mut self, finding: Finding) {
        self.findings.add(finding);
    }

    /// Adds a violation with structured evidence.
    pub fn report_evidence(&mut self, property: Property, at: At, evidence: Vec<Evidence>) {
        self.findings.report(property, at, || evidence);
    }

    /// Returns true if the linearizability check reached its limits before it could decide on a response.
    #[must_use]
    pub fn is_history_undecided(&self) -> bool {
        self.linearizability.undecided
    }

    /// Records that the simulator has checked this property, so that it counts as observed.
    pub fn mark_checked(&mut self, property: Property) {
        self.findings.observe(property);
    }

    /// Sets the node's min election timeout in virtual time: how long a leader counts as active after a
    /// message. Call this when the node starts and when its clock rate changes.
    pub fn set_min_election_timeout(&mut self, node: NodeId, time: Nanos) {
        self.features.stays_with_leader.set_timeout(node, time);
        self.claim_checks.reads.set_timeout(node, time);
    }

    /// The node's election timer has fired, perhaps early because the simulator forced it. A node without
    /// leases must then assume that it has no active leader.
    #[inline]
    pub fn on_election_timeout(&mut self, node: NodeId) {
        self.features.stays_with_leader.on_election_timeout(node);
    }

    /// Declares that a started node ignores candidates while it has an active leader (thesis §4.2.3).
    /// `survives_restart` means that it does so after a restart too, because a lease may rely on it (§6.4.1).
    pub fn enable_leader_stickiness(&mut self, node: NodeId, survives_restart: bool) {
        self.features.stays_with_leader.set_sticky(node, survives_restart);
    }
}
