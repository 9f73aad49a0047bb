//! The calls of an application that differ in openraft 0.9.

use super::convert::to_sim_index;
use super::io::{IoRequest, NodeIo, SimulatedIo};
use super::{Raft, Types, members};
use openraft::EmptyNode;
use openraft::error::{ClientWriteError, RaftError};
use openraft::raft::ClientWriteResponse;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Index};
use whitewater_sim::contract_types::Transferred;

type WriteError = RaftError<u64, ClientWriteError<u64, EmptyNode>>;

/// The index that must be applied before a read, or the leader if that is known.
pub(super) type ReadResult = Result<Index, Option<u64>>;

pub(super) fn leader_after_failed_write(error: WriteError) -> Option<u64> {
    error.forward_to_leader()?.leader_id
}

/// `ensure_linearizable` would wait on a Tokio watch channel, which wakes its receivers in a random order.
pub(super) async fn confirm_read(raft: &Raft, _: &NodeIo) -> ReadResult {
    match raft.get_read_log_id().await {
        Ok((log_id, _)) => Ok(to_sim_index(log_id)),
        Err(error) => Err(error.forward_to_leader().and_then(|redirect| redirect.leader_id)),
    }
}

pub(super) async fn answer_read(_: &Raft, io: &NodeIo, index: Index, command: Command) {
    io.enqueue(IoRequest::AnswerAt(index, command));
}

pub(super) async fn elect(raft: Raft, _: SimulatedIo) {
    raft.trigger().elect().await.expect("openraft runs");
}

/// 0.9 cannot transfer leadership.
pub(super) async fn transfer(_: &Raft, _to: u64) -> Transferred {
    Transferred::Refused
}

#[expect(clippy::result_large_err, reason = "openraft returns this error")]
pub(super) async fn change_voters(
    raft: &Raft,
    _: &NodeIo,
    current: Membership,
    target: Membership,
    keeps_old_voters: bool,
) -> Result<ClientWriteResponse<Types>, WriteError> {
    raft.change_membership(members::voter_change(current.voters, target.voters), keeps_old_voters).await
}
