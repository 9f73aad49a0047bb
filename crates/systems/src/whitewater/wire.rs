//! The built-in Raft's messages in the form that the simulated network carries.
//!
//! The node's messages borrow their entries from the sender's log. The simulator needs messages that
//! own their entries, and reuses their allocations.

use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry};
use whitewater_raft::message::{Body, Extension, Message, Verdict};
use whitewater_raft::types as raft;

/// A message with its own copy of the entries.
#[derive(Debug)]
pub struct Wire {
    pub(super) header: Message<'static, Command>,
    pub(super) entries: Vec<raft::Entry<Command>>,
    pub(super) relayed: Option<Relayed>,
}

/// A message about a forwarded request. The driver handles it, not the node.
#[derive(Clone, Copy, Debug)]
pub(super) enum Relayed {
    Request {
        command: Command,
        read_only: bool,
    },
    Appended {
        command: Command,
        index: raft::Index,
    },
    /// Asks the leader for the index that a batch of reads must wait for. The ID is that of the batch.
    ReadIndex {
        id: u32,
    },
    ReadIndexReply {
        id: u32,
        index: raft::Index,
    },
}

impl Relayed {
    pub(super) fn is_forwarding(kind: Kind) -> bool {
        matches!(kind, Kind::Named(_)) && kind.name().starts_with("Forward")
    }

    pub(super) fn info(self, term: raft::Term) -> MessageInfo {
        let name = match self {
            Self::Request { .. } => "Forward",
            Self::Appended { .. } => "ForwardReply",
            Self::ReadIndex { .. } => "ReadIndex",
            Self::ReadIndexReply { .. } => "ReadIndexReply",
        };
        MessageInfo {
            kind: MessageName::new(name).map_or(Kind::Other, Kind::Named),
            term,
            ..MessageInfo::default()
        }
    }
}

impl Default for Wire {
    fn default() -> Self {
        Self {
            header: Message { term: 0, body: Body::RequestVoteReply { granted: false } },
            entries: Vec::new(),
            relayed: None,
        }
    }
}

impl Clone for Wire {
    fn clone(&self) -> Self {
        Self { header: self.header, entries: self.entries.clone(), relayed: self.relayed }
    }

    fn clone_from(&mut self, other: &Self) {
        self.header = other.header;
        self.relayed = other.relayed;
        self.entries.clone_from(&other.entries);
    }
}

impl Wire {
    /// Overwrites this message with a copy of `message`, reusing the allocation for the entries.
    #[inline]
    pub(super) fn copy_from(&mut self, message: &Message<'_, Command>) {
        self.entries.clear();
        self.relayed = None;
        self.header.term = message.term;
        match message.body {
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit } => {
                self.entries.extend(entries.iter().copied());
                self.header.body =
                    Body::AppendEntries { prev_log_index, prev_log_term, entries: &[], leader_commit };
            }
            Body::AppendEntriesReply(append_result) => {
                self.header.body = Body::AppendEntriesReply(append_result)
            }
            Body::RequestVote { last_log_index, last_log_term } => {
                self.header.body = Body::RequestVote { last_log_index, last_log_term };
            }
            Body::RequestVoteReply { granted } => self.header.body = Body::RequestVoteReply { granted },
            Body::InstallSnapshot(snapshot) => self.header.body = Body::InstallSnapshot(snapshot),
            Body::Extension(extension) => self.header.body = Body::Extension(extension),
        }
    }

    /// Overwrites this message with a relayed one. A node that does not forward answers a request itself.
    pub(super) fn set_relayed(&mut self, term: raft::Term, relayed: Relayed) {
        self.copy_from(&Message { term, body: Body::Extension(Extension::StorageCheck) });
        self.relayed = Some(relayed);
    }

    /// The entries that the message carries, converted to the simulator's type.
    pub(super) fn to_sim_entries(&self) -> Vec<Entry> {
        self.entries.iter().map(|entry| Entry { term: entry.term, command: entry.command }).collect()
    }

    /// Replaces the term of each entry by the term of the message.
    pub(super) fn overwrite_entry_terms(&mut self) {
        self.entries.iter_mut().for_each(|entry| entry.term = self.header.term);
    }

    /// Borrows the contents as a message for the node.
    pub(super) fn as_message(&self) -> Message<'_, Command> {
        match self.header.body {
            Body::AppendEntries { prev_log_index, prev_log_term, leader_commit, .. } => {
                let entries = &self.entries;
                let body = Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit };
                Message { term: self.header.term, body }
            }
            Body::RequestVote { .. }
            | Body::RequestVoteReply { .. }
            | Body::InstallSnapshot(_)
            | Body::AppendEntriesReply(_)
            | Body::Extension(_) => self.header,
        }
    }
}

