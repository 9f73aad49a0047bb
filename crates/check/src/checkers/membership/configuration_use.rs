//! Compares configurations with a node's whole log, including its compacted entries.
//!
//! - Quorums of consecutive configurations overlap (thesis §4.1): a membership change adds or
//!   removes one voter, or uses joint consensus.
//! - A node uses the configuration as of its snapshot or last applied entry, or a later one in its
//!   log (§6). This holds whether configurations take effect when they are appended or when they
//!   are applied.
//! - A node that is a voter in none of those configurations starts no election (thesis §4.2.2).
//! - A node that adopts configurations before they are committed keeps them across a restart (thesis §4.1).
//! - A snapshot stores the configuration as of its last index (§7).

use crate::checkers::membership::configurations::{ConfigEntries, IndexedConfig};
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::{Membership, QuorumSizes};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::state::prefix_hashes::PrefixHashes;
use crate::types::{At, Index, Term};

/// The sequence of cluster configurations in one log.
pub(crate) struct ConfigHistory<'a> {
    pub(crate) configurations: &'a ConfigEntries,
    pub(crate) log: &'a PrefixHashes,
    pub(crate) initial_config: Membership,
    /// A bitmask of the nodes whose disks have been wiped.
    pub(crate) wiped_nodes: u64,
}

impl ConfigHistory<'_> {
    /// The configuration as of `index`.
    pub(crate) fn config_at(&self, index: Index) -> IndexedConfig {
        self.configurations.last_config_at(self.log, index).unwrap_or((0, self.initial_config))
    }

    /// The configuration as of `index` and all later ones, latest first.
    pub(crate) fn configs_since(&self, index: Index) -> impl Iterator<Item = IndexedConfig> {
        self.configurations.configs_after(self.log, index).rev().chain([self.config_at(index)])
    }

    /// Checks that a newly appended configuration's quorums overlap those of the previous one.
    pub(crate) fn check_append(
        &self,
        at: At,
        term: Term,
        (index, members): IndexedConfig,
        sizes: &QuorumSizes,
        violations: &mut Findings,
    ) {
        let (previous_index, previous_config) = self.config_at(index - 1);
        // A joint configuration needs a quorum of each voter set, so one overlapping pair is enough (§6).
        if !voter_sets(previous_config).any(|old_voters| {
            voter_sets(members).any(|new_voters| quorums_overlap(sizes, old_voters, new_voters))
        }) {
            violations.report(Property::OneChangeAtATime, at, || {
                vec![
                    Evidence::new(at, Statement::ChangedMembers { term, index, members }),
                    Evidence::new(
                        at,
                        Statement::DisjointQuorums { previous: previous_config, index: previous_index },
                    ),
                ]
            });
        }
    }

    /// Returns true if a node that has applied or compacted its log up to `index` may use `members`.
    pub(crate) fn may_use_config(&self, at: At, index: Index, members: Membership) -> bool {
        let (applied_config_index, applied_config) = self.config_at(index);
        // A joining node cannot learn the initial configuration from the log. An initial member joins like
        // any other node once its disk has been replaced.
        let is_joining = || {
            let founders = self.initial_config.all_nodes() & !self.wiped_nodes;
            applied_config_index == 0 && (index == 0 || founders & at.node.bit() == 0)
        };
        // A removed node may discard its configuration.
        let is_removed = || members.all_nodes() == 0 && applied_config.all_nodes() & at.node.bit() == 0;
        applied_config == members
            || self.configurations.configs_after(self.log, index).any(|later_config| later_config.1 == members)
            || is_joining()
            || is_removed()
            // No configuration entry has been recognised in any log, so the system under test may encode
            // configurations in its own format.
            || self.configurations.is_empty() && members.voters != 0
    }

    /// Checks that a node which switched configurations without truncating its log did not revert to an
    /// earlier configuration. `last_applied` is the lower of its lastApplied before and after the switch.
    pub(crate) fn check_config_not_reverted(
        &self,
        at: At,
        last_applied: Index,
        (previous_config, members): (Membership, Membership),
        violations: &mut Findings,
    ) {
        // If several entries hold the previous configuration, assume that the node used the earliest.
        let Some((index, _)) =
            self.configs_since(last_applied).filter(|config| config.1 == previous_config).last()
        else {
            return;
        };
        let is_later_config =
            self.configurations.configs_after(self.log, index).any(|config| config.1 == members);
        // This check covers only a return to an earlier configuration in the log.
        // `Self::may_use_config` checks for a configuration that is not in the log at all.
        if !is_later_config && self.configs_since(last_applied).any(|config| config.1 == members) {
            violations.report(Property::MembersFromLog, at, || {
                vec![Evidence::new(at, Statement::ReturnsToMembers { members, from: previous_config, index })]
            });
        }
    }

    /// Returns the entry from which the step has adopted `members`, if the node cannot know that it is committed.
    pub(crate) fn uncommitted_entry_of(
        &self,
        members: Membership,
        step: &ObservedStep,
    ) -> Option<IndexedConfig> {
        let earliest_entry =
            self.configs_since(step.before.last_applied).filter(|config| config.1 == members).last();
        earliest_entry.filter(|config| config.0 > step.after.commit_index.max(step.after.last_applied))
    }

    /// Checks that a node which starts an election with `members` has not fallen behind a configuration that it
    /// once adopted uncommitted. A node may load its configuration some steps after a restart, but must have by now.
    pub(crate) fn check_config_kept(
        &self,
        at: At,
        (index, from): IndexedConfig,
        members: Membership,
        violations: &mut Findings,
    ) {
        if self.config_at(index) == (index, from)
            && self.configs_since(index).all(|config| config.1 != members)
        {
            violations.report(Property::MembersFromLog, at, || {
                vec![Evidence::new(at, Statement::ReturnsToMembers { members, from, index })]
            });
        }
    }

    /// Reports that a node's configuration, described by `actual_statement`, differs from the configuration in
    /// its log as of `index`.
    pub(crate) fn report_wrong_config(
        &self,
        at: At,
        index: Index,
        actual_statement: Statement,
        violations: &mut Findings,
    ) {
        let expected_statement = Statement::MembersAt { members: self.config_at(index).1, index };
        violations.report(Property::MembersFromLog, at, || {
            vec![Evidence::new(at, actual_statement), Evidence::new(at, expected_statement)]
        });
    }

    /// Checks the configuration in a snapshot's metadata against the log.
    pub(crate) fn check_snapshot(&self, at: At, (index, members): IndexedConfig, violations: &mut Findings) {
        // Snapshot metadata is opaque bytes that may decode as a configuration by accident, so check it
        // only if it equals a known configuration.
        let is_configuration = || members == self.initial_config || self.configurations.contains(members);
        if index <= self.log.last_index() && self.config_at(index).1 != members && is_configuration() {
            self.report_wrong_config(at, index, Statement::SnapshotMembers { index, members }, violations);
        }
    }

    /// Checks that a candidate is a voter while a membership change is uncommitted. `member_changes.rs`
    /// covers the case in which all changes are committed.
    pub(crate) fn check_candidate(
        &self,
        step: &ObservedStep,
        members: Membership,
        violations: &mut Findings,
    ) {
        let (at, commit_index) = (step.at, step.before.commit_index);
        let is_voter = |members: Membership| (members.voters | members.outgoing) & at.node.bit() != 0;
        let has_pending_change = self.configurations.configs_after(self.log, commit_index).next().is_some();
        // Until its removal is committed, a node may still be needed as leader (thesis §4.2.2).
        if has_pending_change
            && !is_voter(members)
            && !self.configs_since(commit_index).any(|config| is_voter(config.1))
        {
            violations.report(Property::OnlyVotersLead, at, || {
                vec![
                    Evidence::new(
                        step.before_state_since,
                        Statement::KnewMembers { members: self.config_at(commit_index).1 },
                    ),
                    Evidence::new(at, Statement::Stood { term: step.after.term }),
                ]
            });
        }
    }
}

