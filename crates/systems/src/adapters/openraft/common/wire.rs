//! The messages between nodes.

use super::transport::{AppendResult, ChunkRefusal, ChunkRequest, VoteRequest, VoteResponse};
use super::{AppendEntriesRequest, LogId, Vote, calls};
use std::rc::Rc;
use whitewater_check::types::Index;

/// A message between two nodes.
#[derive(Clone, Debug, Default)]
pub enum Wire {
    /// No message. The default value for the simulator's unused message buffers.
    #[default]
    Nothing,
    /// An RPC request.
    Request {
        /// Matches the response to the request.
        id: u64,
        /// The ID of the previous request in the same stream.
        follows: Option<u64>,
        /// The content.
        request: Rc<Request>,
    },
    /// An RPC response with the ID of its request.
    Response(u64, Rc<Response>),
}

/// An RPC request.
#[derive(Debug)]
#[allow(dead_code, reason = "0.9 has neither pre-votes nor transfers")]
pub enum Request {
    AppendEntries(AppendEntriesRequest),
    Vote(VoteRequest),
    PreVote(VoteRequest),
    InstallSnapshot(ChunkRequest),
    TransferLeader {
        from: Vote,
        to: u64,
        /// Whether the receiver is `to`. Every other voter gets this request too, and ends its lease.
        is_for_target: bool,
        last_log_id: Option<LogId>,
    },
    /// A follower asks what it must apply before it serves a read.
    ReadIndex,
}

/// An RPC response.
#[derive(Debug)]
#[allow(dead_code, reason = "0.9 has no pre-votes")]
pub enum Response {
    AppendEntries {
        result: AppendResult,
        /// The follower's vote if that is higher, or else the vote from the request.
        vote: Vote,
        /// The last log index of the request, if the follower accepted it.
        accepted: Option<Index>,
    },
    Vote(VoteResponse),
    PreVote(VoteResponse),
    InstallSnapshot {
        /// The follower's vote.
        result: Result<Vote, ChunkRefusal>,
        /// The snapshot's last index, if the follower has accepted its last chunk.
        accepted: Option<Index>,
    },
    ReadIndex(calls::ReadResult),
}
