//! Tracks the outcome of each admin request, based on elections and the committed log rather than
//! on what nodes report. Only refusals and aborts are taken from nodes.

use crate::record::admin_requests::AdminCounts;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::plan::MembershipChange;

#[derive(Clone, Copy, Debug)]
pub(crate) struct TransferRequest {
    recipient: NodeId,
    to: NodeId,
    requested_at: Nanos,
    pub refused: bool,
    pub aborted: bool,
    /// Whether the target was the next node to become leader.
    pub completed: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeRequest {
    pub change: MembershipChange,
    /// Whether the administrator repeats the request until it completes.
    pub is_retried: bool,
    /// The term of the last leader that received it.
    pub term: Option<Term>,
    /// The nodes that received the first attempt and have not refused it.
    pub awaiting_nodes: u64,
    /// Whether every node that received the first attempt has refused it.
    pub refused: bool,
    /// Whether a committed configuration that is not joint has included the change.
    pub completed: bool,
}

/// A `replace_disk` action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replacement {
    pub node: NodeId,
    /// The change that restores the node's role.
    pub rejoin: MembershipChange,
    pub stage: ReplacementStage,
    /// Whether the node has its role again, with a new disk.
    pub completed: bool,
}

/// What a replacement is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplacementStage {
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
        let waiting_because = |reason: &str| format!("{node} was removed but not wiped, because {reason}");
        let stage = match self.stage {
            ReplacementStage::Removing => format!("{node} was being removed and was not wiped yet"),
            ReplacementStage::AwaitingMember(member) => {
                waiting_because(&format!("{member} had not applied the removal"))
            }
            ReplacementStage::AwaitingOldQuorum => {
                waiting_because("it and lagging nodes were a quorum of an old configuration")
            }
            ReplacementStage::Draining => waiting_because("its messages were still in flight"),
            ReplacementStage::Rejoining => format!("{node} had a new disk but had not rejoined"),
        };
        format!("at the end of `run_for`, {stage}")
    }
}

/// The requests in the order of their actions. Retries and probes add none.
#[derive(Debug, Default)]
pub(crate) struct AdminRequestLog {
    pub transfers: Vec<TransferRequest>,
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
    attributed: AdminCounts,
}

impl AdminRequestLog {
    pub(crate) fn add_transfer(&mut self, recipient: NodeId, to: NodeId, requested_at: Nanos) {
        self.transfers.push(TransferRequest {
            recipient,
            to,
            requested_at,
            refused: false,
            aborted: false,
            completed: false,
        });
    }

    /// Notes that a change is sent to `node`. A refused retry does not count: the change may be running.
    pub(crate) fn await_response(&mut self, node: NodeId, change_id: usize) {
        let request = &mut self.changes[change_id];
        if request.is_retried && request.term.is_some() {
            // A refusal from this node now answers the retry, so no first attempt may be charged with it.
            self.changes.iter_mut().for_each(|request| request.awaiting_nodes &= !node.bit());
        } else {
            request.awaiting_nodes |= node.bit();
            request.refused = false;
        }
    }

    /// Attributes the new responses in `counts` to requests that `node` received, refusals to the latest.
    pub(crate) fn attribute_responses(&mut self, node: NodeId, counts: AdminCounts, now: Nanos) {
        let before = std::mem::replace(&mut self.attributed, counts);
        let is_open = |request: &&mut TransferRequest| request.recipient == node && !request.refused;
        let refusals = counts.transfers.refused.saturating_sub(before.transfers.refused) as usize;
        self.transfers
            .iter_mut()
            .rev()
            .filter(is_open)
            .take(refusals)
            .for_each(|request| request.refused = true);
        if counts.transfers.gave_up > before.transfers.gave_up {
            // A new request may abort the one before it.
            self.transfers
                .iter_mut()
                .filter(is_open)
                .for_each(|request| request.aborted |= request.requested_at < now);
        }
        let refusals = counts.changes.refused.saturating_sub(before.changes.refused) as usize;
        for request in self
            .changes
            .iter_mut()
            .rev()
            .filter(|request| request.awaiting_nodes & node.bit() != 0)
            .take(refusals)
        {
            request.awaiting_nodes &= !node.bit();
            request.refused = request.awaiting_nodes == 0;
        }
    }

    /// Notes that `node` has become leader.
    #[cold]
    pub(crate) fn on_leader_elected(&mut self, node: NodeId) {
        // Only the first election after a transfer request can be its result.
        for transfer in
            self.transfers[self.decided_transfers..].iter_mut().filter(|request| request.to == node)
        {
            transfer.completed = true;
            self.unfinished_transfer.take_if(|(target, _)| *target == node);
        }
        self.close_transfers();
    }

    /// Finalizes the transfers requested so far, so that later elections do not complete them.
    pub(crate) fn close_transfers(&mut self) {
        self.decided_transfers = self.transfers.len();
    }

    /// Notes that `members` is the committed configuration.
    #[cold]
    pub(crate) fn on_config_committed(&mut self, members: Membership) {
        for request in &mut self.changes[self.completed_changes..] {
            request.completed |= request.change.apply_to(members) == members;
        }
        // Skip the completed prefix next time, so that long runs do not rescan every change.
        self.completed_changes +=
            self.changes[self.completed_changes..].iter().take_while(|request| request.completed).count();
        for replacement in self
            .replacements
            .iter_mut()
            .filter(|replacement| replacement.stage == ReplacementStage::Rejoining)
        {
            replacement.completed |= replacement.rejoin.apply_to(members) == members;
        }
    }

    /// The changes that call for a probe, latest first: a leader of the term `since` or later received them,
    /// and they were either retried or the last request.
    pub(crate) fn unfinished_changes(&self, since: Term) -> impl Iterator<Item = &ChangeRequest> {
        self.changes.iter().rev().enumerate().filter_map(move |(age, request)| {
            // A one-off request may have been superseded by a later one, so only the last counts.
            let is_open = !request.completed && (request.is_retried || age == 0);
            (is_open && request.term >= Some(since) && !self.are_changes_probed).then_some(request)
        })
    }
}
