//! Fresh reads (thesis §6.4): a read that bypasses the log sees at least everything that was committed
//! when the client invoked it.
//!
//! The Log Order invariant requires a read to see only the operations whose responses clients had
//! received. A read can miss a committed entry long before a response proves it, so this property
//! detects bugs more often and sooner.
//!
//! A leader that applies entries in the background may read at its applied index, once that index
//! covers everything committed in earlier terms. If another node has already shown a later entry to
//! a client, Log Order reports the read.
//!
//! The checker tracks the highest commit index of any node, and saves it whenever a session invokes
//! a read.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::OperationRecord;
use crate::operation::Operation;
use crate::property::Property;
use crate::state::observations::ObservedNodes;
use crate::types::{At, Command, Index, NodeId, Term};

/// Checks that a read which bypasses the log sees every entry committed before the read was
/// invoked.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadFreshnessChecker {
    highest_commit: HighestCommit,
    /// The term of the commit that last raised the highest commit index in the cluster.
    commit_term: Term,
    /// The highest index that was committed in an earlier term.
    earlier_terms_commit_index: Index,
    /// The last read of each session.
    last_reads: Vec<Option<InvokedRead>>,
}

/// A client read, and the cluster's commit state when the read was invoked.
#[derive(Clone, Copy, Debug)]
struct InvokedRead {
    command: Command,
    highest_commit: HighestCommit,
    /// The leader of the latest commit's term, and the lowest index at which it may serve the read.
    leader_min_read_index: Option<(NodeId, Index)>,
}

/// The highest index that any node knew to be committed, and which node knew it first.
#[derive(Clone, Copy, Debug, Default)]
struct HighestCommit {
    index: Index,
    at: At,
}

impl ReadFreshnessChecker {
    pub(crate) fn reset(&mut self) {
        self.highest_commit = HighestCommit::default();
        (self.commit_term, self.earlier_terms_commit_index) = (0, 0);
        self.last_reads.clear();
    }

    /// Records that a node has advanced the cluster's highest commit index.
    #[inline]
    pub(crate) fn on_commit(&mut self, at: At, term: Term, index: Index) {
        // This is the first commit of a new term, so all previous commits are from earlier terms.
        if term != self.commit_term {
            (self.commit_term, self.earlier_terms_commit_index) = (term, self.highest_commit.index);
        }
        self.highest_commit = HighestCommit { index, at };
    }

    /// Records the cluster's commit state when a client invokes a read.
    #[inline]
    pub(crate) fn on_invoke(&mut self, command: Command, operation: Operation, nodes: &ObservedNodes) {
        if !operation.is_read() {
            return;
        }
        let session = command.client() as usize;
        if session >= self.last_reads.len() {
            self.last_reads.resize(session + 1, None);
        }
        let state_of = |node: NodeId| &nodes.last_observed[node.slot()].state;
        // Only the leader of the latest commit's term may serve a read below the commit index. It must
        // still have applied everything that was committed in earlier terms (thesis §6.4).
        let leader_node = nodes.leaders_above_term(0).find(|&node| state_of(node).term == self.commit_term);
        let leader_min_read_index =
            leader_node.map(|node| (node, state_of(node).last_applied.max(self.earlier_terms_commit_index)));
        self.last_reads[session] =
            Some(InvokedRead { command, highest_commit: self.highest_commit, leader_min_read_index });
    }

    /// Checks the first response to a read that bypassed the log.
    #[inline]
    pub(crate) fn on_response(&self, record: &OperationRecord, violations: &mut Findings) {
        let Some(response) = record.answer else { return };
        // A read that went through the log is ordered by its entry, and cannot be stale.
        let Some(read_index) = response.read_at else { return };
        let command = record.command;
        let last_read = self.last_reads.get(command.client() as usize).copied().flatten();
        // Only each session's latest read is tracked, so a response to an older read cannot be checked.
        let Some(InvokedRead { highest_commit, leader_min_read_index, .. }) =
            last_read.filter(|read| read.command == command)
        else {
            return;
        };
        violations.mark_checked(Property::FreshReads);
        // A leader that applies entries in the background may serve a read below its commit index, once it
        // has applied everything that was committed in earlier terms.
        let is_allowed_leader_read = leader_min_read_index
            .is_some_and(|(node, min_index)| node == response.at.node && read_index >= min_index);
        if read_index < highest_commit.index && !is_allowed_leader_read {
            violations.report(Property::FreshReads, response.at, || {
                let commit_statement = Statement::CommittedBefore { index: highest_commit.index, command };
                let read_statement = Statement::ReadAsOf { command, index: read_index };
                vec![
                    Evidence::new(highest_commit.at, commit_statement),
                    Evidence::new(response.at, read_statement),
                ]
            });
        }
    }
}
