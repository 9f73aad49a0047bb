//! Compares configurations with a node's whole log, including its compacted entries.
//!
//! - Quorums of consecutive configurations overlap (thesis §4.1): a change moves one voter, or is joint.
//! - A node uses the configuration as of its snapshot or last applied entry, or a later one in its log (§6).
//!   This holds whether configurations take effect when they are appended or when they are applied.
//! - A node that votes in none of these starts no election (thesis §4.2.2).
//! - A snapshot stores the configuration as of its last index (§7).

use crate::checkers::membership::configurations::{Configurations, IndexedConfig};
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::{Membership, QuorumSizes};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::state::prefix_ids::PrefixIds;
use crate::types::{At, Index, Term};

/// The configurations in one log.
pub(crate) struct ConfigHistory<'a> {
    pub(crate) configurations: &'a Configurations,
    pub(crate) log: &'a PrefixIds,
    pub(crate) initial: Membership,
}

impl ConfigHistory<'_> {
    /// The configuration as of `index`.
    pub(crate) fn at(&self, index: Index) -> IndexedConfig {
        self.configurations.at(self.log, index).unwrap_or((0, self.initial))
    }

    /// The configuration as of `index` and all later ones, latest first.
    pub(crate) fn since(&self, index: Index) -> impl Iterator<Item = IndexedConfig> {
        self.configurations.after(self.log, index).rev().chain([self.at(index)])
    }

    /// Checks that a newly appended configuration's quorums overlap those of the previous one.
    pub(crate) fn check_append(
        &self,
        at: At,
        term: Term,
        (index, members): IndexedConfig,
        sizes: &QuorumSizes,
        findings: &mut Findings,
    ) {
        let (previous_index, previous) = self.at(index - 1);
        // A joint configuration needs a quorum of each voter set, so one overlapping pair is enough (§6).
        if !voter_sets(previous).any(|old| voter_sets(members).any(|new| quorums_overlap(sizes, old, new))) {
            findings.report(Property::OneChangeAtATime, at, || {
                vec![
                    Evidence::new(at, Statement::ChangedMembers { term, index, members }),
                    Evidence::new(at, Statement::DisjointQuorums { previous, index: previous_index }),
                ]
            });
        }
    }

    /// Returns true if a node that has applied or compacted its log up to `index` may use `members`.
    pub(crate) fn allows(&self, at: At, index: Index, members: Membership) -> bool {
        let (base_index, base) = self.at(index);
        // A joining node cannot learn the initial configuration from the log.
        let is_unknown = || base_index == 0 && (index == 0 || self.initial.all_nodes() & at.node.bit() == 0);
        // A removed node may discard its configuration.
        let is_removed = || members.all_nodes() == 0 && base.all_nodes() & at.node.bit() == 0;
        base == members
            || self.configurations.after(self.log, index).any(|later| later.1 == members)
            || is_unknown()
            || is_removed()
            // No log has shown a configuration entry, so the system may use its own format for them.
            || self.configurations.is_empty() && members.voters != 0
    }

    /// Checks that a node which switched configurations without truncating its log did not revert to an
    /// earlier one. It had applied its log up to `applied`.
    pub(crate) fn check_switch(
        &self,
        at: At,
        applied: Index,
        (before, members): (Membership, Membership),
        findings: &mut Findings,
    ) {
        // Of several equal entries, the node may have used the earliest.
        let Some((index, _)) = self.since(applied).filter(|config| config.1 == before).last() else { return };
        let is_later = self.configurations.after(self.log, index).any(|config| config.1 == members);
        // A configuration that is not in the log at all is a different violation; see `allows`.
        if !is_later && self.since(applied).any(|config| config.1 == members) {
            findings.report(Property::MembersFromLog, at, || {
                vec![Evidence::new(at, Statement::ReturnsToMembers { members, from: before, index })]
            });
        }
    }

    /// Reports that `actual` contradicts the configuration as of `index`.
    pub(crate) fn report(&self, at: At, index: Index, actual: Statement, findings: &mut Findings) {
        let expected = Statement::MembersAt { members: self.at(index).1, index };
        findings.report(Property::MembersFromLog, at, || {
            vec![Evidence::new(at, actual), Evidence::new(at, expected)]
        });
    }

    /// Checks the configuration in a snapshot's metadata against the log.
    pub(crate) fn check_snapshot(&self, at: At, (index, members): IndexedConfig, findings: &mut Findings) {
        // Metadata is opaque, so it may only look like a configuration.
        let is_configuration = || members == self.initial || self.configurations.contains(members);
        if index <= self.log.last_index() && self.at(index).1 != members && is_configuration() {
            self.report(at, index, Statement::SnapshotMembers { index, members }, findings);
        }
    }

    /// Checks that a candidate is a voter while a change is pending. `member_changes` covers the case
    /// without a pending change.
    pub(crate) fn check_candidate(&self, step: &ObservedStep, members: Membership, findings: &mut Findings) {
        let (at, committed) = (step.at, step.before.commit_index);
        let is_voter = |members: Membership| (members.voters | members.outgoing) & at.node.bit() != 0;
        let is_pending = self.configurations.after(self.log, committed).next().is_some();
        // Until its removal is committed, a node may still be needed as leader (thesis §4.2.2).
        if is_pending && !is_voter(members) && !self.since(committed).any(|config| is_voter(config.1)) {
            findings.report(Property::OnlyVotersLead, at, || {
                vec![
                    Evidence::new(step.before_at, Statement::KnewMembers { members: self.at(committed).1 }),
                    Evidence::new(at, Statement::Stood { term: step.after.term }),
                ]
            });
        }
    }
}

fn voter_sets(members: Membership) -> impl Iterator<Item = u64> {
    [members.voters, members.outgoing].into_iter().filter(|voters| *voters != 0)
}

/// Returns true if every election quorum of either set shares a node with every quorum of the other.
fn quorums_overlap(sizes: &QuorumSizes, a: u64, b: u64) -> bool {
    let shared = a & b;
    let min_shared = |set: u64, size: u32| size.saturating_sub((set & !shared).count_ones());
    [(a, b), (b, a)].into_iter().all(|(electing, set)| {
        let smallest = sizes.election(set.count_ones()).min(sizes.commit(set.count_ones()));
        // Two quorums must overlap if together they need more shared nodes than there are.
        min_shared(electing, sizes.election(electing.count_ones())) + min_shared(set, smallest)
            > shared.count_ones()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_overlap_matches_brute_force_search() {
        let majorities = QuorumSizes::default();
        let config_of = |voters| Membership { voters, ..Membership::default() };
        for sizes in [majorities, majorities.with(4, 3, 2).unwrap(), majorities.with(5, 5, 1).unwrap()] {
            let has_disjoint_quorums = |electing, set| {
                let is_quorum =
                    |nodes| sizes.elects(config_of(set), nodes) || sizes.commits(config_of(set), nodes);
                (0..32).any(|side: u64| sizes.elects(config_of(electing), side) && is_quorum(!side))
            };
            for (a, b) in (1..32).flat_map(|a| (1..32).map(move |b| (a, b))) {
                let can_split = has_disjoint_quorums(a, b) || has_disjoint_quorums(b, a);
                assert_eq!(quorums_overlap(&sizes, a, b), !can_split, "{a:b} and {b:b}");
            }
        }
    }
}
