//! Formats effects, messages and nodes in a compact notation, for golden scripts and assertions.
//!
//! `3@2` is index 3 in term 2, and `Accepted@2` is a message of term 2. `[1 2:x]` is a no-op of
//! term 1 followed by command x of term 2. `3@2:112` is a snapshot up to index 3 in term 2, with
//! state 112. If membership changes are enabled, the configuration follows the state.

use std::fmt;

use whitewater_raft::{
    Body, Entry, Extension, HardState, Message, Node, NodeId, Role, Snapshot, Term, Timer, Verdict,
};

use super::disk::WriteRecord;
use super::{Command, Effect, Envelope, members};

pub(crate) fn format_entry(entry: &Entry<Command>) -> String {
    match &entry.command {
        None => entry.term.to_string(),
        Some(command) => format!("{}:{command}", entry.term),
    }
}

pub(crate) fn format_entries(entries: &[Entry<Command>]) -> String {
    format!("[{}]", entries.iter().map(format_entry).collect::<Vec<_>>().join(" "))
}

fn format_hard_state(HardState { current_term, voted_for }: &HardState) -> String {
    format!("term={current_term} vote={}", voted_for.map_or("-".to_owned(), |vote| vote.to_string()))
}

fn format_timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Election => "election",
        Timer::Heartbeat => "heartbeat",
    }
}

fn format_append_reply(term: Term, verdict: &Verdict) -> String {
    match verdict {
        Verdict::Accepted { match_index } => format!("Accepted@{term} match={match_index}"),
        Verdict::Rejected { prev_log_index, conflict_term, conflict_index } => {
            let conflict_term = conflict_term.map_or("-".to_owned(), |term| term.to_string());
            format!("Rejected@{term} prev={prev_log_index} conflict={conflict_index}@{conflict_term}")
        }
    }
}

pub(crate) fn format_message(message: &Message<'_, Command>) -> String {
    let term = message.term;
    match message.body {
        Body::RequestVote { last_log_index, last_log_term } => {
            format!("RequestVote@{term} last={last_log_index}@{last_log_term}")
        }
        Body::RequestVoteReply { granted: true } => format!("Vote@{term} granted"),
        Body::RequestVoteReply { granted: false } => format!("Vote@{term} refused"),
        Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit } => format!(
            "AppendEntries@{term} prev={prev_log_index}@{prev_log_term} {} commit={leader_commit}",
            format_entries(entries)
        ),
        Body::InstallSnapshot(ref sent_snapshot) => {
            format!("InstallSnapshot@{term} {}", format_snapshot(sent_snapshot))
        }
        Body::AppendEntriesReply(ref reply) => format_append_reply(term, reply),
        Body::Extension(Extension::PreVote { last_log_index, last_log_term }) => {
            format!("PreVote@{term} last={last_log_index}@{last_log_term}")
        }
        Body::Extension(ref extension) => format!("{extension:?}@{term}"),
    }
}

fn format_snapshot(Snapshot { last_index, last_term, state }: &Snapshot) -> String {
    format!("{last_index}@{last_term}:{}", format_snapshot_state(*state))
}

fn format_snapshot_state(packed_snapshot: u64) -> String {
    let (state, members) = members::unpack_snapshot(packed_snapshot);
    members.map_or(state.to_string(), |members| format!("{state} {}", members::format_members(&members)))
}

fn format_write(record: &WriteRecord) -> String {
    let hard_state_text = record.hard_state.as_ref().map(format_hard_state);
    let snapshot_text =
        record.snapshot.as_ref().map(|snapshot| format!("snapshot={}", format_snapshot(snapshot)));
    let suffix_text = record
        .log_suffix
        .as_ref()
        .map(|(first_index, entries)| format!("log[{first_index}..]={}", format_entries(entries)));
    let parts: Vec<String> = hard_state_text.into_iter().chain(snapshot_text).chain(suffix_text).collect();
    format!("write {}", parts.join(" "))
}

impl fmt::Display for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-> {} {}", self.to, format_message(&self.message()))
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Effect::Write(record) => f.write_str(&format_write(record)),
            Effect::Sync => f.write_str("sync"),
            Effect::SyncAsync(last_index) => write!(f, "sync_async {last_index}"),
            Effect::Send(envelope) => envelope.fmt(f),
            Effect::SetTimer(timer, reason) => write!(f, "set {} ({reason:?})", format_timer(*timer)),
            Effect::CancelTimer(timer) => write!(f, "cancel {}", format_timer(*timer)),
            Effect::Apply(index, entry) => write!(f, "apply {index} {}", format_entry(entry)),
            Effect::Reply(index, command) => write!(f, "reply {index} {command}"),
            Effect::Read(read_id, outcome) => write!(f, "read {read_id} {outcome:?}"),
            Effect::TransferFinished(to, succeeded) => write!(f, "transferred {to} {succeeded}"),
            Effect::Snapshot(state) => write!(f, "snapshot {}", format_snapshot_state(*state)),
            Effect::Restore(snapshot) => write!(f, "restore {}", format_snapshot(snapshot)),
        }
    }
}

/// Formats a node as `n1@2 leader last=3@2 commit=2`, plus `snapshot=1@1:1` if it has a snapshot.
pub(crate) fn format_node(id: NodeId, node: &Node<Command>) -> String {
    let role = match node.role() {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    };
    let (index, term) = (node.log().last_index(), node.log().last_term());
    let snapshot_text = match node.log().snapshot() {
        Snapshot { last_index: 0, .. } => String::new(),
        snapshot => format!(" snapshot={}", format_snapshot(snapshot)),
    };
    let (current_term, commit_index) = (node.current_term(), node.commit_index());
    format!("{id}@{current_term} {role} last={index}@{term} commit={commit_index}{snapshot_text}")
}

/// Formats a follower's progress as `n2 match=3 next=4 Replicate`.
pub(crate) fn format_progress(leader: &Node<Command>, peer: NodeId) -> Option<String> {
    let progress = leader.progress(peer)?;
    Some(format!("{peer} match={} next={} {:?}", progress.match_index, progress.next_index, progress.mode))
}
