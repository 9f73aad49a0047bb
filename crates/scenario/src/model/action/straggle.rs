//! The fault in which one kind of message is late while its retries are lost.

use crate::model::action::{Target, aimed};
use crate::text::span;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;

/// Delays the next message of one kind on each selected link, and drops later messages of that kind there.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Straggle {
    /// The kind of message. `None` draws one of the kinds that the system has sent in this run.
    pub kind: Option<Kind>,
    /// The senders.
    pub from: Target,
    /// The receivers.
    pub to: Target,
    /// The latency of the late messages. `None` draws one on the scale of the election timeout.
    pub takes: Option<Nanos>,
    /// The end of the first late message that loses all its other traffic. Only that node's links are affected.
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
        let end = |word, target| {
            if target == Target::All { String::new() } else { format!(" {word} {}", aimed(target, 0)) }
        };
        let (from, to) = (end("from", self.from), end("to", self.to));
        let latency = self.takes.map_or_else(String::new, |takes| format!(" (latency {})", span(takes)));
        let lost = match self.isolate {
            None => "on each link and drop its retries".to_owned(),
            Some(end) => format!("and drop all other messages to and from its {}", end.name()),
        };
        format!("delay the next {kind}{from}{to}{latency} {lost}")
    }
}
