//! The late-message fault (`"straggle"` in a scenario file): a message is delayed while its retries
//! are dropped.

use crate::model::action::Target;
use crate::model::action::node_names::{NodeNames, TargetField};
use crate::text::format_duration;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;

/// A fault that delays the next message of one type on each selected link, and drops all later
/// messages of that type on the same link.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LateMessagePlan {
    /// The message type. `None` picks a random type that the system has sent in this run.
    pub kind: Option<Kind>,
    /// The senders.
    pub from: Target,
    /// The receivers.
    pub to: Target,
    /// The latency of the delayed messages. `None` picks a random latency comparable to the election
    /// timeout.
    pub takes: Option<Nanos>,
    /// If set, isolates the sender or the receiver of the first delayed message, by dropping all other
    /// messages to and from that node. The fault then affects only that node's links.
    pub isolate: Option<Endpoint>,
}

/// The sender or the receiver of a message.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Endpoint {
    /// The node that sends the message.
    Sender,
    /// The node that the message is sent to.
    Receiver,
}

impl Endpoint {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Sender => "sender",
            Self::Receiver => "receiver",
        }
    }
}

impl Default for LateMessagePlan {
    /// Delays a random message type by a random latency, on all links.
    fn default() -> Self {
        Self { kind: None, from: Target::All, to: Target::All, takes: None, isolate: None }
    }
}

impl LateMessagePlan {
    pub(crate) fn describe(&self, names: &NodeNames) -> String {
        let kind_name = self.kind.map_or("message of a random kind", Kind::name);
        let target_clause = |field: TargetField, target| {
            if target == Target::All {
                String::new()
            } else {
                format!(" {} {}", field.name(), names.label(field, target, 0))
            }
        };
        let (from_clause, to_clause) =
            (target_clause(TargetField::From, self.from), target_clause(TargetField::To, self.to));
        let latency_clause =
            self.takes.map_or_else(String::new, |latency| format!(" (latency {})", format_duration(latency)));
        let drop_clause = match self.isolate {
            None => "on each link and drop its retries".to_owned(),
            Some(endpoint) => format!("and drop all other messages to and from its {}", endpoint.name()),
        };
        format!("delay the next {kind_name}{from_clause}{to_clause}{latency_clause} {drop_clause}")
    }
}
