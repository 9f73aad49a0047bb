//! The `straggle` action in a scenario file, and its conversion to and from a plan.

use crate::duration::Time;
use crate::file::action::args::selector_to_json;
use crate::file::message::{MessageFilter, MessageKind};
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::file::to_json::{object, time};
use crate::model::{action, plan};
use crate::syntax::json::Json;
use crate::syntax::path::Path;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `straggle`. Roles and omitted values are resolved each time the action runs.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object such as `{}` or `{\"isolate\": \"receiver\"}`")]
#[schemars(rename = "Straggle")]
pub(crate) struct StraggleArgs {
    /// The message type. Default: a random one of the types that the system has sent so far in this run.
    kind: Option<MessageKind>,
    /// The senders. Default: all.
    from: Option<TargetSpec>,
    /// The receivers. Default: all.
    to: Option<TargetSpec>,
    /// The latency of the late messages. Default: random, from a quarter of the minimum election timeout to
    /// twice the maximum.
    pub(crate) takes: Option<MaybeRandom<Time>>,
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

impl StraggleArgs {
    pub(crate) fn filter(&self) -> MessageFilter {
        MessageFilter { kind: self.kind, from: self.from, to: self.to, ..MessageFilter::default() }
    }

    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> plan::Action {
        let plan::MessageSelector { kind, from, to, .. } = self.filter().resolve(sampler, path);
        let latency = self.takes.as_ref().map(|latency| sampler.sample(&path.field("takes"), latency).0);
        let isolate = self.isolate.map(|endpoint| match endpoint {
            Endpoint::Sender => action::Endpoint::Sender,
            Endpoint::Receiver => action::Endpoint::Receiver,
        });
        plan::Action::Traffic(plan::TrafficAction::Straggle(action::Straggle {
            kind,
            from,
            to,
            takes: latency,
            isolate,
        }))
    }
}

/// Serializes the action in scenario file syntax.
pub(crate) fn straggle_to_json(straggle: &action::Straggle) -> Json {
    let action::Straggle { kind, from, to, takes, isolate } = *straggle;
    let mut fields =
        selector_to_json(plan::MessageSelector { kind, from, to, ..plan::MessageSelector::default() });
    takes.into_iter().for_each(|takes| fields.push("takes", time(takes)));
    isolate.into_iter().for_each(|endpoint| fields.push("isolate", Json::string(endpoint.name())));
    object([("straggle", fields)])
}
