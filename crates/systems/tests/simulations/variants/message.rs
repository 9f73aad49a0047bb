//! The messages of the Raft node with optional variants, and their summaries for the simulator's
//! checkers.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::contract_types::Snapshot;

/// The term and index of a log entry. Comparing the last positions of two logs tells which log is more up
/// to date (§5.4.1).
pub(super) type LogPosition = (Term, Index);

/// The simulation step and the sender's clock reading at which a request was sent. A reply carries the
/// `SendTime` of the request that it answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SendTime {
    pub(super) step: u32,
    pub(super) clock: Nanos,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    pub(super) term: Term,
    pub(super) sent_at: SendTime,
    pub(super) body: Body,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Body {
    PreVote(LogPosition),
    PreVoteReply(bool),
    RequestVote {
        last_entry: LogPosition,
        is_transfer: bool,
    },
    VoteReply(bool),
    AppendEntries {
        prev_entry: LogPosition,
        entries: Vec<Entry>,
        commit_index: Index,
        /// Whether the leader stops its timer after this heartbeat.
        is_last: bool,
    },
    InstallSnapshot(Snapshot),
    /// Asks the receiver to send this node a snapshot.
    Delegate(NodeId),
    /// A snapshot that is sent on behalf of this leader.
    RelayedSnapshot(NodeId, Snapshot),
    AppendAccepted {
        match_index: Index,
        commit_index: Index,
    },
    AppendRejected {
        next_index: Index,
    },
    Heartbeat {
        commit_index: Index,
    },
    #[default]
    HeartbeatReply,
    CommitNotice(LogPosition),
    Propose(Command),
    ReadIndex(Command),
    ReadIndexReply(Command, Index),
    TimeoutNow,
    Resignation {
        successor: NodeId,
    },
}

impl Message {
    /// Returns the message's summary for the checkers, and a custom name if the Raft paper does not define
    /// this kind of message.
    pub(super) fn describe(&self) -> (MessageInfo, Option<&'static str>) {
        let message_info =
            |kind, granted| MessageInfo { kind, granted, term: self.term, ..MessageInfo::default() };
        let custom_kind = |name| (message_info(Kind::Other, None), Some(name));
        match self.body {
            Body::PreVote(_) => custom_kind("PreVote"),
            Body::PreVoteReply(granted) => (message_info(Kind::Other, Some(granted)), Some("PreVoteReply")),
            Body::RequestVote { .. } => (message_info(Kind::RequestVote, None), None),
            Body::VoteReply(granted) => (message_info(Kind::RequestVoteReply, Some(granted)), None),
            Body::AppendEntries {
                prev_entry: (_, prev_log_index),
                ref entries,
                commit_index: leader_commit,
                ..
            } => {
                let (entry_count, commit_index) = (entries.len() as u32, Some(leader_commit));
                (
                    MessageInfo {
                        commit_index,
                        prev_log_index,
                        entries: entry_count,
                        ..message_info(Kind::AppendEntries, None)
                    },
                    None,
                )
            }
            Body::InstallSnapshot(Snapshot { last_index, .. }) => (
                MessageInfo { prev_log_index: last_index, ..message_info(Kind::InstallSnapshot, None) },
                None,
            ),
            Body::AppendAccepted { match_index, .. } => (
                MessageInfo {
                    acknowledged: Some(match_index),
                    ..message_info(Kind::AppendEntriesReply, Some(true))
                },
                None,
            ),
            Body::AppendRejected { .. } => (message_info(Kind::AppendEntriesReply, Some(false)), None),
            Body::Delegate(_) => custom_kind("Delegate"),
            Body::RelayedSnapshot(..) => custom_kind("RelayedSnapshot"),
            Body::Heartbeat { .. } => custom_kind("Heartbeat"),
            Body::HeartbeatReply => custom_kind("HeartbeatReply"),
            Body::CommitNotice(_) => custom_kind("Committed"),
            Body::Propose(_) => custom_kind("Propose"),
            Body::ReadIndex(_) => custom_kind("ReadIndex"),
            Body::ReadIndexReply(..) => custom_kind("ReadIndexReply"),
            Body::Resignation { .. } => custom_kind("EndQuorumEpoch"),
            Body::TimeoutNow => custom_kind("TimeoutNow"),
        }
    }
}
