//! The audit: a slow and simple comparison of all logs.
//!
//! The checkers follow the changes that replicas report. The audit reads whole logs, entry by entry. It compares each
//! log with its reported changes, every log with every other log, and the committed log with every disk. If a replica
//! is in the middle of a step, only the part that has not changed is compared.

use crate::checkers::commit_durability::holders;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::Commits;
use crate::state::logs::Log;
use crate::state::quorums::Quorums;
use crate::types::{At, Index, NodeId};

/// Compares a replica's log with the changes that it reported.
pub(crate) fn log(at: At, replica: &(impl Observe + ?Sized), log: &Log, findings: &mut Findings) {
    findings.observe(Property::Audit);
    let (look, followed) = (replica.look(), log.memory.last_index());
    if look.changed_from.is_none() && look.last_index != followed {
        unreported(at, followed, look.last_index, findings);
    }
    let unchanged = look.changed_from.map_or(Index::MAX, |from| from.saturating_sub(1));
    let first = replica.snapshot().0.saturating_add(1);
    for index in first..=followed.min(look.last_index).min(unchanged) {
        let entry = replica.entry(index);
        if Some(log.memory.after(index - 1, entry)) != log.memory.id(index) {
            findings.report(Property::Audit, at, || {
                let holds = Statement::Holds { index, entry, after_others: false };
                vec![Evidence::new(at, Statement::ReportedOther { index }), Evidence::new(at, holds)]
            });
            return;
        }
    }
}

/// Reports a replica whose log became longer or shorter without a reported change.
#[cold]
pub(crate) fn unreported(at: At, followed: Index, last: Index, findings: &mut Findings) {
    findings.report(Property::Audit, at, || {
        let reported = Statement::ReportedUpTo { index: followed };
        vec![Evidence::new(at, reported), Evidence::new(at, Statement::LogUpTo { last })]
    });
}

/// Compares the log that a node recovered with its disk, as far as the replica says that the two are equal.
pub(crate) fn recovered(at: At, log: &Log, changed_from: Option<Index>, findings: &mut Findings) {
    findings.observe(Property::Audit);
    let disk = log.last_durable();
    let same = changed_from.map_or(disk, |from| from.saturating_sub(1).min(disk));
    let extra = changed_from.is_none() && log.memory.last_index() != disk;
    if log.memory.id(same) != log.durable(same) || extra {
        findings.report(Property::Audit, at, || {
            let has = Statement::RecoveredOther { last: log.memory.last_index() };
            vec![Evidence::new(at, Statement::DiskUpTo { index: disk }), Evidence::new(at, has)]
        });
    }
}

/// The highest index, at most `last`, up to which all these replicas hold the same entries. Entries that a snapshot of
/// one replica covers count as equal: they cannot be read any more, and their ids were compared before.
pub(crate) fn common<R: Observe + ?Sized>(replicas: &[(NodeId, &R)], last: Index) -> Index {
    let Some(((_, first), others)) = replicas.split_first() else { return 0 };
    let same = |index: &Index| {
        let entry = first.entry(*index);
        others.iter().all(|(_, other)| other.entry(*index) == entry)
    };
    let covered = replicas.iter().map(|(_, replica)| replica.snapshot().0).max().unwrap_or(0);
    covered + (covered.saturating_add(1)..=last).take_while(same).count() as Index
}

/// Compares two logs up to the end of the shorter one, as Log Matching is stated in the paper. They are equal up to
/// `common`.
pub(crate) fn pair<R: Observe + ?Sized>(
    (at, a): (At, &R),
    (other_at, b): (At, &R),
    (common, last): (Index, Index),
    findings: &mut Findings,
) {
    let mut same_before = true;
    for index in common.saturating_add(1)..=last {
        let (x, y) = (a.entry(index), b.entry(index));
        if x.term == y.term && (x != y || !same_before) {
            findings.report(Property::LogMatching, at, || {
                let fact =
                    |at, entry| Evidence::new(at, Statement::Holds { index, entry, after_others: false });
                vec![fact(at, x), fact(other_at, y)]
            });
            return;
        }
        same_before &= x == y;
    }
}

/// Checks that a quorum of disks holds every committed index.
pub(crate) fn commits(at: At, commits: &Commits, logs: &[Log], quorums: &Quorums, findings: &mut Findings) {
    for index in 1..=commits.last_index() {
        let id = commits.id(index).expect("committed indexes have ids");
        let holders = holders(logs, index, id);
        if !quorums.keep(holders) {
            findings.report(Property::CommitDurability, at, || {
                let (disks, nodes) = quorums.share(holders);
                let durable = Statement::DurableOn { index, disks, nodes };
                vec![Evidence::new(at, Statement::WasCommitted { index }), Evidence::new(at, durable)]
            });
            return;
        }
    }
}
