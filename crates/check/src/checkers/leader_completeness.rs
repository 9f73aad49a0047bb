//! Leader Completeness (§5.4): a leader holds every entry that was committed in an earlier term.
//!
//! Each commit is stored under the current term of the node that first reported it. A new leader is
//! compared with the commits of lower terms. A commit that arrives late, under a lower term, is
//! compared with the leaders of higher terms.
//!
//! A single highest commit index over all terms would give false violations. A candidate of term 5
//! may be paused while term 6 commits entries. If the candidate then receives its votes, it leads
//! term 5 and legitimately lacks those entries.
//!
//! A prefix hash identifies a whole log prefix, so checking the highest commit of the lower terms
//! covers all earlier commits.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::TermMap;
use crate::state::commits::{CommitAdvance, CommitStatus};
use crate::state::logs::TrackedLog;
use crate::state::observations::{ObservedNodes, ObservedStep};
use crate::state::prefix_hashes::PrefixHash;
use crate::types::{At, Index, Term};

/// The max number of conflicting commits to store. Even one such commit is a safety violation.
const MAX_CONFLICTING_COMMITS: usize = 64;

/// Checks that every leader has the log prefixes that were committed in lower terms.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderCompletenessChecker {
    /// For each term, the highest commit made in that term or a lower one. The commit indexes are
    /// therefore non-decreasing as the term rises.
    highest_commit_by_term: TermMap<CommittedPrefix>,
    /// Commits that conflict with entries that were already committed. Checking a leader against the
    /// highest commit does not check these, so each is checked separately.
    conflicting_commits: Vec<CommittedPrefix>,
}

/// A committed log prefix, identified by its last index and its hash.
#[derive(Clone, Copy, Debug)]
struct CommittedPrefix {
    index: Index,
    prefix_hash: PrefixHash,
    /// The node that first reported the commit, and when.
    at: At,
    /// The current term of the node that first reported the commit.
    term: Term,
}

impl LeaderCompletenessChecker {
    pub(crate) fn reset(&mut self) {
        self.highest_commit_by_term.clear();
        self.conflicting_commits.clear();
    }

    /// Compares a new leader with old commits, and a new commit with the live leaders.
    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        nodes: &ObservedNodes,
        logs: &[TrackedLog],
        violations: &mut Findings,
    ) {
        if step.became_leader() {
            self.check_new_leader(step.at, step.after.term, &logs[step.at.node.slot()], violations);
        }
        if let Some(commit) = step.commit {
            self.check_new_commit(step, commit, nodes, logs, violations);
        }
    }

    pub(crate) fn check_new_leader(&self, at: At, term: Term, log: &TrackedLog, violations: &mut Findings) {
        violations.mark_checked(Property::LeaderCompleteness);
        // A leader needs only the commits of earlier terms (§5.4). Later terms may have committed entries
        // while this leader's votes were in flight.
        let highest_commit = self.highest_commit_by_term.highest_below(term).map(|(_, prefix)| prefix);
        let conflicting_commits = self.conflicting_commits.iter().filter(|conflict| conflict.term < term);
        for prefix in highest_commit.into_iter().chain(conflicting_commits) {
            check_leader_has_prefix(at, at, term, log, prefix, violations);
        }
    }

    fn check_new_commit(
        &mut self,
        step: &ObservedStep,
        commit: CommitAdvance,
        nodes: &ObservedNodes,
        logs: &[TrackedLog],
        violations: &mut Findings,
    ) {
        let term = step.after.term;
        let prefix =
            CommittedPrefix { index: commit.index, prefix_hash: commit.prefix_hash, at: step.at, term };
        match commit.status {
            // A commit that was seen before, conflicting or not, was checked against the leaders at that time.
            CommitStatus::AlreadyCommitted => return,
            CommitStatus::NewlyCommitted(_) => self.record_commit(prefix),
            CommitStatus::Conflicting if self.record_conflict(prefix) => {}
            CommitStatus::Conflicting => return,
        }
        // A stale leader can commit late, after leaders of higher terms were elected and checked.
        for leader in nodes.leaders_above_term(term).filter(|&leader| leader != step.at.node) {
            let last_observation = &nodes.last_observed[leader.slot()];
            let leader_at = At { node: leader, ..last_observation.at };
            check_leader_has_prefix(
                step.at,
                leader_at,
                last_observation.state.term,
                &logs[leader.slot()],
                &prefix,
                violations,
            );
        }
    }

    /// Records a commit as the highest of its own term and of every higher term, except where a
    /// higher index is already recorded.
    fn record_commit(&mut self, prefix: CommittedPrefix) {
        // The first time that a term is seen, its highest commit starts as that of the lower terms.
        let lower_term_commit = self
            .highest_commit_by_term
            .highest_below(prefix.term)
            .map_or(prefix, |&(_, lower_term_commit)| lower_term_commit);
        self.highest_commit_by_term.get_or_insert_with(prefix.term, || lower_term_commit);
        for highest_commit in self.highest_commit_by_term.values_from_term_mut(prefix.term) {
            // The highest commit index never decreases from one term to the next, so all higher terms
            // already record this index or a higher one.
            if highest_commit.index >= prefix.index {
                break;
            }
            *highest_commit = prefix;
        }
    }

    /// Stores a conflicting commit. Returns false if it is already stored or if the list is full.
    fn record_conflict(&mut self, prefix: CommittedPrefix) -> bool {
        let should_store = self.conflicting_commits.len() < MAX_CONFLICTING_COMMITS
            && self.conflicting_commits.iter().all(|conflict| conflict.prefix_hash != prefix.prefix_hash);
        if should_store {
            self.conflicting_commits.push(prefix);
        }
        should_store
    }
}

/// Reports a violation if a leader's log lacks the committed prefix. `leader_at` identifies the
/// leader and the step in which its observed state last changed.
fn check_leader_has_prefix(
    at: At,
    leader_at: At,
    term: Term,
    log: &TrackedLog,
    prefix: &CommittedPrefix,
    violations: &mut Findings,
) {
    let index = prefix.index;
    let leader_prefix_hash = log.in_memory.hash_at(index);
    if leader_prefix_hash == Some(prefix.prefix_hash) {
        return;
    }
    violations.report(Property::LeaderCompleteness, at, || {
        vec![
            Evidence::new(prefix.at, Statement::CommittedIn { index, term: prefix.term }),
            Evidence::new(
                leader_at,
                Statement::LeadsWithout { term, index, other: leader_prefix_hash.is_some() },
            ),
        ]
    });
}