fn voter_sets(members: Membership) -> impl Iterator<Item = u64> {
    [members.voters, members.outgoing].into_iter().filter(|voters| *voters != 0)
}

/// Returns true if every election quorum of each voter set intersects every election or commit
/// quorum of the other set.
fn quorums_overlap(sizes: &QuorumSizes, a: u64, b: u64) -> bool {
    let shared_voters = a & b;
    let min_needed_from_overlap =
        |voters: u64, quorum_size: u32| quorum_size.saturating_sub((voters & !shared_voters).count_ones());
    [(a, b), (b, a)].into_iter().all(|(electing_voters, other_voters)| {
        let min_quorum_size =
            sizes.election(other_voters.count_ones()).min(sizes.commit(other_voters.count_ones()));
        // Two quorums must intersect if, together, they need more nodes from the intersection of the two
        // voter sets than it contains.
        min_needed_from_overlap(electing_voters, sizes.election(electing_voters.count_ones()))
            + min_needed_from_overlap(other_voters, min_quorum_size)
            > shared_voters.count_ones()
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
            let has_disjoint_quorums = |electing_voters, other_voters| {
                let is_quorum = |nodes| {
                    sizes.is_election_quorum(config_of(other_voters), nodes)
                        || sizes.is_commit_quorum(config_of(other_voters), nodes)
                };
                (0..32).any(|partition: u64| {
                    sizes.is_election_quorum(config_of(electing_voters), partition) && is_quorum(!partition)
                })
            };
            for (a, b) in (1..32).flat_map(|a| (1..32).map(move |b| (a, b))) {
                let can_be_disjoint = has_disjoint_quorums(a, b) || has_disjoint_quorums(b, a);
                assert_eq!(quorums_overlap(&sizes, a, b), !can_be_disjoint, "{a:b} and {b:b}");
            }
        }
    }
}
