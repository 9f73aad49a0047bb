//! The action `straggle`: from a file to a plan, and back.

use crate::duration::Time;
use crate::file::action::fields::messages;
use crate::file::draw::{Draw, Drawing};
use crate::file::message::{MessageKind, MessagePick};
use crate::file::target::Aim;
use crate::file::to_json::{object, time};
use crate::model::{action, plan};
use crate::syntax::json::Json;
use crate::syntax::path::Path;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `straggle`. Roles and omitted values are resolved each time the action runs.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object such as `{}` or `{\"isolate\": \"receiver\"}`")]
pub(crate) struct Straggle {
    /// The message type. Default: a random one of the types that the system has sent so far in this run.
    kind: Option<MessageKind>,
    /// The senders. Default: all.
    from: Option<Aim>,
    /// The receivers. Default: all.
    to: Option<Aim>,
    /// The latency of the late messages. Default: random, from a quarter of the minimum election timeout to
    /// twice the maximum.
    pub(crate) takes: Option<Draw<Time>>,
    /// From the first late message on, also drop all other messages to and from its sender or receiver. Links
    /// between other nodes are then unaffected.
    isolate: Option<Endpoint>,
}

/// One end of a message.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"sender\" or \"receiver\"")]
enum Endpoint {
    /// The node that sends it.
    Sender,
    /// The node that it is sent to.
    Receiver,
}

impl Straggle {
    pub(crate) fn filter(&self) -> MessagePick {
        MessagePick { kind: self.kind, from: self.from, to: self.to, ..MessagePick::default() }
    }

    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> plan::Act {
        let plan::Messages { kind, from, to, .. } = self.filter().resolve(drawing, path);
        let takes = self.takes.as_ref().map(|takes| drawing.value(&path.field("takes"), takes).0);
        let isolate = self.isolate.map(|end| match end {
            Endpoint::Sender => action::Endpoint::Sender,
            Endpoint::Receiver => action::Endpoint::Receiver,
        });
        plan::Act::Traffic(plan::Traffic::Straggle(action::Straggle { kind, from, to, takes, isolate }))
    }
}

/// The action as a file spells it.
pub(crate) fn written(straggle: &action::Straggle) -> Json {
    let action::Straggle { kind, from, to, takes, isolate } = *straggle;
    let mut fields = messages(plan::Messages { kind, from, to, ..plan::Messages::default() });
    takes.into_iter().for_each(|takes| fields.push("takes", time(takes)));
    isolate.into_iter().for_each(|end| fields.push("isolate", Json::text(end.name())));
    object([("straggle", fields)])
}
