//! Serves openraft's RPCs, and describes them to the checks.

use super::io::{Request, Response, Types, Wire};
use super::state_machine::CHUNK_LEN;
use super::{to_sim_index, to_sim_term};
use openraft::Raft;
use openraft::raft::AppendEntriesResponse;
use whitewater_check::observe::{Kind, MessageInfo};

/// Returns `None` if openraft has stopped.
pub(super) async fn serve(raft: &Raft<Types>, request: &Request) -> Option<Response> {
    match request {
        Request::InstallSnapshot(request) => {
            let result = match raft.install_snapshot(request.clone()).await {
                Ok(response) => Ok(response.vote),
                Err(error) => Err(error.into_api_error()?),
            };
            let is_accepted = request.done && result == Ok(request.vote);
            Some(Response::InstallSnapshot {
                result,
                accepted: is_accepted.then(|| to_sim_index(request.meta.last_log_id)),
            })
        }
        Request::Vote(request) => raft.vote(request.clone()).await.ok().map(Response::Vote),
        Request::AppendEntries(request) => {
            let last_log_id = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
            let vote = request.vote;
            raft.append_entries(request.clone()).await.ok().map(|response| match response {
                AppendEntriesResponse::HigherVote(vote) => {
                    Response::AppendEntries { response, vote, accepted: None }
                }
                AppendEntriesResponse::Success => {
                    Response::AppendEntries { response, vote, accepted: Some(to_sim_index(last_log_id)) }
                }
                AppendEntriesResponse::PartialSuccess(last_log_id) => {
                    Response::AppendEntries { response, vote, accepted: Some(to_sim_index(last_log_id)) }
                }
                AppendEntriesResponse::Conflict => Response::AppendEntries { response, vote, accepted: None },
            })
        }
    }
}

pub(super) fn describe(message: &Wire) -> MessageInfo {
    match message {
        Wire::Nothing => MessageInfo::default(),
        Wire::Request(_, request) => match &**request {
            Request::InstallSnapshot(request) => MessageInfo {
                kind: Kind::InstallSnapshot,
                term: to_sim_term(&request.vote.leader_id),
                prev_log_index: to_sim_index(request.meta.last_log_id),
                entries: (request.offset / CHUNK_LEN as u64) as u32 + 1,
                ..MessageInfo::default()
            },
            Request::Vote(request) => MessageInfo {
                kind: Kind::RequestVote,
                term: to_sim_term(&request.vote.leader_id),
                ..MessageInfo::default()
            },
            Request::AppendEntries(request) => MessageInfo {
                kind: Kind::AppendEntries,
                term: to_sim_term(&request.vote.leader_id),
                commit_index: Some(to_sim_index(request.leader_commit)),
                prev_log_index: to_sim_index(request.prev_log_id),
                entries: request.entries.len() as u32,
                ..MessageInfo::default()
            },
        },
        Wire::Response(_, response) => match &**response {
            Response::InstallSnapshot { result, accepted } => MessageInfo {
                kind: accepted.map_or(Kind::Other, |_| Kind::AppendEntriesReply),
                term: result.as_ref().map_or(0, |vote| to_sim_term(&vote.leader_id)),
                granted: accepted.map(|_| true),
                acknowledged: *accepted,
                ..MessageInfo::default()
            },
            Response::Vote(response) => MessageInfo {
                kind: Kind::RequestVoteReply,
                term: to_sim_term(&response.vote.leader_id),
                granted: Some(response.vote_granted),
                ..MessageInfo::default()
            },
            Response::AppendEntries { vote, accepted: last_accepted_index, .. } => MessageInfo {
                kind: Kind::AppendEntriesReply,
                term: to_sim_term(&vote.leader_id),
                granted: Some(last_accepted_index.is_some()),
                acknowledged: *last_accepted_index,
                ..MessageInfo::default()
            },
        },
    }
}
