//! Tracks the outcome of each leadership transfer, membership change and disk replacement. Success is
//! determined from elections and the committed log. Only refusals and aborts come from nodes' reports.

use crate::action_reports::{DiskReplacementWait, Origin};
use crate::record::admin_requests::AdminCounts;
use std::ops::Range;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::plan::MembershipChange;

/// The time limit for a leadership transfer, in maximum election timeouts. A leader aborts a
/// transfer after one timeout (thesis §3.10), and the target's election may take another. A later
/// election win is not attributed to the transfer.
const TRANSFER_LIMIT_ELECTION_TIMEOUTS: u64 = 2;

#[derive(Clone, Copy, Debug)]
pub(crate) struct TransferRequest {
    recipient: NodeId,
    target: NodeId,
    pub requested_at: Nanos,
    /// Whether the recipient has handled the request before the next election. A paused node has not.
    was_received: bool,
    pub refused: bool,
    pub aborted: bool,
    /// The next node to become leader, and when it did.
    next_election: Option<(NodeId, Nanos)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransferOutcome {
    Pending,
    /// The target became leader at this time.
    Succeeded(Nanos),
    Failed,
}

impl TransferRequest {
    pub(crate) fn deadline(&self, max_election_timeout: Nanos) -> Nanos {
        self.requested_at
            .saturating_add(max_election_timeout.saturating_mul(TRANSFER_LIMIT_ELECTION_TIMEOUTS))
    }

    pub(crate) fn outcome(&self, max_election_timeout: Nanos, now: Nanos) -> TransferOutcome {
        let is_in_time = |time: Nanos| !self.refused && time <= self.deadline(max_election_timeout);
        match self.next_election {
            Some((winner, time)) if self.was_received && winner == self.target && is_in_time(time) => {
                TransferOutcome::Succeeded(time)
            }
            None if !self.aborted && is_in_time(now) => TransferOutcome::Pending,
            Some(_) | None => TransferOutcome::Failed,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct MembershipChangeRequest {
    pub change: MembershipChange,
    /// Whether the simulator resends the request until the membership change commits.
    pub retries_until_commit: bool,
    /// The action that asked for it.
    pub origin: Origin,
    /// The term of the last leader that received the request.
    pub last_leader_term: Option<Term>,
    /// A bitmask of the nodes that received the request's first attempt and have not refused the
    /// request.
    pub nodes_yet_to_refuse: u64,
    /// Whether every node that received the request's first attempt has refused the request.
    pub refused: bool,
    pub requested_at: Nanos,
    /// When the membership change took effect in a committed configuration that is not joint.
    pub completed_at: Option<Nanos>,
}

impl MembershipChangeRequest {
    /// The time that the change has taken so far. `None` if it was in effect already, or was refused for good.
    pub(crate) fn period(&self, now: Nanos) -> Option<Range<Nanos>> {
        let is_abandoned = self.refused && !self.retries_until_commit;
        let end = self.completed_at.unwrap_or(now);
        (!is_abandoned && end > self.requested_at).then_some(self.requested_at..end)
    }
}

/// The progress of a `replace_disk` action, which removes a node, wipes its disk and adds the node
/// back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskReplacement {
    pub node: NodeId,
    /// The membership change that restores the node's former role as voter or learner.
    pub rejoin_change: MembershipChange,
    pub stage: DiskReplacementWait,
    /// Whether the node has rejoined in its former role, with a new disk.
    pub completed: bool,
    /// The entry of the timeline that asked for it.
    pub entry: Option<usize>,
}

impl DiskReplacement {
    /// Describes the stage at which an incomplete disk replacement stopped.
    pub(crate) fn describe_unfinished_stage(&self) -> String {
        let node = self.node;
        let describe_wait = |reason: &str| format!("{node} was removed but not wiped, because {reason}");
        let stage_text = match self.stage {
            DiskReplacementWait::Removal => {
                format!("{node} was being removed and was not wiped yet")
            }
            DiskReplacementWait::LaggingMember(member) => {
                describe_wait(&format!("{member} had not applied the removal"))
            }
            DiskReplacementWait::StaleQuorumCatchUp => {
                describe_wait("it and lagging nodes were a quorum of an old configuration")
            }
            DiskReplacementWait::InFlightMessages => describe_wait("its messages were still in flight"),
            DiskReplacementWait::Rejoin => format!("{node} had a new disk but had not rejoined"),
        };
        format!("at the end of `run_for`, {stage_text}")
    }
}

/// The scenario's admin requests, in the order in which they were first sent. Retries, including those
/// that the liveness check sends, are not recorded.
#[derive(Debug, Default)]
pub(crate) struct AdminRequestLog {
    pub transfers: Vec<TransferRequest>,
    pub membership_changes: Vec<MembershipChangeRequest>,
    /// The membership changes that the simulator is still retrying on behalf of the scenario.
    pub pending_changes: Vec<PendingMembershipChange>,
    pub disk_replacements: Vec<DiskReplacement>,
    /// The number of transfers, from the start of the list, that a later election can no longer
    /// complete.
    finalized_transfer_count: usize,
    /// The number of membership changes, from the start of the list, that have all completed.
    completed_prefix_len: usize,
    /// The target and term of the last leadership transfer from a leader to a live voter. `None` if
    /// that transfer has completed.
    pub unfinished_transfer: Option<(NodeId, Term)>,
    /// Whether the liveness check has already retried an unfinished membership change in this run.
    pub has_probed_membership_change: bool,
    /// The run's counts of refused and aborted requests when `match_responses_to_requests` last ran.
    last_seen_counts: AdminCounts,
}

/// A membership change that the simulator, acting as administrator, retries until it commits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingMembershipChange {
    pub change: MembershipChange,
    /// The position of the change in `AdminRequestLog::membership_changes`.
    pub change_id: u32,
    /// If the change removes a node for a disk replacement, the position of that replacement in
    /// `AdminRequestLog::disk_replacements`.
    pub replacement_index: Option<usize>,
}

impl PendingMembershipChange {
    /// Returns true if the committed membership `members` already reflects the change.
    pub(crate) fn is_reflected_in(&self, members: Option<Membership>) -> bool {
        members.is_some_and(|members| self.change.apply_to(members) == members)
    }
}

impl AdminRequestLog {
    pub(crate) fn add_transfer(&mut self, recipient: NodeId, target: NodeId, requested_at: Nanos) {
        self.transfers.push(TransferRequest {
            recipient,
            target,
            requested_at,
            was_received: false,
            refused: false,
            aborted: false,
            next_election: None,
        });
    }

