//! The outcome of each admin request of a scenario, judged by elections and the committed log rather than
//! by what nodes report.

use crate::plan::Change;
use whitewater_check::membership::Membership;
use whitewater_check::types::{NodeId, Term};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    to: NodeId,
    /// Whether the target was the next node to become leader.
    pub completed: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeRequest {
    pub change: Change,
    /// Whether the administrator repeats the request until it completes.
    pub is_retried: bool,
    /// The term of the last leader that received it.
    pub term: Option<Term>,
    /// Whether a committed configuration that is not joint has included the change.
    pub completed: bool,
}

/// A `replace_disk` action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replacement {
    pub node: NodeId,
    /// The change that restores the node's role.
    pub rejoin: Change,
    pub is_wiped: bool,
    /// Whether the node has its role again, with a new disk.
    pub completed: bool,
}

/// The requests in the order of their actions. Retries and probes add none.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    pub transfers: Vec<Transfer>,
    pub changes: Vec<ChangeRequest>,
    pub replacements: Vec<Replacement>,
    /// How many transfers were requested before the last election.
    decided_transfers: usize,
    /// How many changes at the start of the list are complete.
    completed_changes: usize,
    /// The target and term of the last transfer from a leader to a live voter, unless it has completed.
    pub unfinished_transfer: Option<(NodeId, Term)>,
    pub are_changes_probed: bool,
}

impl Requests {
    pub(crate) fn add_transfer(&mut self, to: NodeId) {
        self.transfers.push(Transfer { to, completed: false });
    }

    /// Notes that `node` has become leader.
    #[cold]
    pub(crate) fn elected(&mut self, node: NodeId) {
        for transfer in self.transfers[self.decided_transfers..].iter_mut().filter(|one| one.to == node) {
            transfer.completed = true;
            self.unfinished_transfer.take_if(|(target, _)| *target == node);
        }
        self.close_transfers();
    }

    /// No later election counts for the transfers requested so far.
    pub(crate) fn close_transfers(&mut self) {
        self.decided_transfers = self.transfers.len();
    }

    /// Notes that `members` is the committed configuration.
    #[cold]
    pub(crate) fn committed(&mut self, members: Membership) {
        for request in &mut self.changes[self.completed_changes..] {
            request.completed |= request.change.of(members) == members;
        }
        self.completed_changes +=
            self.changes[self.completed_changes..].iter().take_while(|one| one.completed).count();
        for replacement in self.replacements.iter_mut().filter(|one| one.is_wiped) {
            replacement.completed |= replacement.rejoin.of(members) == members;
        }
    }

    /// The changes that call for a probe, latest first: a leader of the term `since` or later received them,
    /// and they were either retried or the last request.
    pub(crate) fn unfinished_changes(&self, since: Term) -> impl Iterator<Item = &ChangeRequest> {
        self.changes.iter().rev().enumerate().filter_map(move |(later, request)| {
            let is_open = !request.completed && (request.is_retried || later == 0);
            (is_open && request.term >= Some(since) && !self.are_changes_probed).then_some(request)
        })
    }
}
