//! Fresh reads (thesis §6.4): a read that is answered without the log saw at least everything that was committed when
//! the client asked for it.
//!
//! Log Order demands the same of what clients were answered by then. A read can miss an entry long before an answer
//! proves it, so this property is violated more often and sooner.
//!
//! A leader that applies entries in the background may read at its applied index, once that covers everything
//! committed in earlier terms. If another node has shown a later entry to a client, Log Order reports it.
//!
//! The checker remembers the highest index that any node knew to be committed, and for each session what it was when
//! the session asked for its last read.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::Recorded;
use crate::operation::Operation;
use crate::property::Property;
use crate::state::observations::Nodes;
use crate::types::{At, Command, Index, NodeId, Term};

/// What was committed, now and when reads were asked for.
#[derive(Clone, Debug, Default)]
pub(crate) struct FreshReads {
    committed: Committed,
    /// The term in which `committed` was reached.
    term: Term,
    /// The highest index that was committed in an earlier term.
    inherited: Index,
    /// The last read of each session.
    asked: Vec<Option<Read>>,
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
        (self.term, self.inherited) = (0, 0);
        self.asked.clear();
    }

    /// A node shows that more is committed than any node has shown before.
    #[inline]
    pub(crate) fn committed(&mut self, at: At, term: Term, index: Index) {
        if term != self.term {
            (self.term, self.inherited) = (term, self.committed.index);
        }
        self.committed = Committed { index, at };
    }

    /// A client asks for an operation.
    #[inline]
    pub(crate) fn invoked(&mut self, command: Command, operation: Operation, nodes: &Nodes) {
        if !operation.is_read() {
            return;
        }
        let session = command.client() as usize;
        if session >= self.asked.len() {
            self.asked.resize(session + 1, None);
        }
        let look = |node: NodeId| &nodes.last[node.slot()].look;
        let leader = nodes.leaders_above(0).find(|&node| look(node).term == self.term);
        let leader = leader.map(|node| (node, look(node).last_applied.max(self.inherited)));
        self.asked[session] = Some(Read { command, committed: self.committed, leader });
    }

    /// An operation received its first answer.
    #[inline]
    pub(crate) fn answered(&self, recorded: &Recorded, findings: &mut Findings) {
        let Some(answer) = recorded.answer else { return };
        let Some(read_at) = answer.read_at else { return };
        let command = recorded.command;
        let asked = self.asked.get(command.client() as usize).copied().flatten();
        let Some(Read { committed, leader, .. }) = asked.filter(|read| read.command == command) else {
            return;
        };
        findings.observe(Property::FreshReads);
        let is_leaders_state = leader.is_some_and(|(node, index)| node == answer.at.node && read_at >= index);
        if read_at < committed.index && !is_leaders_state {
            findings.report(Property::FreshReads, answer.at, || {
                let held = Statement::CommittedBefore { index: committed.index, command };
                let read = Statement::ReadAsOf { command, index: read_at };
                vec![Evidence::new(committed.at, held), Evidence::new(answer.at, read)]
            });
        }
    }
}
