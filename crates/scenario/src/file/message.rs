//! Message filters in a scenario file:
//! `{"kind": "append_entries", "from": "n1", "to": ["n2", "n3"], "nth": 2}`.
//!
//! Message types from the Raft paper are lowercase. All others are capitalised, like `PreVote`, but the common ones
//! may be written like those of the paper.

use crate::duration::DurationSpec;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::model::action::ClientMessage;
use crate::model::plan;
use crate::syntax::path::JsonPath;
use crate::syntax::suggest::edit_distance;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::{self, Deserializer, IntoDeserializer, Visitor};
use std::fmt;
use whitewater_check::observe::{self, MessageName};

/// Selects messages. Omitted fields match anything, so `{}` matches every message between nodes. Roles are resolved once,
/// when the action runs: `"from": "leader"` keeps matching that node after it steps down.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a message filter (`{}` matches every message)")]
#[schemars(rename = "MessagePick")]
pub(crate) struct MessageFilter {
    /// The message type.
    pub(crate) kind: Option<MessageKind>,
    /// The senders.
    pub(crate) from: Option<TargetSpec>,
    /// The receivers.
    pub(crate) to: Option<TargetSpec>,
    /// The term in the message.
    pub(crate) term: Option<MaybeRandom<u64>>,
    /// Select only the nth match, counted from 1.
    pub(crate) nth: Option<MaybeRandom<u64>>,
    /// Select the nth match and all later ones. Cannot be combined with `nth`.
    pub(crate) from_nth: Option<MaybeRandom<u64>>,
}

/// The arguments of `delay` and `duplicate`: a message filter and a latency. Omitted fields match anything.
/// Roles are resolved once, when the action runs.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a message filter with `takes`")]
#[schemars(rename = "Timed")]
pub(crate) struct FilterWithLatency {
    /// The message type.
    pub(crate) kind: Option<MessageKind>,
    /// The senders.
    pub(crate) from: Option<TargetSpec>,
    /// The receivers.
    pub(crate) to: Option<TargetSpec>,
    /// The term in the message.
    pub(crate) term: Option<MaybeRandom<u64>>,
    /// Select only the nth match, counted from 1.
    pub(crate) nth: Option<MaybeRandom<u64>>,
    /// Select the nth match and all later ones. Cannot be combined with `nth`.
    pub(crate) from_nth: Option<MaybeRandom<u64>>,
    /// The latency of the delayed message, or of the copy.
    pub(crate) takes: MaybeRandom<DurationSpec>,
}

impl FilterWithLatency {
    /// The message filter without the latency.
    pub(crate) fn message_filter(&self) -> MessageFilter {
        let Self { kind, from, to, term, nth, from_nth, .. } = self.clone();
        MessageFilter { kind, from, to, term, nth, from_nth }
    }
}

/// A message type: one from the Raft paper, one specific to the system under test, or one of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MessageKind {
    Peer(observe::Kind),
    Client(ClientMessage),
}

/// The names of the message types in the Raft paper, in the order of `STANDARD_NAMES`, of clients, and in common Raft extensions.
const COMMON_MESSAGE_KINDS: &[&str] = &[
    "request_vote",
    "request_vote_reply",
    "append_entries",
    "append_entries_reply",
    "install_snapshot",
    "client_request",
    "client_reply",
    "other",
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
    /// Detects a probably misspelled message type. If the name differs from a common message type only
    /// in case, underscores or one character, returns the name as written and the suggested name.
    pub(crate) fn likely_typo(self) -> Option<(String, &'static str)> {
        let Self::Peer(observe::Kind::Named(name)) = self else { return None };
        let name = name.text();
        let suggestion = COMMON_MESSAGE_KINDS
            .iter()
            .find(|known_kind| edit_distance(name, &known_kind.replace('_', "")) <= 1)?;
        (!COMMON_MESSAGE_KINDS.contains(&name)).then(|| (name.to_owned(), *suggestion))
    }
}

impl<'de> Deserialize<'de> for MessageKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(MessageKindVisitor)
    }
}