    /// Records that `recipient` handles a request to transfer leadership to `target`.
    pub(crate) fn record_transfer_received(&mut self, recipient: NodeId, target: NodeId) {
        // Search from the end, because a crash may have discarded earlier requests.
        let open_transfers = &mut self.transfers[self.finalized_transfer_count..];
        if let Some(transfer) = open_transfers
            .iter_mut()
            .rfind(|it| (it.recipient, it.target) == (recipient, target) && !it.was_received)
        {
            transfer.was_received = true;
        }
    }

    /// Records that a membership change is sent to `node`. Only a refusal of the first attempt counts,
    /// because a node may refuse a retry while the change is in progress.
    pub(crate) fn record_change_sent(&mut self, node: NodeId, change_id: usize) {
        let request = &mut self.membership_changes[change_id];
        if request.retries_until_commit && request.last_leader_term.is_some() {
            // The node's next refusal answers this retry, so it must not count against any first attempt.
            self.membership_changes.iter_mut().for_each(|request| request.nodes_yet_to_refuse &= !node.bit());
        } else {
            request.nodes_yet_to_refuse |= node.bit();
            request.refused = false;
        }
    }

    /// Matches the refusals and aborts that are new in `counts` to the requests that `node` received.
    /// Refusals are matched to the most recent requests.
    pub(crate) fn match_responses_to_requests(&mut self, node: NodeId, counts: AdminCounts, now: Nanos) {
        let previous_counts = std::mem::replace(&mut self.last_seen_counts, counts);
        let is_unrefused_by_node =
            |request: &&mut TransferRequest| request.recipient == node && !request.refused;
        let new_refusals =
            counts.transfers.refused.saturating_sub(previous_counts.transfers.refused) as usize;
        self.transfers
            .iter_mut()
            .rev()
            .filter(is_unrefused_by_node)
            .take(new_refusals)
            .for_each(|request| request.refused = true);
        if counts.transfers.gave_up > previous_counts.transfers.gave_up {
            // A new transfer request can make the leader abort an earlier one, so mark only earlier requests.
            self.transfers
                .iter_mut()
                .filter(is_unrefused_by_node)
                .for_each(|request| request.aborted |= request.requested_at < now);
        }
        let new_refusals = counts.changes.refused.saturating_sub(previous_counts.changes.refused) as usize;
        for request in self
            .membership_changes
            .iter_mut()
            .rev()
            .filter(|request| request.nodes_yet_to_refuse & node.bit() != 0)
            .take(new_refusals)
        {
            request.nodes_yet_to_refuse &= !node.bit();
            request.refused = request.nodes_yet_to_refuse == 0;
        }
    }

