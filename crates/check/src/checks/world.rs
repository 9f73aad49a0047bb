//! What only the world can see: its own findings, who founded the cluster, and what a node does with its disk and its
//! timers.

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

    /// The cluster may change its members, and begins with these. Call this right after [`Checks::reset`], which names all
    /// machines. The replicas show the configuration that they use, with [`Observe::membership`].
    pub fn begin_with(&mut self, founders: Membership) {
        self.quorums.begin_with(founders);
    }

    /// Judges elections, commits and reads by these sizes in place of majorities, until the next reset.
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
        self.quorums.of(node)
    }

    /// Adds a finding of the world: a panic, or a settle phase that did not succeed.
    pub fn report(&mut self, finding: Finding) {
        self.findings.add(finding);
    }

    /// Adds a finding whose facts are values.
    pub fn report_evidence(&mut self, property: Property, at: At, evidence: Vec<Evidence>) {
        self.findings.report(property, at, || evidence);
    }

    /// Returns true if the linearizability check reached its limits before it could decide on an answer.
    #[must_use]
    pub fn is_history_undecided(&self) -> bool {
        self.linearizability.undecided
    }

    /// Records that the world has judged this property, so that it counts as observed.
    pub fn judged(&mut self, property: Property) {
        self.findings.observe(property);
    }

    /// For how long this node hears a leader after a message, in virtual time: the shortest election timeout of its
    /// clock. Call this when the node starts and when its clock changes its rate.
    pub fn hears_leaders_for(&mut self, node: NodeId, time: Nanos) {
        self.features.stays_with_leader.has_patience(node, time);
        self.extensions.reads.set_timeout(node, time);
    }

    /// The node's election timer has run out, perhaps early, because the world wanted it. A node without leases must then
    /// believe that it hears no leader.
    #[inline]
    pub fn election_timer_ran_out(&mut self, node: NodeId) {
        self.features.stays_with_leader.gives_up(node);
    }

    /// The node has started, and ignores candidates while it hears a leader (thesis §4.2.3). `remembers` says that it does
    /// so after a restart, too, because a lease may depend on it (§6.4.1).
    pub fn stays_with_leaders(&mut self, node: NodeId, remembers: bool) {
        self.features.stays_with_leader.promises(node, remembers);
    }
}
