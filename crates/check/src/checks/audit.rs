//! The audit: a slow and simple comparison of all logs.
//!
//! The checkers follow the changes that replicas report. The audit reads whole logs, entry by entry. It compares each
//! log with its reported changes, every log with every other log, and the committed log with every disk. If a replica
//! is in the middle of a step, only the part that has not changed is compared.

use crate::checkers::commit_durability::durable_holders;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::Commits;
use crate::state::logs::Log;
use crate::state::quorums::Quorums;
use crate::types::{At, Index, NodeId};

/// Compares a replica's log with the changes that it reported.
pub(crate) fn check_log(
    at: At,
    replica: &(impl Observe + ?Sized),
    tracked_log: &Log,
    findings: &mut Findings,
) {
    findings.observe(Property::Audit);
    let (state, tracked_last) = (replica.look(), tracked_log.memory.last_index());
    // A replica in the middle of a step may have a pending change, which explains a different length.
    if state.changed_from.is_none() && state.last_index != tracked_last {
        report_unreported_change(at, tracked_last, state.last_index, findings);
    }
    let last_unchanged = state.changed_from.map_or(Index::MAX, |from| from.saturating_sub(1));
    let first = replica.snapshot().0.saturating_add(1);
    for index in first..=tracked_last.min(state.last_index).min(last_unchanged) {
        let entry = replica.entry(index);
        // Prefix ids are chained, so all later ids would differ too. Report only the first.
        if Some(tracked_log.memory.id_after(index - 1, entry)) != tracked_log.memory.id(index) {
            findings.report(Property::Audit, at, || {
                let actual = Statement::Holds { index, entry, after_others: false };
                vec![Evidence::new(at, Statement::ReportedOther { index }), Evidence::new(at, actual)]
            });
            return;
        }
    }
}

/// Reports a replica whose log became longer or shorter without a reported change.
#[cold]
pub(crate) fn report_unreported_change(at: At, tracked_last: Index, last: Index, findings: &mut Findings) {
    findings.report(Property::Audit, at, || {
        let reported = Statement::ReportedUpTo { index: tracked_last };
        vec![Evidence::new(at, reported), Evidence::new(at, Statement::LogUpTo { last })]
    });
}

/// Compares a node's recovered log with its durable log, up to the first change that it reports.
pub(crate) fn check_recovered_log(at: At, log: &Log, changed_from: Option<Index>, findings: &mut Findings) {
    findings.observe(Property::Audit);
    let last_durable = log.last_durable();
    // A node may change its log in its first step, so compare only the part before that change.
    let common_index = changed_from.map_or(last_durable, |from| from.saturating_sub(1).min(last_durable));
    let length_differs = changed_from.is_none() && log.memory.last_index() != last_durable;
    if log.memory.id(common_index) != log.durable(common_index) || length_differs {
        findings.report(Property::Audit, at, || {
            let recovered_other = Statement::RecoveredOther { last: log.memory.last_index() };
            vec![
                Evidence::new(at, Statement::DiskUpTo { index: last_durable }),
                Evidence::new(at, recovered_other),
            ]
        });
    }
}

/// The highest index, at most `last`, up to which all these replicas hold the same entries. Entries that a snapshot of
/// one replica covers count as equal: they cannot be read any more, and their ids were compared before.
pub(crate) fn common_prefix<R: Observe + ?Sized>(replicas: &[(NodeId, &R)], last: Index) -> Index {
    let Some(((_, first), others)) = replicas.split_first() else { return 0 };
    let is_equal = |index: &Index| {
        let entry = first.entry(*index);
        others.iter().all(|(_, other)| other.entry(*index) == entry)
    };
    let snapshot_index = replicas.iter().map(|(_, replica)| replica.snapshot().0).max().unwrap_or(0);
    snapshot_index + (snapshot_index.saturating_add(1)..=last).take_while(is_equal).count() as Index
}

/// Compares two logs up to the end of the shorter one, as Log Matching is stated in the paper. They are equal up to
/// `common`.
pub(crate) fn check_log_pair<R: Observe + ?Sized>(
    (at, a): (At, &R),
    (other_at, b): (At, &R),
    (common, last): (Index, Index),
    findings: &mut Findings,
) {
    let mut prefix_matches = true;
    for index in common.saturating_add(1)..=last {
        let (entry_a, entry_b) = (a.entry(index), b.entry(index));
        // Logs may diverge, but must not share a term at any index after they do (§5.3).
        if entry_a.term == entry_b.term && (entry_a != entry_b || !prefix_matches) {
            findings.report(Property::LogMatching, at, || {
                let evidence =
                    |at, entry| Evidence::new(at, Statement::Holds { index, entry, after_others: false });
                vec![evidence(at, entry_a), evidence(other_at, entry_b)]
            });
            return;
        }
        prefix_matches &= entry_a == entry_b;
    }
}

/// Checks that a quorum of disks holds every committed index.
pub(crate) fn check_commits(
    at: At,
    commits: &Commits,
    logs: &[Log],
    quorums: &Quorums,
    findings: &mut Findings,
) {
    for index in 1..=commits.last_index() {
        let id = commits.id(index).expect("committed indexes have ids");
        let holders = durable_holders(logs, index, id);
        if !quorums.is_still_durable(holders) {
            findings.report(Property::CommitDurability, at, || {
                let (disks, nodes) = quorums.tally(holders);
                let durable = Statement::DurableOn { index, disks, nodes };
                vec![Evidence::new(at, Statement::WasCommitted { index }), Evidence::new(at, durable)]
            });
            return;
        }
    }
}
