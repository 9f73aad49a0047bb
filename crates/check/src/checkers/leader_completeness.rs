//! Leader Completeness (§5.4): a leader holds every entry that was committed in an earlier term.
//!
//! Each commit is stored under the current term of the node that first showed it. A new leader is compared with the
//! commits of lower terms. A commit that is stored later under a lower term is compared with the leaders of higher
//! terms.
//!
//! One maximum over all terms would be wrong. A candidate of term 5 may be paused while term 6 commits entries. If it
//! then receives its votes, it leads term 5, and it correctly does not have those entries.
//!
//! A prefix id identifies a whole prefix, so the highest commit of the lower terms covers all of them.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::commits::{Commit, CommitStatus};
use crate::state::logs::Log;
use crate::state::observations::{Nodes, ObservedStep};
use crate::state::prefix_ids::PrefixId;
use crate::types::{At, Index, Term};

/// The max number of conflicting commits that are stored. A single one already means a broken cluster.
const MAX_CONFLICTS: usize = 64;

/// The committed prefixes, by term.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderCompleteness {
    /// For each term, the highest commit of this term or a lower one. The index never decreases by term.
    highest_by_term: ByTerm<CommittedPrefix>,
    /// Commits that contradict the committed log, and so cannot be compared by their index.
    conflicts: Vec<CommittedPrefix>,
}

/// A committed prefix.
#[derive(Clone, Copy, Debug)]
struct CommittedPrefix {
    index: Index,
    id: PrefixId,
    /// The node that first showed the commit, and when.
    at: At,
    /// The term of that node at that time.
    term: Term,
}

impl LeaderCompleteness {
    pub(crate) fn reset(&mut self) {
        self.highest_by_term.clear();
        self.conflicts.clear();
    }

    /// Compares a new leader with old commits, and a new commit with the live leaders.
    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        nodes: &Nodes,
        logs: &[Log],
        findings: &mut Findings,
    ) {
        if step.became_leader() {
            self.check_new_leader(step, &logs[step.at.node.slot()], findings);
        }
        if let Some(commit) = step.commit {
            self.check_new_commit(step, commit, nodes, logs, findings);
        }
    }

    fn check_new_leader(&self, step: &ObservedStep, log: &Log, findings: &mut Findings) {
        findings.observe(Property::LeaderCompleteness);
        let term = step.after.term;
        // Only commits of earlier terms bind this leader (§5.4). Later ones may have happened while its
        // votes were in flight.
        let highest = self.highest_by_term.below(term).map(|(_, prefix)| prefix);
        let conflicts = self.conflicts.iter().filter(|conflict| conflict.term < term);
        for prefix in highest.into_iter().chain(conflicts) {
            check_leader_has(step.at, step.at, term, log, prefix, findings);
        }
    }

    fn check_new_commit(
        &mut self,
        step: &ObservedStep,
        commit: Commit,
        nodes: &Nodes,
        logs: &[Log],
        findings: &mut Findings,
    ) {
        let term = step.after.term;
        let prefix = CommittedPrefix { index: commit.index, id: commit.id, at: step.at, term };
        match commit.status {
            // Leaders were checked against a known commit, or a stored conflict, when it was first seen.
            CommitStatus::Known => return,
            CommitStatus::New(_) => self.record_commit(prefix),
            CommitStatus::Conflicting if self.record_conflict(prefix) => {}
            CommitStatus::Conflicting => return,
        }
        // A stale leader can commit late, after leaders of higher terms were elected and checked.
        for leader in nodes.leaders_above(term).filter(|&leader| leader != step.at.node) {
            let last = &nodes.last[leader.slot()];
            let leader_at = At { node: leader, ..last.at };
            check_leader_has(step.at, leader_at, last.state.term, &logs[leader.slot()], &prefix, findings);
        }
    }

    /// Stores a commit under its term, and under the higher terms whose highest commit is lower.
    fn record_commit(&mut self, prefix: CommittedPrefix) {
        // A new term starts with the highest commit of the terms below it.
        let below = self.highest_by_term.below(prefix.term).map_or(prefix, |&(_, below)| below);
        self.highest_by_term.get_or_insert_with(prefix.term, || below);
        for highest in self.highest_by_term.at_least_mut(prefix.term) {
            // The indexes never decrease by term, so all higher terms already cover this commit.
            if highest.index >= prefix.index {
                break;
            }
            *highest = prefix;
        }
    }

    /// Stores a contradicting commit. Returns false if it was stored before or if the list is full.
    fn record_conflict(&mut self, prefix: CommittedPrefix) -> bool {
        let is_new = self.conflicts.len() < MAX_CONFLICTS
            && self.conflicts.iter().all(|conflict| conflict.id != prefix.id);
        if is_new {
            self.conflicts.push(prefix);
        }
        is_new
    }
}

/// Reports a violation if a leader lacks the committed prefix. `leader_at` gives the leader, and the time
/// since which it has been in this state.
fn check_leader_has(
    at: At,
    leader_at: At,
    term: Term,
    log: &Log,
    prefix: &CommittedPrefix,
    findings: &mut Findings,
) {
    let index = prefix.index;
    let actual_id = log.memory.id(index);
    if actual_id == Some(prefix.id) {
        return;
    }
    findings.report(Property::LeaderCompleteness, at, || {
        vec![
            Evidence::new(prefix.at, Statement::CommittedIn { index, term: prefix.term }),
            Evidence::new(leader_at, Statement::LeadsWithout { term, index, other: actual_id.is_some() }),
        ]
    });
}
