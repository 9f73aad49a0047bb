//! The messages of Whitewater's own node, in the form in which the world transports them.
//!
//! The node's messages borrow their entries from the sender's log. The world needs messages that own their entries;
//! their memory is reused.

use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry};
use whitewater_raft::message::{Body, Extension, Message, Verdict};
use whitewater_raft::types as raft;

/// A message with its own copy of the entries.
#[derive(Debug)]
pub struct Wire {
    pub(super) head: Message<'static, Command>,
    pub(super) entries: Vec<raft::Entry<Command>>,
}

impl Default for Wire {
    fn default() -> Self {
        Self {
            head: Message { term: 0, body: Body::RequestVoteReply { granted: false } },
            entries: Vec::new(),
        }
    }
}

impl Clone for Wire {
    fn clone(&self) -> Self {
        Self { head: self.head, entries: self.entries.clone() }
    }

    fn clone_from(&mut self, other: &Self) {
        self.head = other.head;
        self.entries.clone_from(&other.entries);
    }
}

impl Wire {
    /// Copies the content of `message`.
    #[inline]
    pub(super) fn write(&mut self, message: &Message<'_, Command>) {
        self.entries.clear();
        self.head.term = message.term;
        match message.body {
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit } => {
                self.entries.extend(entries.iter().copied());
                self.head.body =
                    Body::AppendEntries { prev_log_index, prev_log_term, entries: &[], leader_commit };
            }
            Body::AppendEntriesReply(verdict) => self.head.body = Body::AppendEntriesReply(verdict),
            Body::RequestVote { last_log_index, last_log_term } => {
                self.head.body = Body::RequestVote { last_log_index, last_log_term };
            }
            Body::RequestVoteReply { granted } => self.head.body = Body::RequestVoteReply { granted },
            Body::InstallSnapshot(snapshot) => self.head.body = Body::InstallSnapshot(snapshot),
            Body::Extension(extension) => self.head.body = Body::Extension(extension),
        }
    }

    /// The entries that the message carries.
    pub(super) fn entries(&self) -> Vec<Entry> {
        self.entries.iter().map(|entry| Entry { term: entry.term, command: entry.command }).collect()
    }

    /// Replaces the term of each entry by the term of the message.
    pub(super) fn restamp(&mut self) {
        self.entries.iter_mut().for_each(|entry| entry.term = self.head.term);
    }

    /// The message as the node reads it.
    pub(super) fn read(&self) -> Message<'_, Command> {
        match self.head.body {
            Body::AppendEntries { prev_log_index, prev_log_term, leader_commit, .. } => {
                let entries = &self.entries;
                let body = Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit };
                Message { term: self.head.term, body }
            }
            Body::RequestVote { .. }
            | Body::RequestVoteReply { .. }
            | Body::InstallSnapshot(_)
            | Body::AppendEntriesReply(_)
            | Body::Extension(_) => self.head,
        }
    }
}

/// The content of a message, for the checks.
#[inline(always)]
pub(super) fn brief<C>(message: &Message<'_, C>) -> MessageInfo {
    let brief = MessageInfo { term: message.term, ..MessageInfo::default() };
    match message.body {
        Body::RequestVote { .. } => MessageInfo { kind: Kind::RequestVote, ..brief },
        Body::RequestVoteReply { granted } => {
            MessageInfo { kind: Kind::RequestVoteReply, granted: Some(granted), ..brief }
        }
        Body::AppendEntries { prev_log_index, leader_commit, entries, .. } => MessageInfo {
            kind: Kind::AppendEntries,
            commit_index: Some(leader_commit),
            prev_log_index,
            entries: entries.len() as u32,
            ..brief
        },
        Body::InstallSnapshot(snapshot) => {
            MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: snapshot.last_index, ..brief }
        }
        Body::AppendEntriesReply(Verdict::Accepted { match_index }) => MessageInfo {
            kind: Kind::AppendEntriesReply,
            granted: Some(true),
            acknowledged: Some(match_index),
            ..brief
        },
        Body::AppendEntriesReply(Verdict::Rejected { prev_log_index, .. }) => {
            MessageInfo { kind: Kind::AppendEntriesReply, granted: Some(false), prev_log_index, ..brief }
        }
        Body::Extension(Extension::Piece { snapshot, piece, .. }) => MessageInfo {
            kind: Kind::InstallSnapshot,
            prev_log_index: snapshot.last_index,
            entries: piece + 1,
            ..brief
        },
        Body::Extension(extension @ Extension::PieceReply { last_index, arrived }) => {
            MessageInfo { kind: kind(extension), prev_log_index: last_index, entries: arrived, ..brief }
        }
        Body::Extension(extension) => {
            MessageInfo { kind: kind(extension), granted: granted(extension), ..brief }
        }
    }
}

fn granted(extension: Extension) -> Option<bool> {
    if let Extension::PreVoteReply { granted, .. } = extension { Some(granted) } else { None }
}

/// The kind of a message that the paper does not have. A RequestVote in a transfer is a RequestVote for the checks.
#[cold]
fn kind(extension: Extension) -> Kind {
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
        Extension::Piece { .. } | _ => return Kind::Other,
    };
    MessageName::new(name).map_or(Kind::Other, Kind::Named)
}