/// Summarizes a message for the checkers.
#[inline(always)]
pub(super) fn message_info<C>(message: &Message<'_, C>) -> MessageInfo {
    let base_info = MessageInfo { term: message.term, ..MessageInfo::default() };
    match message.body {
        Body::RequestVote { .. } => MessageInfo { kind: Kind::RequestVote, ..base_info },
        Body::RequestVoteReply { granted } => {
            MessageInfo { kind: Kind::RequestVoteReply, granted: Some(granted), ..base_info }
        }
        Body::AppendEntries { prev_log_index, leader_commit, entries, .. } => MessageInfo {
            kind: Kind::AppendEntries,
            commit_index: Some(leader_commit),
            prev_log_index,
            entries: entries.len() as u32,
            ..base_info
        },
        Body::InstallSnapshot(snapshot) => {
            MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: snapshot.last_index, ..base_info }
        }
        Body::AppendEntriesReply(Verdict::Accepted { match_index }) => MessageInfo {
            kind: Kind::AppendEntriesReply,
            granted: Some(true),
            acknowledged: Some(match_index),
            ..base_info
        },
        Body::AppendEntriesReply(Verdict::Rejected { prev_log_index, .. }) => {
            MessageInfo { kind: Kind::AppendEntriesReply, granted: Some(false), prev_log_index, ..base_info }
        }
        Body::Extension(Extension::Piece { snapshot, piece: chunk, .. }) => MessageInfo {
            kind: Kind::InstallSnapshot,
            prev_log_index: snapshot.last_index,
            entries: chunk + 1,
            ..base_info
        },
        Body::Extension(extension @ Extension::PieceReply { last_index, arrived: received_chunk_count }) => {
            MessageInfo {
                kind: extension_kind(extension),
                prev_log_index: last_index,
                entries: received_chunk_count,
                ..base_info
            }
        }
        Body::Extension(extension) => {
            MessageInfo { kind: extension_kind(extension), granted: pre_vote_granted(extension), ..base_info }
        }
    }
}

/// The index and term that a request states about its sender's log.
pub(super) fn log_position<C>(message: &Message<'_, C>) -> Option<(raft::Index, raft::Term)> {
    if let Body::AppendEntries { prev_log_index, prev_log_term, .. } = message.body {
        return Some((prev_log_index, prev_log_term));
    }
    if let Body::AppendEntriesReply(Verdict::Rejected { conflict_index, .. }) = message.body {
        return Some((conflict_index.saturating_sub(1), 0));
    }
    message.body.candidate_log().map(|(term, index)| (index, term))
}

fn pre_vote_granted(extension: Extension) -> Option<bool> {
    if let Extension::PreVoteReply { granted, .. } = extension { Some(granted) } else { None }
}

/// The kind of a message that is not in the Raft paper. A TransferVote, the vote request of a
/// leadership transfer target, counts as a RequestVote.
#[cold]
fn extension_kind(extension: Extension) -> Kind {
    let name = match extension {
        Extension::TransferVote { .. } => return Kind::RequestVote,
        Extension::PreVote { .. } => "PreVote",
        Extension::PreVoteReply { .. } => "PreVoteReply",
        Extension::TimeoutNow => "TimeoutNow",
        Extension::Heartbeat { .. } => "Heartbeat",
        Extension::HeartbeatReply { .. } => "HeartbeatReply",
        Extension::PieceReply { .. } => "PieceReply",
        Extension::MatchCheck { .. } => "MatchCheck",
        Extension::MatchLost { .. } => "MatchLost",
        Extension::StorageCheck => "StorageCheck",
        Extension::Piece { .. } | _ => return Kind::Other,
    };
    MessageName::new(name).map_or(Kind::Other, Kind::Named)
}
