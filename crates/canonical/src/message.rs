//! The messages of canonical/raft, and their summaries for the property checkers.

use crate::server::{Entry, Header};
use whitewater::prelude::*;

// The values of `type` in `struct raft_message`.
const APPEND_ENTRIES: u64 = 1;
const APPEND_ENTRIES_REPLY: u64 = 2;
const REQUEST_VOTE: u64 = 3;
const REQUEST_VOTE_REPLY: u64 = 4;
const INSTALL_SNAPSHOT: u64 = 5;

/// The type of a configuration entry, as defined in the library's C header.
const CONFIGURATION_ENTRY: u64 = 3;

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
    pub(crate) fn custom_name(&self) -> Option<&'static str> {
        self.is_pre_vote().then_some(match self.header.kind {
            REQUEST_VOTE => "PreVote",
            _ => "PreVoteReply",
        })
    }

    /// Converts the message to the implementation-independent summary that the property checkers read.
    pub(crate) fn to_message_info(&self) -> MessageInfo {
        let Header { kind, term, log_index, leader_commit, rejected, granted, .. } = self.header;
        let info = MessageInfo { term: to_sim_term(term), ..MessageInfo::default() };
        match kind {
            // A PreVote carries a prospective term, which may exceed every node's current term.
            _ if self.is_pre_vote() => MessageInfo::default(),
            APPEND_ENTRIES => MessageInfo {
                kind: MessageKind::AppendEntries,
                prev_log_index: to_sim_index(log_index),
                commit_index: Some(to_sim_index(leader_commit)),
                entries: self.entries.iter().filter(|entry| entry.kind != CONFIGURATION_ENTRY).count() as u32,
                ..info
            },
            // The leader treats `log_index` as acknowledged. The follower sends its last log index
            // there, even if its final entries were never compared with the leader's log.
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

/// Converts a library term to a simulator term. A reply may carry 0, meaning no term.
pub(crate) fn to_sim_term(term: u64) -> Term {
    term.saturating_sub(1)
}

/// Converts a library index to a simulator index. Library indexes 0 (no entry) and 1 (the
/// configuration entry) both become 0.
pub(crate) fn to_sim_index(index: u64) -> Index {
    index.saturating_sub(1)
}