    /// Records that `node` has become leader, which completes the pending transfers to that node.
    #[cold]
    pub(crate) fn on_leader_elected(&mut self, node: NodeId, now: Nanos, max_election_timeout: Nanos) {
        // Only the first election after a transfer request can complete the transfer.
        for transfer in &mut self.transfers[self.finalized_transfer_count..] {
            transfer.next_election = Some((node, now));
            // A target that wins by chance, long after the request, does not show that transfers work.
            if transfer.outcome(max_election_timeout, now) == TransferOutcome::Succeeded(now) {
                self.unfinished_transfer.take_if(|(target, _)| *target == node);
            }
        }
        self.finalize_transfers();
    }

    /// Returns true if the election after the last transfer request was won by its target, later than `since`.
    pub(crate) fn has_elected_last_target(&self, since: Nanos) -> bool {
        self.transfers.last().is_some_and(|transfer| {
            transfer.next_election.is_some_and(|(node, time)| node == transfer.target && time > since)
        })
    }

    /// Stops waiting for the transfers requested so far, so that later elections do not complete them.
    pub(crate) fn finalize_transfers(&mut self) {
        self.finalized_transfer_count = self.transfers.len();
    }

    /// Records a newly committed configuration, and marks the membership changes and disk replacements
    /// that the configuration completes.
    #[cold]
    pub(crate) fn on_config_committed(&mut self, members: Membership, now: Nanos) {
        // A change that reverses an uncommitted one is in effect at first, and has its work to do once that one commits.
        for pending in &self.pending_changes {
            let request = &mut self.membership_changes[pending.change_id as usize];
            if request.completed_at == Some(request.requested_at) && !pending.is_reflected_in(Some(members)) {
                request.completed_at = None;
                self.completed_prefix_len = self.completed_prefix_len.min(pending.change_id as usize);
            }
        }
        for request in &mut self.membership_changes[self.completed_prefix_len..] {
            if request.change.apply_to(members) == members {
                request.completed_at.get_or_insert(now);
            }
        }
        // Skip the completed prefix next time, so that long runs do not rescan every change.
        self.completed_prefix_len += self.membership_changes[self.completed_prefix_len..]
            .iter()
            .take_while(|request| request.completed_at.is_some())
            .count();
        for replacement in self
            .disk_replacements
            .iter_mut()
            .filter(|replacement| replacement.stage == DiskReplacementWait::Rejoin)
        {
            replacement.completed |= replacement.rejoin_change.apply_to(members) == members;
        }
    }

    /// Returns the unfinished membership changes that a liveness probe should retry, latest first. A
    /// change qualifies if a leader received it in term `min_term` or later, and if it is either a retried
    /// request or the most recent request.
    pub(crate) fn unfinished_changes(
        &self,
        min_term: Term,
    ) -> impl Iterator<Item = &MembershipChangeRequest> {
        self.membership_changes.iter().rev().enumerate().filter_map(move |(newer_request_count, request)| {
            // A request that is sent only once may be superseded by a later one, so it counts only if it is
            // last.
            let needs_retry =
                request.completed_at.is_none() && (request.retries_until_commit || newer_request_count == 0);
            (needs_retry && request.last_leader_term >= Some(min_term) && !self.has_probed_membership_change)
                .then_some(request)
        })
    }
}
