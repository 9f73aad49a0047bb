//! Messages in a scenario file: `{"kind": "append_entries", "from": "n1", "to": ["n2", "n3"], "nth": 2}`.
//!
//! The kinds of the paper are in lower case. The name of another message begins with a capital letter, such as `PreVote`.

use crate::duration::Time;
use crate::file::draw::{Draw, Drawing};
use crate::file::target::Aim;
use crate::model::plan;
use crate::syntax::path::Path;
use crate::syntax::suggest::distance;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::{self, Deserializer, IntoDeserializer, Visitor};
use std::fmt;
use whitewater_check::observe::{self, MessageName};

/// Selects messages. Omitted fields match anything, so `{}` matches every message. Roles are resolved once,
/// when the action runs: `"from": "leader"` keeps matching that node after it steps down.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a message filter (`{}` matches every message)")]
pub(crate) struct MessagePick {
    /// The message type.
    pub(crate) kind: Option<MessageKind>,
    /// The senders.
    pub(crate) from: Option<Aim>,
    /// The receivers.
    pub(crate) to: Option<Aim>,
    /// The term in the message.
    pub(crate) term: Option<Draw<u64>>,
    /// Select only the nth match, counted from 1.
    pub(crate) nth: Option<Draw<u64>>,
    /// Select the nth match and all later ones. Cannot be combined with `nth`.
    pub(crate) from_nth: Option<Draw<u64>>,
}

/// The arguments of `delay` and `duplicate`: a message filter and a latency. Omitted fields match anything.
/// Roles are resolved once, when the action runs.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a message filter with `takes`")]
pub(crate) struct Timed {
    /// The message type.
    pub(crate) kind: Option<MessageKind>,
    /// The senders.
    pub(crate) from: Option<Aim>,
    /// The receivers.
    pub(crate) to: Option<Aim>,
    /// The term in the message.
    pub(crate) term: Option<Draw<u64>>,
    /// Select only the nth match, counted from 1.
    pub(crate) nth: Option<Draw<u64>>,
    /// Select the nth match and all later ones. Cannot be combined with `nth`.
    pub(crate) from_nth: Option<Draw<u64>>,
    /// The latency of the delayed message, or of the copy.
    pub(crate) takes: Draw<Time>,
}

impl Timed {
    /// The messages that the act is about.
    pub(crate) fn pick(&self) -> MessagePick {
        let Self { kind, from, to, term, nth, from_nth, .. } = self.clone();
        MessagePick { kind, from, to, term, nth, from_nth }
    }
}

/// A kind of message: one of the paper's, or the name that the system gives its message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MessageKind(observe::Kind);

/// The message types of the paper and of common extensions.
const COMMON_KINDS: &[&str] = &[
    "request_vote",
    "request_vote_reply",
    "append_entries",
    "append_entries_reply",
    "install_snapshot",
    "Heartbeat",
    "HeartbeatReply",
    "MatchCheck",
    "MatchLost",
    "PieceReply",
    "PreVote",
    "PreVoteReply",
    "ReadIndex",
    "ReadIndexReply",
    "TimeoutNow",
];

impl MessageKind {
    /// The name and the common type that it resembles, if it differs only in case or by one character.
    pub(crate) fn likely_typo(self) -> Option<(String, &'static str)> {
        let observe::Kind::Named(name) = self.0 else { return None };
        let name = name.text();
        let meant = COMMON_KINDS.iter().find(|known| distance(name, &known.replace('_', "")) <= 1)?;
        (!COMMON_KINDS.contains(&name)).then(|| (name.to_owned(), *meant))
    }
}

impl<'de> Deserialize<'de> for MessageKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(KindVisitor)
    }
}

struct KindVisitor;

impl Visitor<'_> for KindVisitor {
    type Value = MessageKind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a message type such as \"append_entries\"")
    }

    fn visit_str<E: de::Error>(self, word: &str) -> Result<MessageKind, E> {
        if !MessageName::is_valid(word) {
            return Kind::deserialize(word.into_deserializer()).map(|kind| MessageKind(kind.observed()));
        }
        let name = MessageName::new(word).map(observe::Kind::Named);
        name.map(MessageKind)
            .ok_or_else(|| E::custom("too many distinct custom message types in this process"))
    }
}

/// A message type from the Raft paper.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// A RequestVote request.
    RequestVote,
    /// A RequestVote response.
    RequestVoteReply,
    /// An AppendEntries request, including heartbeats.
    AppendEntries,
    /// A response to AppendEntries or InstallSnapshot.
    AppendEntriesReply,
    /// An InstallSnapshot request.
    InstallSnapshot,
    /// Any other message that the system gives no name.
    Other,
}

impl MessagePick {
    /// The messages in one run, with the open values drawn.
    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> plan::Messages {
        let mut number =
            |name, draw: &Option<Draw<u64>>| draw.as_ref().map(|draw| drawing.value(&path.field(name), draw));
        let whom = |aim: Option<Aim>| aim.map_or(plan::Target::All, |aim| aim.0);
        let mut messages = plan::Messages::default();
        (messages.kind, messages.term) = (self.kind.map(|kind| kind.0), number("term", &self.term));
        (messages.from, messages.to) = (whom(self.from), whom(self.to));
        messages.nth = match (number("nth", &self.nth), number("from_nth", &self.from_nth)) {
            (Some(nth), _) => plan::Nth::Only(nth as u32),
            (None, Some(nth)) => plan::Nth::From(nth as u32),
            (None, None) => plan::Nth::Every,
        };
        messages
    }

    /// The act that does this to the messages.
    pub(crate) fn act(&self, drawing: &mut Drawing, path: &Path<'_>, how: plan::Interference) -> plan::Act {
        let messages = self.resolve(drawing, path);
        match messages.pick() {
            Some(pick) => plan::Act::Intercept(pick, how),
            None => plan::Act::Traffic(plan::Traffic::Intercept(messages, how)),
        }
    }
}

impl Kind {
    /// The name of a kind of message in a file.
    pub(crate) fn name(kind: observe::Kind) -> &'static str {
        match kind {
            observe::Kind::RequestVote => "request_vote",
            observe::Kind::RequestVoteReply => "request_vote_reply",
            observe::Kind::AppendEntries => "append_entries",
            observe::Kind::AppendEntriesReply => "append_entries_reply",
            observe::Kind::InstallSnapshot => "install_snapshot",
            observe::Kind::Named(name) => name.text(),
            observe::Kind::Other => "other",
        }
    }

    fn observed(self) -> observe::Kind {
        match self {
            Self::RequestVote => observe::Kind::RequestVote,
            Self::RequestVoteReply => observe::Kind::RequestVoteReply,
            Self::AppendEntries => observe::Kind::AppendEntries,
            Self::AppendEntriesReply => observe::Kind::AppendEntriesReply,
            Self::InstallSnapshot => observe::Kind::InstallSnapshot,
            Self::Other => observe::Kind::Other,
        }
    }
}
