//! The audit: a slow and simple comparison of all logs.
//!
//! The other checkers rely on the log changes that replicas report. The audit instead reads whole
//! logs, entry by entry. It compares each log with its reported changes, every log with every other
//! log, and the committed log with every disk. If a replica is in the middle of a step, only the
//! unchanged part of its log is compared.

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::CommittedLog;
use crate::state::logs::TrackedLog;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Index, NodeId};

/// Compares a replica's actual log with the copy that was built from its reported log changes.
pub(crate) fn check_tracked_log_matches(
    at: At,
    replica: &(impl Observe + ?Sized),
    tracked_log: &TrackedLog,
    violations: &mut Findings,
) {
    violations.mark_checked(Property::Audit);
    let (state, tracked_last_index) = (replica.look(), tracked_log.in_memory.last_index());
    // A replica in the middle of a step may have a log change that is not tracked yet, so its log
    // length may legitimately differ.
    if state.changed_from.is_none() && state.last_index != tracked_last_index {
        report_unreported_change(at, tracked_last_index, state.last_index, violations);
    }
    let last_unchanged_index = state.changed_from.map_or(Index::MAX, |from| from.saturating_sub(1));
    let first_index = replica.snapshot().0.saturating_add(1);
    for index in first_index..=tracked_last_index.min(state.last_index).min(last_unchanged_index) {
        let entry = replica.entry(index);
        // Prefix hashes are chained, so all later hashes would differ too. Report only the first mismatch.
        if Some(tracked_log.in_memory.hash_with_next_entry(index - 1, entry))
            != tracked_log.in_memory.hash_at(index)
        {
            violations.report(Property::Audit, at, || {
                let actual_statement = Statement::Holds { index, entry, after_others: false };
                vec![
                    Evidence::new(at, Statement::ReportedOther { index }),
                    Evidence::new(at, actual_statement),
                ]
            });
            return;
        }
    }
}

/// Reports a replica whose log became longer or shorter without a reported change.
#[cold]
pub(crate) fn report_unreported_change(
    at: At,
    tracked_last_index: Index,
    last_index: Index,
    violations: &mut Findings,
) {
    violations.report(Property::Audit, at, || {
        let reported_statement = Statement::ReportedUpTo { index: tracked_last_index };
        vec![
            Evidence::new(at, reported_statement),
            Evidence::new(at, Statement::LogUpTo { last: last_index }),
        ]
    });
}

/// Compares a restarted node's log with its durable log, up to the first index that it reports as
/// changed.
pub(crate) fn check_recovered_log(
    at: At,
    log: &TrackedLog,
    changed_from: Option<Index>,
    violations: &mut Findings,
) {
    violations.mark_checked(Property::Audit);
    let last_durable = log.last_durable_index();
    // A node may change its log in its first step, so compare only the part before that change.
    let common_index = changed_from.map_or(last_durable, |from| from.saturating_sub(1).min(last_durable));
    let length_differs = changed_from.is_none() && log.in_memory.last_index() != last_durable;
    if log.in_memory.hash_at(common_index) != log.durable_hash_at(common_index) || length_differs {
        violations.report(Property::Audit, at, || {
            let recovered_statement = Statement::RecoveredOther { last: log.in_memory.last_index() };
            vec![
                Evidence::new(at, Statement::DiskUpTo { index: last_durable }),
                Evidence::new(at, recovered_statement),
            ]
        });
    }
}

/// The highest index, at most `last_index`, up to which all these replicas hold the same entries. Entries
/// that any replica has compacted count as equal: they cannot be read any more, and their prefix
/// hashes were compared earlier.
pub(crate) fn common_prefix_index<R: Observe + ?Sized>(
    replicas: &[(NodeId, &R)],
    last_index: Index,
) -> Index {
    let Some(((_, first_replica), other_replicas)) = replicas.split_first() else { return 0 };
    let all_match_at = |index: &Index| {
        let entry = first_replica.entry(*index);
        other_replicas.iter().all(|(_, other)| other.entry(*index) == entry)
    };
    let snapshot_index = replicas.iter().map(|(_, replica)| replica.snapshot().0).max().unwrap_or(0);
    snapshot_index + (snapshot_index.saturating_add(1)..=last_index).take_while(all_match_at).count() as Index
}

/// Checks Log Matching for two logs, entry by entry as the paper states it, up to the end of the
/// shorter log. The logs are already known to be equal up to `common_index`.
pub(crate) fn check_log_pair<R: Observe + ?Sized>(
    (at, a): (At, &R),
    (other_at, b): (At, &R),
    (common_index, last_index): (Index, Index),
    violations: &mut Findings,
) {
    let mut prefix_matches = true;
    for index in common_index.saturating_add(1)..=last_index {
        let (entry_a, entry_b) = (a.entry(index), b.entry(index));
        // Two logs may diverge, but from that index on they must not have the same term at the same index
        // (§5.3).
        if entry_a.term == entry_b.term && (entry_a != entry_b || !prefix_matches) {
            violations.report(Property::LogMatching, at, || {
                let entry_evidence =
                    |at, entry| Evidence::new(at, Statement::Holds { index, entry, after_others: false });
                vec![entry_evidence(at, entry_a), entry_evidence(other_at, entry_b)]
            });
            return;
        }
        prefix_matches &= entry_a == entry_b;
    }
}

/// Checks that a quorum of disks holds every committed index.
pub(crate) fn check_commits_durable(
    at: At,
    commits: &CommittedLog,
    logs: &[TrackedLog],
    quorums: &QuorumTracker,
    violations: &mut Findings,
) {
    let durable_nodes_at = |index| {
        nodes_with_durable_prefix(logs, index, commits.hash_at(index).expect("committed indexes have ids"))
    };
    // A disk that holds the last committed entry holds all earlier ones, including the forgotten ones.
    if quorums.is_still_durable(durable_nodes_at(commits.last_index())) {
        return;
    }
    for index in 1..=commits.last_index() {
        let durable_nodes = durable_nodes_at(index);
        if !quorums.is_still_durable(durable_nodes) {
            violations.report(Property::CommitDurability, at, || {
                let (durable_count, voter_count) = quorums.count_voters(durable_nodes);
                let durability_statement =
                    Statement::DurableOn { index, disks: durable_count, nodes: voter_count };
                vec![
                    Evidence::new(at, Statement::WasCommitted { index }),
                    Evidence::new(at, durability_statement),
                ]
            });
            return;
        }
    }
}
