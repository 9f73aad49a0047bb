//! The `straggle` fault: one type of message is delayed while its retries are dropped.

use crate::model::action::{Target, describe_target};
use crate::text::format_duration;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;

/// Delays the next message of one kind on each selected link, and drops later messages of that kind there.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Straggle {
    /// The message type. `None` picks a random type that the system has sent in this run.
    pub kind: Option<Kind>,
    /// The senders.
    pub from: Target,
    /// The receivers.
    pub to: Target,
    /// The latency of the late messages. `None` picks one on the scale of the election timeout.
    pub takes: Option<Nanos>,
    /// Also drop all other traffic of the first late message's sender or receiver. Only that node's
    /// links are affected.
    pub isolate: Option<Endpoint>,
}

/// One end of a message.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Endpoint {
    /// The node that sends it.
    Sender,
    /// The node that it is sent to.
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

impl Default for Straggle {
    /// A random kind and latency, on all links.
    fn default() -> Self {
        Self { kind: None, from: Target::All, to: Target::All, takes: None, isolate: None }
    }
}

impl Straggle {
    pub(crate) fn describe(&self) -> String {
        let kind = self.kind.map_or("message of a random kind", Kind::name);
        let clause = |preposition, target| {
            if target == Target::All {
                String::new()
            } else {
                format!(" {preposition} {}", describe_target(target, 0))
            }
        };
        let (from, to) = (clause("from", self.from), clause("to", self.to));
        let latency =
            self.takes.map_or_else(String::new, |takes| format!(" (latency {})", format_duration(takes)));
        let drop_clause = match self.isolate {
            None => "on each link and drop its retries".to_owned(),
            Some(endpoint) => format!("and drop all other messages to and from its {}", endpoint.name()),
        };
        format!("delay the next {kind}{from}{to}{latency} {drop_clause}")
    }
}
