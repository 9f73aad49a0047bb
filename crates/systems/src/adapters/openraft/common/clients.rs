//! Serves the requests of clients. The task that receives a request also answers it, so no other node or incarnation can.

use super::io::{IoRequest, SimulatedIo};
use super::network::Call;
use super::wire::{Request, Response};
use super::{Raft, calls, executor};
use std::time::Duration;
use whitewater_check::types::{Command, NodeId};

pub(super) async fn write(raft: Raft, io: SimulatedIo, command: Command) {
    io.enqueue(match raft.client_write(command.word()).await {
        Ok(response) => IoRequest::Reply(command, response.log_id.index + 1),
        Err(error) => IoRequest::RejectNotLeader(command, calls::leader_after_failed_write(error)),
    });
}

pub(super) async fn read(raft: Raft, io: SimulatedIo, command: Command) {
    let mut result = calls::confirm_read(&raft, &io).await;
    if let Err(Some(leader)) = result
        && leader != io.node_id
        && io.habits.serves_follower_reads
    {
        let call = Call::start(&io, NodeId(leader as u8), None, Request::ReadIndex);
        let limit = Duration::from_millis(raft.config().election_timeout_min);
        // Without a response, the client is sent to the leader.
        if let Ok(Ok(response)) = executor::timeout(limit, call.response()).await {
            let Response::ReadIndex(confirmed) = &*response else { unreachable!("the ID belongs to a read") };
            result.clone_from(confirmed);
        }
    }
    match result {
        Ok(barrier) => calls::answer_read(&raft, &io, barrier, command).await,
        Err(leader) => io.enqueue(IoRequest::RejectNotLeader(command, leader)),
    }
}
