//! Fresh reads (thesis §6.4): a read that bypasses the log sees at least everything that was committed
//! when the client invoked it.
//!
//! Log Order requires this only for operations whose responses clients had received. A read can miss an
//! entry long before a response proves it, so this property detects bugs more often and sooner.
//!
//! A leader that applies entries in the background may read at its applied index, once that covers everything
//! committed in earlier terms. If another node has shown a later entry to a client, Log Order reports it.
//!
//! The checker tracks the highest commit index of any node, and for each session its value when the
//! session's last read was invoked.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::OperationRecord;
use crate::operation::Operation;
use crate::property::Property;
use crate::state::observations::Nodes;
use crate::types::{At, Command, Index, NodeId, Term};

/// The cluster's commit index, currently and at the start of each session's last read.
#[derive(Clone, Debug, Default)]
pub(crate) struct FreshReads {
    committed: Committed,
    /// The term in which `committed` was reached.
    term: Term,
    /// The highest index that was committed in an earlier term.
    earlier_terms_index: Index,
    /// The last read of each session.
    last_reads: Vec<Option<Read>>,
}

/// A read, and the state of the cluster when it began.
#[derive(Clone, Copy, Debug)]
struct Read {
    command: Command,
    committed: Committed,
    /// The leader that committed last, and the lowest index at which it may serve the read.
    leader: Option<(NodeId, Index)>,
}

/// The highest index that any node knew to be committed, and which node knew it first.
#[derive(Clone, Copy, Debug, Default)]
struct Committed {
    index: Index,
    at: At,
}

impl FreshReads {
    pub(crate) fn reset(&mut self) {
        self.committed = Committed::default();
        (self.term, self.earlier_terms_index) = (0, 0);
        self.last_reads.clear();
    }

    /// Records that a node has advanced the cluster's highest commit index.
    #[inline]
    pub(crate) fn on_commit(&mut self, at: At, term: Term, index: Index) {
        // This is the first commit of a new term, so everything before it is from earlier terms.
        if term != self.term {
            (self.term, self.earlier_terms_index) = (term, self.committed.index);
        }
        self.committed = Committed { index, at };
    }

    /// Records the cluster's commit state when a client invokes a read.
    #[inline]
    pub(crate) fn on_invoke(&mut self, command: Command, operation: Operation, nodes: &Nodes) {
        if !operation.is_read() {
            return;
        }
        let session = command.client() as usize;
        if session >= self.last_reads.len() {
            self.last_reads.resize(session + 1, None);
        }
        let state_of = |node: NodeId| &nodes.last[node.slot()].state;
        // Only the leader of the latest commit's term may lag. It must still have applied everything
        // that was committed in earlier terms (thesis §6.4).
        let leader = nodes.leaders_above(0).find(|&node| state_of(node).term == self.term);
        let leader = leader.map(|node| (node, state_of(node).last_applied.max(self.earlier_terms_index)));
        self.last_reads[session] = Some(Read { command, committed: self.committed, leader });
    }

    /// Checks the first response to a read that bypassed the log.
    #[inline]
    pub(crate) fn on_response(&self, record: &OperationRecord, findings: &mut Findings) {
        let Some(response) = record.answer else { return };
        // A read that went through the log is ordered by its entry, and cannot be stale.
        let Some(read_at) = response.read_at else { return };
        let command = record.command;
        let last_read = self.last_reads.get(command.client() as usize).copied().flatten();
        // Only the session's latest read is tracked, so there is nothing to compare an older one with.
        let Some(Read { committed, leader, .. }) = last_read.filter(|read| read.command == command) else {
            return;
        };
        findings.observe(Property::FreshReads);
        // A leader that applies in the background may read behind its commit index; see the module docs.
        let is_leader_read = leader.is_some_and(|(node, index)| node == response.at.node && read_at >= index);
        if read_at < committed.index && !is_leader_read {
            findings.report(Property::FreshReads, response.at, || {
                let was_committed = Statement::CommittedBefore { index: committed.index, command };
                let read = Statement::ReadAsOf { command, index: read_at };
                vec![Evidence::new(committed.at, was_committed), Evidence::new(response.at, read)]
            });
        }
    }
}
