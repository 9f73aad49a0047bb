//! The late-message fault (`"straggle"` in a scenario file), which delays a message and drops its
//! retries. This module converts the fault's arguments to and from a run's plan.

use crate::duration::DurationSpec;
use crate::file::action::args::selector_to_json;
use crate::file::message::{MessageFilter, MessageKind};
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::file::to_json::{duration_to_json, json_object};
use crate::model::{action, plan};
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `straggle`. Roles and omitted values are resolved each time the action runs.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object such as `{}` or `{\"isolate\": \"receiver\"}`")]
#[schemars(rename = "Straggle")]
pub(crate) struct LateMessageArgs {
    /// The message type. Default: a random one of the types that the system has sent so far in this run.
    kind: Option<MessageKind>,
    /// The senders. Default: all.
    from: Option<TargetSpec>,
    /// The receivers. Default: all.
    to: Option<TargetSpec>,
    /// The latency of the late messages. Default: random, from a quarter of the minimum election timeout to
    /// twice the maximum.
    pub(crate) takes: Option<MaybeRandom<DurationSpec>>,
    /// From the first late message on, also drop all other messages to and from its sender or receiver. Links
    /// between other nodes are then unaffected.
    isolate: Option<MessageEndpoint>,
}

/// One end of a message.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"sender\" or \"receiver\"")]
#[schemars(rename = "Endpoint")]
enum MessageEndpoint {
    /// The node that sends it.
    Sender,
    /// The node that it is sent to.
    Receiver,
}

impl LateMessageArgs {
    pub(crate) fn message_filter(&self) -> MessageFilter {
        MessageFilter { kind: self.kind, from: self.from, to: self.to, ..MessageFilter::default() }
    }

    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::Action {
        let plan::MessageSelector { kind, from, to, .. } = self.message_filter().resolve(sampler, path);
        let latency = self.takes.as_ref().map(|latency| sampler.sample(&path.field("takes"), latency).0);
        let isolated_endpoint = self.isolate.map(|endpoint| match endpoint {
            MessageEndpoint::Sender => action::Endpoint::Sender,
            MessageEndpoint::Receiver => action::Endpoint::Receiver,
        });
        plan::Action::Straggle(action::LateMessagePlan {
            kind,
            from,
            to,
            takes: latency,
            isolate: isolated_endpoint,
        })
    }
}

/// Serializes a late-message fault as a `"straggle"` action in scenario file syntax.
pub(crate) fn late_message_fault_to_json(fault: &action::LateMessagePlan) -> Json {
    let action::LateMessagePlan { kind, from, to, takes: latency, isolate: isolated_endpoint } = *fault;
    let mut fields =
        selector_to_json(plan::MessageSelector { kind, from, to, ..plan::MessageSelector::default() });
    latency.into_iter().for_each(|latency| fields.push_field("takes", duration_to_json(latency)));
    isolated_endpoint
        .into_iter()
        .for_each(|endpoint| fields.push_field("isolate", Json::string(endpoint.name())));
    json_object([("straggle", fields)])
}
