//! Describes openraft's messages to the checks.

use super::Vote;
use super::convert::{to_sim_index, to_sim_position, to_sim_term};
use super::snapshot::CHUNK_LEN;
use super::wire::{Request, Response, Wire};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Index, Term};

pub(super) fn describe(message: &Wire) -> MessageInfo {
    match message {
        Wire::Nothing => MessageInfo::default(),
        Wire::Request { request, .. } => describe_request(request),
        Wire::Response(_, response) => describe_response(response),
    }
}

fn describe_request(request: &Request) -> MessageInfo {
    match request {
        Request::InstallSnapshot(request) => MessageInfo {
            prev_log_index: to_sim_index(request.meta.last_log_id),
            entries: (request.offset / CHUNK_LEN as u64) as u32 + 1,
            ..header(Kind::InstallSnapshot, &request.vote)
        },
        Request::Vote(request) => header(Kind::RequestVote, &request.vote),
        Request::PreVote(request) => header(Kind::Other, &request.vote),
        Request::AppendEntries(request) => MessageInfo {
            commit_index: Some(to_sim_index(request.leader_commit)),
            prev_log_index: to_sim_index(request.prev_log_id),
            entries: request.entries.len() as u32,
            ..header(Kind::AppendEntries, &request.vote)
        },
        Request::TransferLeader { from, .. } => header(Kind::Other, from),
        Request::ReadIndex => MessageInfo::default(),
    }
}

fn describe_response(response: &Response) -> MessageInfo {
    match response {
        Response::InstallSnapshot { result: Ok(vote), accepted: accepted @ Some(_) } => MessageInfo {
            granted: Some(true),
            acknowledged: *accepted,
            ..header(Kind::AppendEntriesReply, vote)
        },
        Response::InstallSnapshot { result: Ok(vote), .. } => header(Kind::Other, vote),
        Response::Vote(response) => MessageInfo {
            granted: Some(response.vote_granted),
            ..header(Kind::RequestVoteReply, &response.vote)
        },
        Response::PreVote(response) => {
            MessageInfo { granted: Some(response.vote_granted), ..header(Kind::Other, &response.vote) }
        }
        Response::AppendEntries { vote, accepted, .. } => MessageInfo {
            granted: Some(accepted.is_some()),
            acknowledged: *accepted,
            ..header(Kind::AppendEntriesReply, vote)
        },
        Response::InstallSnapshot { result: Err(_), .. } | Response::ReadIndex(_) => MessageInfo::default(),
    }
}

fn header(kind: Kind, vote: &Vote) -> MessageInfo {
    MessageInfo { kind, term: to_sim_term(&vote.leader_id), ..MessageInfo::default() }
}

/// The name of a message that the paper does not define.
pub(super) fn name(message: &Wire) -> Option<&'static str> {
    match message {
        Wire::Nothing => None,
        Wire::Request { request, .. } => match **request {
            Request::PreVote(_) => Some("PreVote"),
            Request::TransferLeader { is_for_target: true, .. } => Some("TimeoutNow"),
            Request::TransferLeader { .. } => Some("TransferLeader"),
            Request::ReadIndex => Some("ReadIndex"),
            Request::AppendEntries(_) | Request::Vote(_) | Request::InstallSnapshot(_) => None,
        },
        Wire::Response(_, response) => match **response {
            Response::PreVote(_) => Some("PreVoteReply"),
            Response::InstallSnapshot { .. } => Some("ChunkReply"),
            Response::ReadIndex(_) => Some("ReadIndexReply"),
            Response::AppendEntries { .. } | Response::Vote(_) => None,
        },
    }
}

pub(super) fn log_position(message: &Wire) -> Option<(Index, Term)> {
    let Wire::Request { request, .. } = message else { return None };
    match &**request {
        Request::Vote(request) | Request::PreVote(request) => Some(to_sim_position(request.last_log_id)),
        Request::AppendEntries(request) => Some(to_sim_position(request.prev_log_id)),
        Request::InstallSnapshot(_) | Request::TransferLeader { .. } | Request::ReadIndex => None,
    }
}
