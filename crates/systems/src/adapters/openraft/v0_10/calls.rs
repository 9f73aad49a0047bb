//! The calls of an application that differ in openraft 0.10.

use super::convert::{to_raft_members, to_sim_members};
use super::executor::Instant;
use super::io::{IoRequest, NodeIo, SimulatedIo};
use super::openraft::async_runtime::watch::WatchReceiver;
use super::openraft::errors::{ClientWriteError, RaftError};
use super::openraft::raft::ClientWriteResponse;
use super::openraft::raft::linearizable_read::Linearizer;
use super::openraft::{EntryPayload, LinearizerOption, Precondition, RaftState, ReadPolicy};
use super::{Raft, Types, members};
use std::time::Duration;
use whitewater_check::membership::Membership;
use whitewater_check::types::Command;
use whitewater_sim::contract_types::Transferred;

type WriteError = RaftError<Types, ClientWriteError<Types>>;

/// What must be applied before a read, or the leader if that is known.
pub(super) type ReadResult = Result<Linearizer<Types>, Option<u64>>;

/// A discarded entry may still be committed. The client's session makes its retry harmless.
pub(super) fn leader_after_failed_write(error: WriteError) -> Option<u64> {
    match error.into_api_error()? {
        ClientWriteError::ForwardToLeader(redirect) | ClientWriteError::LogEntryDiscarded(redirect) => {
            redirect.leader_id
        }
        ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_) => None,
    }
}

pub(super) async fn confirm_read(raft: &Raft, io: &NodeIo) -> ReadResult {
    let features = io.options.features;
    let relax = |option: LinearizerOption| option.with_relaxed(io.version.relaxes_reads);
    let result = if features.lease_reads == 0 {
        raft.get_read_linearizer(relax(ReadPolicy::ReadIndex.into())).await
    } else if features.lease_drift == 0 {
        raft.get_local_read_linearizer(relax(ReadPolicy::LeaseRead.into())).await
    } else {
        // openraft's lease is as long as its followers refuse votes, so the application must allow for drift.
        let lease =
            Duration::from_millis(raft.config().election_timeout_max * 100 / (100 + features.lease_drift));
        raft.get_local_read_linearizer(relax(LinearizerOption::new(Some(lease), true))).await
    };
    result.map_err(|error| error.forward_to_leader()?.leader_id)
}

pub(super) async fn answer_read(raft: &Raft, io: &NodeIo, linearizer: Linearizer<Types>, command: Command) {
    // Each waiting read copies the metrics at every change, which on a slow follower would take most of the run.
    let _turn = io.version.read_queue.lock().await;
    linearizer.await_ready(raft).await.expect("openraft runs");
    io.enqueue(IoRequest::AnswerAt(0, command));
}

pub(super) async fn elect(raft: Raft, io: SimulatedIo) {
    let features = io.options.features;
    // Only a pre-vote respects the lease that the node has promised its leader. Without one, the application must.
    if features.lease_reads == 1 && features.pre_vote == 0 {
        let lease = Duration::from_millis(raft.config().election_timeout_max);
        let renewal = raft.with_raft_state(RaftState::vote_last_modified).await.expect("openraft runs");
        if renewal.is_some_and(|renewal| Instant::now() <= renewal + lease) {
            return;
        }
    }
    raft.trigger().elect(features.pre_vote == 1).await.expect("openraft runs");
}

/// `Done` means that `to` leads.
pub(super) async fn transfer(raft: &Raft, to: u64) -> Transferred {
    let is_other_voter = to != *raft.node_id() && raft.voter_ids().any(|voter| voter == to);
    if !raft.is_leader() || !is_other_voter {
        return Transferred::Refused;
    }
    let vote = raft.metrics().borrow_watched().vote;
    raft.trigger().transfer_leader(to).await.expect("openraft runs");
    let wait = raft.wait(Some(Duration::from_millis(2 * raft.config().election_timeout_max)));
    match wait
        .metrics(|metrics| metrics.vote != vote && metrics.current_leader.is_some(), "next leader")
        .await
    {
        Ok(metrics) if metrics.current_leader == Some(to) => Transferred::Done,
        Ok(_) | Err(_) => Transferred::GaveUp,
    }
}

pub(super) async fn change_voters(
    raft: &Raft,
    io: &NodeIo,
    current: Membership,
    target: Membership,
    keeps_old_voters: bool,
) -> Result<ClientWriteResponse<Types>, WriteError> {
    let observed = raft.metrics().borrow_watched().membership_config.clone();
    let is_single = (current.voters ^ target.voters).count_ones() == 1;
    if io.options.features.single_changes == 1
        && is_single
        && to_sim_members(observed.membership()) == current
    {
        // The caller builds this configuration, so it must not overwrite a change that it has not seen.
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *observed.log_id() };
        return raft.append_membership(to_raft_members(target), EntryPayload::Blank, [unchanged]).await;
    }
    raft.change_membership(members::voter_change(current.voters, target.voters), keeps_old_voters).await
}