/// Writes `TimeoutNow` as `timeout_now`.
fn to_snake_case(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

struct MessageKindVisitor;

impl Visitor<'_> for MessageKindVisitor {
    type Value = MessageKind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a message type such as \"append_entries\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<MessageKind, E> {
        // Traces print the paper's messages under these names.
        let text = &text.replace("client ", "client_").replace(" reply", "Reply")[..];
        let standard_name =
            MessageName::STANDARD_NAMES.iter().zip(COMMON_MESSAGE_KINDS).find(|(name, _)| **name == text);
        let common_name = || COMMON_MESSAGE_KINDS.iter().find(|name| to_snake_case(name) == *text);
        let text = standard_name.map(|(_, name)| name).or_else(common_name).map_or(text, |name| name);
        if !MessageName::is_valid(text) {
            return RaftMessageKind::deserialize(text.into_deserializer())
                .map(RaftMessageKind::to_kind)
                .map_err(|_: E| E::unknown_variant(text, COMMON_MESSAGE_KINDS));
        }
        let custom_kind = MessageName::new(text).map(observe::Kind::Named);
        custom_kind
            .map(MessageKind::Peer)
            .ok_or_else(|| E::custom("too many distinct custom message types in this process"))
    }
}

/// A message type from the Raft paper, or that of a client.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Kind")]
pub(crate) enum RaftMessageKind {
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
    /// A client's read or write, or a retry. `to` selects its node.
    ClientRequest,
    /// The result of a read or a write, but not a refusal. `from` selects its node.
    ClientReply,
}

impl MessageFilter {
    pub(crate) fn client_message(&self) -> Option<ClientMessage> {
        if let Some(MessageKind::Client(message)) = self.kind { Some(message) } else { None }
    }

    /// Converts the filter to the message selector of one run's plan, sampling any random values.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::MessageSelector {
        let mut sample_field = |field_name, field_value: &Option<MaybeRandom<u64>>| {
            field_value.as_ref().map(|field_value| sampler.sample(&path.field(field_name), field_value))
        };
        let to_target = |target_spec: Option<TargetSpec>| {
            target_spec.map_or(plan::Target::All, |target_spec| target_spec.0)
        };
        let mut selector = plan::MessageSelector::default();
        match self.kind {
            Some(MessageKind::Peer(kind)) => selector.kind = Some(kind),
            Some(MessageKind::Client(message)) => selector.client = Some(message),
            None => {}
        }
        selector.term = sample_field("term", &self.term);
        (selector.from, selector.to) = (to_target(self.from), to_target(self.to));
        selector.nth = match (sample_field("nth", &self.nth), sample_field("from_nth", &self.from_nth)) {
            (Some(nth), _) => plan::Nth::Only(nth as u32),
            (None, Some(nth)) => plan::Nth::From(nth as u32),
            (None, None) => plan::Nth::Every,
        };
        selector
    }

    /// Builds the action that applies a message fault (`interference`: drop, hold, delay or duplicate)
    /// to the messages that match this filter.
    pub(crate) fn to_intercept_action(
        &self,
        sampler: &mut Sampler,
        path: &JsonPath<'_>,
        interference: plan::Interference,
    ) -> plan::Action {
        plan::Action::Intercept(self.resolve(sampler, path), interference)
    }
}

impl RaftMessageKind {
    /// The name of a message type in a scenario file.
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

    pub(crate) fn name_of_client_message(message: ClientMessage) -> &'static str {
        match message {
            ClientMessage::Request => "client_request",
            ClientMessage::Reply => "client_reply",
        }
    }

    fn to_kind(self) -> MessageKind {
        MessageKind::Peer(match self {
            Self::ClientRequest => return MessageKind::Client(ClientMessage::Request),
            Self::ClientReply => return MessageKind::Client(ClientMessage::Reply),
            Self::RequestVote => observe::Kind::RequestVote,
            Self::RequestVoteReply => observe::Kind::RequestVoteReply,
            Self::AppendEntries => observe::Kind::AppendEntries,
            Self::AppendEntriesReply => observe::Kind::AppendEntriesReply,
            Self::InstallSnapshot => observe::Kind::InstallSnapshot,
            Self::Other => observe::Kind::Other,
        })
    }
}

/// The name of a message as a filter's `kind` takes it.
#[must_use]
pub fn kind_in_scenario(kind: observe::Kind) -> &'static str {
    RaftMessageKind::name(kind)
}
