//! Compares configurations with a node's whole log, including its compacted entries.
//!
//! - Quorums of consecutive configurations overlap (thesis §4.1): a change moves one voter, or is joint.
//! - A node uses the configuration as of its snapshot or last applied entry, or a later one in its log (§6).
//!   This holds whether configurations take effect when they are appended or when they are applied.
//! - A node that votes in none of these starts no election (thesis §4.2.2).
//! - A snapshot stores the configuration as of its last index (§7).

use crate::checkers::membership::configurations::{Configurations, Placed};
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::{Membership, QuorumSizes};
use crate::property::Property;
use crate::state::observations::Seen;
use crate::state::prefix_ids::Prefixes;
use crate::types::{At, Index, Term};

/// The configurations in one log.
pub(crate) struct Lineage<'a> {
    pub(crate) all: &'a Configurations,
    pub(crate) log: &'a Prefixes,
    pub(crate) initial: Membership,
}

impl Lineage<'_> {
    /// The configuration as of `index`.
    pub(crate) fn at(&self, index: Index) -> Placed {
        self.all.at(self.log, index).unwrap_or((0, self.initial))
    }

    /// The configuration as of `index` and all later ones, latest first.
    pub(crate) fn since(&self, index: Index) -> impl Iterator<Item = Placed> {
        self.all.after(self.log, index).rev().chain([self.at(index)])
    }

    /// The leader of `term` appended a configuration.
    pub(crate) fn appended(
        &self,
        at: At,
        term: Term,
        (index, members): Placed,
        sizes: &QuorumSizes,
        findings: &mut Findings,
    ) {
        let (previous_index, previous) = self.at(index - 1);
        if !halves(previous).any(|old| halves(members).any(|new| quorums_overlap(sizes, old, new))) {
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
        let (since, base) = self.at(index);
        // A joining node cannot learn the initial configuration from the log.
        let is_unknown = || since == 0 && (index == 0 || self.initial.everybody() & at.node.bit() == 0);
        // A removed node may discard its configuration.
        let is_retired = || members.everybody() == 0 && base.everybody() & at.node.bit() == 0;
        base == members
            || self.all.after(self.log, index).any(|later| later.1 == members)
            || is_unknown()
            || is_retired()
            || self.all.is_empty() && members.voters != 0
    }

    /// A node that had applied its log up to `applied` replaced the configuration `before`, and removed no entry.
    pub(crate) fn switched(
        &self,
        at: At,
        applied: Index,
        (before, members): (Membership, Membership),
        findings: &mut Findings,
    ) {
        // Of several equal entries, the node may have used the earliest.
        let Some((index, _)) = self.since(applied).filter(|placed| placed.1 == before).last() else { return };
        let is_later = self.all.after(self.log, index).any(|placed| placed.1 == members);
        if !is_later && self.since(applied).any(|placed| placed.1 == members) {
            findings.report(Property::MembersFromLog, at, || {
                vec![Evidence::new(at, Statement::ReturnsToMembers { members, from: before, index })]
            });
        }
    }

    /// Reports that `wrong` contradicts the configuration as of `index`.
    pub(crate) fn report(&self, at: At, index: Index, wrong: Statement, findings: &mut Findings) {
        let right = Statement::MembersAt { members: self.at(index).1, index };
        findings.report(Property::MembersFromLog, at, || {
            vec![Evidence::new(at, wrong), Evidence::new(at, right)]
        });
    }

    /// A node wrote a snapshot whose metadata reads as this configuration.
    pub(crate) fn wrote_snapshot(&self, at: At, (index, members): Placed, findings: &mut Findings) {
        // Metadata is opaque, so it may only look like a configuration.
        let is_configuration = || members == self.initial || self.all.contains(members);
        if index <= self.log.last_index() && self.at(index).1 != members && is_configuration() {
            self.report(at, index, Statement::SnapshotMembers { index, members }, findings);
        }
    }

    /// A node that uses `members` started an election. `member_changes` checks this if no change is pending.
    pub(crate) fn started_election(&self, seen: &Seen, members: Membership, findings: &mut Findings) {
        let (at, committed) = (seen.at, seen.before.commit_index);
        let votes = |members: Membership| (members.voters | members.outgoing) & at.node.bit() != 0;
        let is_pending = self.all.after(self.log, committed).next().is_some();
        if is_pending && !votes(members) && !self.since(committed).any(|placed| votes(placed.1)) {
            findings.report(Property::OnlyVotersLead, at, || {
                vec![
                    Evidence::new(seen.before_at, Statement::KnewMembers { members: self.at(committed).1 }),
                    Evidence::new(at, Statement::Stood { term: seen.now.term }),
                ]
            });
        }
    }
}

fn halves(members: Membership) -> impl Iterator<Item = u64> {
    [members.voters, members.outgoing].into_iter().filter(|half| *half != 0)
}

/// Returns true if every election quorum of either set shares a node with every quorum of the other.
fn quorums_overlap(sizes: &QuorumSizes, one: u64, other: u64) -> bool {
    let shared = one & other;
    let needed = |set: u64, size: u32| size.saturating_sub((set & !shared).count_ones());
    [(one, other), (other, one)].into_iter().all(|(electing, set)| {
        let smallest = sizes.election(set.count_ones()).min(sizes.commit(set.count_ones()));
        needed(electing, sizes.election(electing.count_ones())) + needed(set, smallest) > shared.count_ones()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_agrees_with_a_search_for_disjoint_quorums() {
        let majorities = QuorumSizes::default();
        let of = |voters| Membership { voters, ..Membership::default() };
        for sizes in [majorities, majorities.with(4, 3, 2).unwrap(), majorities.with(5, 5, 1).unwrap()] {
            let splits = |electing, set| {
                let decides = |nodes| sizes.elects(of(set), nodes) || sizes.commits(of(set), nodes);
                (0..32).any(|side: u64| sizes.elects(of(electing), side) && decides(!side))
            };
            for (one, other) in (1..32).flat_map(|one| (1..32).map(move |other| (one, other))) {
                let can_split = splits(one, other) || splits(other, one);
                assert_eq!(quorums_overlap(&sizes, one, other), !can_split, "{one:b} and {other:b}");
            }
        }
    }
}
