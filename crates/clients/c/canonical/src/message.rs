//! The library's messages, and their summaries for the checkers.

use crate::adapter::{CONFIGURATION, to_sim_index, to_sim_term};
use crate::server::{Entry, Header};
use whitewater::prelude::*;

// The values of `type` in `struct raft_message`.
const APPEND_ENTRIES: u64 = 1;
const APPEND_ENTRIES_REPLY: u64 = 2;
const REQUEST_VOTE: u64 = 3;
const REQUEST_VOTE_REPLY: u64 = 4;
const INSTALL_SNAPSHOT: u64 = 5;

/// A message between two nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Message {
    pub(crate) header: Header,
    pub(crate) entries: Vec<Entry>,
}

impl Message {
    /// Returns true for a PreVote request or reply.
    fn is_pre_vote(&self) -> bool {
        matches!(self.header.kind, REQUEST_VOTE | REQUEST_VOTE_REPLY) && self.header.pre_vote == 1
    }

    /// The display name, for message types that are not in the Raft paper.
    pub(crate) fn name(&self) -> Option<&'static str> {
        self.is_pre_vote().then_some(match self.header.kind {
            REQUEST_VOTE => "PreVote",
            _ => "PreVoteReply",
        })
    }

    /// Summarizes the message for the checkers.
    pub(crate) fn info(&self) -> MessageInfo {
        let Header { kind, term, log_index, leader_commit, rejected, granted, .. } = self.header;
        let info = MessageInfo { term: to_sim_term(term), ..MessageInfo::default() };
        match kind {
            // A pre-vote carries a term that possibly no node has reached yet.
            _ if self.is_pre_vote() => MessageInfo::default(),
            APPEND_ENTRIES => MessageInfo {
                kind: MessageKind::AppendEntries,
                prev_log_index: to_sim_index(log_index),
                commit_index: Some(to_sim_index(leader_commit)),
                entries: self.entries.iter().filter(|entry| entry.kind != CONFIGURATION).count() as u32,
                ..info
            },
            // The leader treats this index as acknowledged. It is the follower's last log index,
            // which may lie beyond the entries that were checked against the leader's.
            APPEND_ENTRIES_REPLY => MessageInfo {
                kind: MessageKind::AppendEntriesReply,
                granted: Some(rejected == 0),
                acknowledged: (rejected == 0).then(|| to_sim_index(log_index)),
                ..info
            },
            REQUEST_VOTE => MessageInfo { kind: MessageKind::RequestVote, ..info },
            INSTALL_SNAPSHOT => MessageInfo {
                kind: MessageKind::InstallSnapshot,
                prev_log_index: to_sim_index(log_index),
                ..info
            },
            REQUEST_VOTE_REPLY => {
                MessageInfo { kind: MessageKind::RequestVoteReply, granted: Some(granted != 0), ..info }
            }
            _ => info,
        }
    }
}
