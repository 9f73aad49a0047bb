//! Messages of the library, and what the checks see of them.

use crate::adapter::{CONFIGURATION, index_of, term_of};
use crate::server::{Entry, Header};
use whitewater::prelude::*;

// The values of `type` in `struct raft_message`.
const APPEND_ENTRIES: u64 = 1;
const APPEND_ENTRIES_REPLY: u64 = 2;
const REQUEST_VOTE: u64 = 3;
const REQUEST_VOTE_REPLY: u64 = 4;
const INSTALL_SNAPSHOT: u64 = 5;

/// A message from one server to another.
#[derive(Clone, Debug, Default)]
pub(crate) struct Message {
    pub(crate) header: Header,
    pub(crate) entries: Vec<Entry>,
}

impl Message {
    /// Returns true for a pre-vote and for the answer to one.
    fn is_pre_vote(&self) -> bool {
        matches!(self.header.kind, REQUEST_VOTE | REQUEST_VOTE_REPLY) && self.header.pre_vote == 1
    }

    /// The name of a message that the paper does not have.
    pub(crate) fn name(&self) -> Option<&'static str> {
        self.is_pre_vote().then_some(match self.header.kind {
            REQUEST_VOTE => "PreVote",
            _ => "PreVoteReply",
        })
    }

    /// What the message says.
    pub(crate) fn info(&self) -> MessageInfo {
        let Header { kind, term, log_index, leader_commit, rejected, granted, .. } = self.header;
        let info = MessageInfo { term: term_of(term), ..MessageInfo::default() };
        match kind {
            // It names a term that no server may be in yet.
            _ if self.is_pre_vote() => MessageInfo::default(),
            APPEND_ENTRIES => MessageInfo {
                kind: MessageKind::AppendEntries,
                prev_log_index: index_of(log_index),
                commit_index: Some(index_of(leader_commit)),
                entries: self.entries.iter().filter(|entry| entry.kind != CONFIGURATION).count() as u32,
                ..info
            },
            // The leader takes the index for what the follower acknowledges. It is the end of the follower's whole log, which
            // may go on after what was compared.
            APPEND_ENTRIES_REPLY => MessageInfo {
                kind: MessageKind::AppendEntriesReply,
                granted: Some(rejected == 0),
                acknowledged: (rejected == 0).then(|| index_of(log_index)),
                ..info
            },
            REQUEST_VOTE => MessageInfo { kind: MessageKind::RequestVote, ..info },
            INSTALL_SNAPSHOT => MessageInfo {
                kind: MessageKind::InstallSnapshot,
                prev_log_index: index_of(log_index),
                ..info
            },
            REQUEST_VOTE_REPLY => {
                MessageInfo { kind: MessageKind::RequestVoteReply, granted: Some(granted != 0), ..info }
            }
            _ => info,
        }
    }
}
