//! The facts from which the lines of an explanation are built.
//!
//! A line names a node and a step. Whatever it says beyond the event of that step, such as a reason, a count or
//! "never", is a [`Fact`] about that step. [`say!`] prints the facts into a sentence and keeps them, and `verify` looks
//! each one up again, by the step alone. So a value that was taken from another moment, term or node is caught.

pub(super) mod verify;

use crate::text::role_name;
use crate::why::format::{format_log_end, format_optional_entry, format_ordinal};
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::trace::RecordKind;

/// Something that a node does, and that one trace record shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// Any record of this kind, such as a crash or a change of role.
    Record(RecordKind),
    SendsTo(NodeId),
    /// Sends anything but a reply.
    SendsRequestTo(NodeId),
    /// Sends entries or a snapshot.
    SendsDataTo(NodeId),
    /// Sends a message with this standard name.
    Sends(&'static str),
    /// Sends a RequestVote for the term.
    RequestsVotes(Term),
    DeniesVote(NodeId),
    RejectsEntries(NodeId),
    Applies(Index),
    /// Writes a snapshot with this last index and term.
    StoresSnapshot(Index, Term),
    Restores(Index),
}

/// One value of a node's state. It is printed as that value alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Role(Role),
    Term(Term),
    CommitIndex(Index),
    LastApplied(Index),
    /// The index and the term of the last entry.
    LogEnd((Index, Term)),
    Entry(Index, Option<Entry>),
    /// The last index of the snapshot.
    Snapshot(Index),
    Members(Membership),
}

/// A claim of a line. "The node" and "the step" are those that the line names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fact {
    /// The node does this in the step.
    Does(Act),
    /// The node's state when the step begins.
    Before(State),
    /// The node's state when the step ends.
    After(State),
    /// Any node's state when the step begins.
    Meanwhile(NodeId, State),
    /// The state with which the step's message was sent.
    WhenSent(State),
    /// Any node's state at the end of the run.
    AtEnd(NodeId, State),
    /// By the end of the step, the node has voted for this candidate in the term, which is what is printed.
    VotedFor(NodeId, Term),
    /// No running node is leader when the step begins.
    NoLeader,
    /// From trace position `since` on, this is the `count`th step in which one of the `nodes` does `act`.
    Nth { nodes: u64, act: Act, since: usize, count: usize },
    /// The node does not do this from the trace position to the end of the run.
    NeverSince(Act, usize),
    /// The node has not done this before the step ends.
    NotYet(Act),
    /// From trace position `since` to the end of the step, `count` leaders have stepped down for a term that `by` began.
    Deposed { by: NodeId, since: usize, count: usize },
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Role(role) => f.write_str(role_name(role)),
            Self::Term(number)
            | Self::CommitIndex(number)
            | Self::LastApplied(number)
            | Self::Snapshot(number) => number.fmt(f),
            Self::LogEnd(log_end) => f.write_str(&format_log_end(log_end)),
            Self::Entry(index, entry) => f.write_str(&format_optional_entry(index, entry)),
            Self::Members(members) => members.fmt(f),
        }
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Before(state)
            | Self::After(state)
            | Self::Meanwhile(_, state)
            | Self::WhenSent(state)
            | Self::AtEnd(_, state) => state.fmt(f),
            Self::VotedFor(_, term) => term.fmt(f),
            Self::Nth { count, .. } => f.write_str(&format_ordinal(*count as u32)),
            Self::Deposed { count, .. } => count.fmt(f),
            // These have no value. The sentence's own words state them.
            Self::Does(_) | Self::NoLeader | Self::NeverSince(..) | Self::NotYet(_) => Ok(()),
        }
    }
}

/// A text, and the facts that it states.
#[derive(Clone, Debug, Default)]
pub(super) struct Sentence {
    pub(super) text: String,
    pub(super) facts: Vec<Fact>,
}

impl Sentence {
    /// Adds a fact that the words state without printing a value.
    pub(super) fn stating(mut self, fact: Fact) -> Self {
        self.facts.push(fact);
        self
    }
}

/// An argument of [`say!`].
impl From<Fact> for Sentence {
    fn from(fact: Fact) -> Self {
        Self { text: fact.to_string(), facts: vec![fact] }
    }
}

/// Words that only restate a trace record, such as a message with its fields.
impl From<String> for Sentence {
    fn from(text: String) -> Self {
        Self { text, facts: Vec::new() }
    }
}

/// Like `format!`, but returns a [`Sentence`]. Each positional argument is a fact, a sentence or a string.
macro_rules! say {
    ($template:literal $(, $part:expr)* $(,)?) => {{
        let facts = std::cell::RefCell::new(Vec::new());
        let text = format!($template $(, {
            let part = $crate::why::facts::Sentence::from($part);
            facts.borrow_mut().extend(part.facts);
            part.text
        })*);
        $crate::why::facts::Sentence { text, facts: facts.into_inner() }
    }};
}
pub(super) use say;
