//! The compact notation of effects, messages and nodes, for golden scripts and for readable assertions.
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

pub(crate) fn entry(entry: &Entry<Command>) -> String {
    match &entry.command {
        None => entry.term.to_string(),
        Some(command) => format!("{}:{command}", entry.term),
    }
}

pub(crate) fn entries(list: &[Entry<Command>]) -> String {
    format!("[{}]", list.iter().map(entry).collect::<Vec<_>>().join(" "))
}

fn hard_state(HardState { current_term, voted_for }: &HardState) -> String {
    format!("term={current_term} vote={}", voted_for.map_or("-".to_owned(), |vote| vote.to_string()))
}

fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Election => "election",
        Timer::Heartbeat => "heartbeat",
    }
}

fn verdict(term: Term, verdict: &Verdict) -> String {
    match verdict {
        Verdict::Accepted { match_index } => format!("Accepted@{term} match={match_index}"),
        Verdict::Rejected { prev_log_index, conflict_term, conflict_index } => {
            let conflict_term = conflict_term.map_or("-".to_owned(), |term| term.to_string());
            format!("Rejected@{term} prev={prev_log_index} conflict={conflict_index}@{conflict_term}")
        }
    }
}

pub(crate) fn message(message: &Message<'_, Command>) -> String {
    let term = message.term;
    match message.body {
        Body::RequestVote { last_log_index, last_log_term } => {
            format!("RequestVote@{term} last={last_log_index}@{last_log_term}")
        }
        Body::RequestVoteReply { granted: true } => format!("Vote@{term} granted"),
        Body::RequestVoteReply { granted: false } => format!("Vote@{term} refused"),
        Body::AppendEntries { prev_log_index, prev_log_term, entries: list, leader_commit } => format!(
            "AppendEntries@{term} prev={prev_log_index}@{prev_log_term} {} commit={leader_commit}",
            entries(list)
        ),
        Body::InstallSnapshot(ref sent) => format!("InstallSnapshot@{term} {}", snapshot(sent)),
        Body::AppendEntriesReply(ref reply) => verdict(term, reply),
        Body::Extension(Extension::PreVote { last_log_index, last_log_term }) => {
            format!("PreVote@{term} last={last_log_index}@{last_log_term}")
        }
        Body::Extension(ref extension) => format!("{extension:?}@{term}"),
    }
}

fn snapshot(Snapshot { last_index, last_term, state }: &Snapshot) -> String {
    format!("{last_index}@{last_term}:{}", format_state(*state))
}

fn format_state(packed: u64) -> String {
    let (state, members) = members::unpack_snapshot(packed);
    members.map_or(state.to_string(), |members| format!("{state} {}", members::format_members(&members)))
}

fn format_write(record: &WriteRecord) -> String {
    let hard_state_text = record.hard_state.as_ref().map(hard_state);
    let snapshot_part =
        record.snapshot.as_ref().map(|snapshot_part| format!("snapshot={}", snapshot(snapshot_part)));
    let suffix = record.suffix.as_ref().map(|(from, list)| format!("log[{from}..]={}", entries(list)));
    let parts: Vec<String> = hard_state_text.into_iter().chain(snapshot_part).chain(suffix).collect();
    format!("write {}", parts.join(" "))
}

impl fmt::Display for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-> {} {}", self.to, message(&self.message()))
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Effect::Write(record) => f.write_str(&format_write(record)),
            Effect::Sync => f.write_str("sync"),
            Effect::SyncAsync(up_to) => write!(f, "sync_async {up_to}"),
            Effect::Send(envelope) => envelope.fmt(f),
            Effect::SetTimer(kind, reason) => write!(f, "set {} ({reason:?})", timer(*kind)),
            Effect::CancelTimer(kind) => write!(f, "cancel {}", timer(*kind)),
            Effect::Apply(index, applied) => write!(f, "apply {index} {}", entry(applied)),
            Effect::Reply(index, command) => write!(f, "reply {index} {command}"),
            Effect::Read(token, outcome) => write!(f, "read {token} {outcome:?}"),
            Effect::Transferred(to, succeeded) => write!(f, "transferred {to} {succeeded}"),
            Effect::Snapshot(state) => write!(f, "snapshot {}", format_state(*state)),
            Effect::Restore(restored) => write!(f, "restore {}", snapshot(restored)),
        }
    }
}

/// Formats a node as `n1@2 leader last=3@2 commit=2`, plus `snapshot=1@1:1` if it has a snapshot.
pub(crate) fn node(id: NodeId, node: &Node<Command>) -> String {
    let role = match node.role() {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    };
    let (index, term) = (node.log().last_index(), node.log().last_term());
    let snapshot_text = match node.log().snapshot() {
        Snapshot { last_index: 0, .. } => String::new(),
        latest => format!(" snapshot={}", snapshot(latest)),
    };
    let (current_term, commit) = (node.current_term(), node.commit_index());
    format!("{id}@{current_term} {role} last={index}@{term} commit={commit}{snapshot_text}")
}

/// Formats a follower's progress as `n2 match=3 next=4 Replicate`.
pub(crate) fn progress(leader: &Node<Command>, peer: NodeId) -> Option<String> {
    let progress = leader.progress(peer)?;
    Some(format!("{peer} match={} next={} {:?}", progress.match_index, progress.next_index, progress.mode))
}
