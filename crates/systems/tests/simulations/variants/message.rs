//! The variant node's messages, and their summaries for the checkers.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Command, Entry, Index, Nanos, Term};
use whitewater_sim::contract_types::Snapshot;

/// The term and index of an entry, ordered by which log is more up to date.
pub(super) type Position = (Term, Index);

/// When a request was sent. The reply echoes it.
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
    PreVote(Position),
    PreVoteReply(bool),
    Vote {
        last: Position,
        forced: bool,
    },
    VoteReply(bool),
    Append {
        previous: Position,
        entries: Vec<Entry>,
        commit: Index,
    },
    InstallSnapshot(Snapshot),
    Accepted {
        index: Index,
        commit: Index,
    },
    Rejected {
        next: Index,
    },
    Heartbeat {
        commit: Index,
    },
    #[default]
    HeartbeatReply,
    Committed(Position),
    Propose(Command),
    ReadIndex(Command),
    ReadIndexReply(Command, Index),
    TimeoutNow,
}

impl Message {
    /// The message's description, and its name if the paper does not define it.
    pub(super) fn describe(&self) -> (MessageInfo, Option<&'static str>) {
        let info = |kind, granted| MessageInfo { kind, granted, term: self.term, ..MessageInfo::default() };
        let named = |name| (info(Kind::Other, None), Some(name));
        match self.body {
            Body::PreVote(_) => named("PreVote"),
            Body::PreVoteReply(granted) => (info(Kind::Other, Some(granted)), Some("PreVoteReply")),
            Body::Vote { .. } => (info(Kind::RequestVote, None), None),
            Body::VoteReply(granted) => (info(Kind::RequestVoteReply, Some(granted)), None),
            Body::Append { previous: (_, prev_log_index), ref entries, commit } => {
                let (entries, commit_index) = (entries.len() as u32, Some(commit));
                (
                    MessageInfo { commit_index, prev_log_index, entries, ..info(Kind::AppendEntries, None) },
                    None,
                )
            }
            Body::InstallSnapshot(Snapshot { last_index, .. }) => {
                (MessageInfo { prev_log_index: last_index, ..info(Kind::InstallSnapshot, None) }, None)
            }
            Body::Accepted { index, .. } => (
                MessageInfo { acknowledged: Some(index), ..info(Kind::AppendEntriesReply, Some(true)) },
                None,
            ),
            Body::Rejected { .. } => (info(Kind::AppendEntriesReply, Some(false)), None),
            Body::Heartbeat { .. } => named("Heartbeat"),
            Body::HeartbeatReply => named("HeartbeatReply"),
            Body::Committed(_) => named("Committed"),
            Body::Propose(_) => named("Propose"),
            Body::ReadIndex(_) => named("ReadIndex"),
            Body::ReadIndexReply(..) => named("ReadIndexReply"),
            Body::TimeoutNow => named("TimeoutNow"),
        }
    }
}
