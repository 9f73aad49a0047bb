//! The outcome of each admin request of a scenario, judged by elections and the committed log rather than
//! by what nodes report. Only refusals and aborts are taken from nodes.

use crate::record::admin_requests::Orders;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::plan::Change;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    asked: NodeId,
    to: NodeId,
    since: Nanos,
    pub refused: bool,
    pub aborted: bool,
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
    /// The nodes that received the first attempt and have not refused it.
    pub awaited: u64,
    /// Whether all of them have.
    pub refused: bool,
    /// Whether a committed configuration that is not joint has included the change.
    pub completed: bool,
}

/// A `replace_disk` action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replacement {
    pub node: NodeId,
    /// The change that restores the node's role.
    pub rejoin: Change,
    pub stage: Stage,
    /// Whether the node has its role again, with a new disk.
    pub completed: bool,
}

/// What a replacement is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Removing,
    /// This member could still count the node's vote in an old quorum.
    AwaitingMember(NodeId),
    AwaitingOldQuorum,
    /// A leader would credit a late acknowledgement to the empty disk.
    Draining,
    Rejoining,
}

impl Replacement {
    /// Where an incomplete replacement stopped.
    pub(crate) fn obstacle(&self) -> String {
        let node = self.node;
        let waits = |why: &str| format!("{node} was removed but not wiped, because {why}");
        let stage = match self.stage {
            Stage::Removing => format!("{node} was being removed and was not wiped yet"),
            Stage::AwaitingMember(member) => waits(&format!("{member} had not applied the removal")),
            Stage::AwaitingOldQuorum => waits("it and lagging nodes were a quorum of an old configuration"),
            Stage::Draining => waits("its messages were still in flight"),
            Stage::Rejoining => format!("{node} had a new disk but had not rejoined"),
        };
        format!("at the end of `run_for`, {stage}")
    }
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
    /// The responses that have been attributed to requests.
    attributed: Orders,
}

impl Requests {
    pub(crate) fn add_transfer(&mut self, asked: NodeId, to: NodeId, since: Nanos) {
        self.transfers.push(Transfer { asked, to, since, refused: false, aborted: false, completed: false });
    }

    /// Notes that a change is sent to `node`. A refused retry does not count: the change may be running.
    pub(crate) fn await_response(&mut self, node: NodeId, number: usize) {
        let request = &mut self.changes[number];
        if request.is_retried && request.term.is_some() {
            self.changes.iter_mut().for_each(|one| one.awaited &= !node.bit());
        } else {
            request.awaited |= node.bit();
            request.refused = false;
        }
    }

    /// Attributes the new responses in `counts` to requests that `node` received, refusals to the latest.
    pub(crate) fn responded(&mut self, node: NodeId, counts: Orders, now: Nanos) {
        let before = std::mem::replace(&mut self.attributed, counts);
        let is_open = |one: &&mut Transfer| one.asked == node && !one.refused;
        let refusals = counts.transfers.refused.saturating_sub(before.transfers.refused) as usize;
        self.transfers.iter_mut().rev().filter(is_open).take(refusals).for_each(|one| one.refused = true);
        if counts.transfers.gave_up > before.transfers.gave_up {
            // A new request may abort the one before it.
            self.transfers.iter_mut().filter(is_open).for_each(|one| one.aborted |= one.since < now);
        }
        let refusals = counts.changes.refused.saturating_sub(before.changes.refused) as usize;
        for request in
            self.changes.iter_mut().rev().filter(|one| one.awaited & node.bit() != 0).take(refusals)
        {
            request.awaited &= !node.bit();
            request.refused = request.awaited == 0;
        }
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
        for replacement in self.replacements.iter_mut().filter(|one| one.stage == Stage::Rejoining) {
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
