//! The arguments of the actions (faults, repairs and requests) in a scenario file, and their
//! conversion to and from a plan (the scenario with its random values sampled for one seed).

use crate::duration::DurationSpec;
use crate::file::groups::PartitionGroups;
use crate::file::message::{FilterWithLatency, RaftMessageKind};
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::rate::ClockRate;
use crate::file::target::TargetSpec;
use crate::file::to_json::{duration_to_json, json_object, number_to_json, target_to_json};
use crate::model::plan;
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::types::Nanos;

/// The arguments of an action that takes only a target.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "At")]
pub(crate) struct NodeArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
}

/// The arguments of `crash`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Crash")]
pub(crate) struct CrashArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Crash partway through the next step, after this many effects (such as writes and sends). If omitted,
    /// crash immediately.
    pub(crate) after_effects: Option<MaybeRandom<u64>>,
}

/// The arguments of `clog`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Traffic")]
pub(crate) struct LinkFaultArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Affect only this direction. Default: both.
    pub(crate) one_way: Option<TrafficDirection>,
}

/// The arguments of `drift`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `rate`")]
#[schemars(rename = "Drift")]
pub(crate) struct ClockDriftArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// The clock rate relative to virtual time, from 0.1 to 10.
    pub(crate) rate: MaybeRandom<ClockRate>,
}

/// The arguments of `jump`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `by`")]
#[schemars(rename = "Jump")]
pub(crate) struct ClockJumpArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// How far the clocks jump forward.
    pub(crate) by: MaybeRandom<DurationSpec>,
}

/// The arguments of `request`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Request")]
pub(crate) struct ClientRequestArgs {
    /// The nodes that receive the request.
    pub(crate) node: TargetSpec,
    /// The number of writes to send at once. Cannot be combined with `client`. Default: 1.
    pub(crate) count: Option<MaybeRandom<u64>>,
    /// The ID of a scripted client, which never retries or follows redirects on its own. Requires `what`.
    /// Requests without an ID share one client.
    pub(crate) client: Option<u64>,
    /// The operation to send. Requires `client`.
    pub(crate) what: Option<ClientOperation>,
}

/// A client operation on a key. Keys are numbered from 0.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"again\", or an operation such as {\"put\": 0}")]
#[schemars(rename = "Wish")]
pub(crate) enum ClientOperation {
    /// Read a key.
    Get(u64),
    /// Write a new value to a key.
    Put(u64),
    /// Append to the value of a key.
    Append(u64),
    /// Write a new value if the key still has the value that the client last saw.
    CompareAndSet(u64),
    /// Retry the previous request with the same sequence number.
    Again,
}

/// The arguments of `transfer`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object such as `{}` or `{\"to\": \"n2\"}`")]
#[schemars(rename = "Transfer")]
pub(crate) struct LeaderTransferArgs {
    /// The node that receives the request. Default: the leader.
    pub(crate) node: Option<TargetSpec>,
    /// The transfer target. If several nodes match, one is chosen at random. Default: a random live follower.
    pub(crate) to: Option<TargetSpec>,
}

/// A direction of traffic, relative to the target node.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"in\" or \"out\"")]
#[schemars(rename = "OneWay")]
pub(crate) enum TrafficDirection {
    /// Messages to the node.
    In,
    /// Messages from the node.
    Out,
}

/// The arguments of `partition`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `groups`")]
#[schemars(rename = "Partition")]
pub(crate) struct PartitionArgs {
    /// The groups. Unlisted nodes form one additional group.
    pub(crate) groups: PartitionGroups,
}

impl CrashArgs {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::Action {
        let Some(effect_count) = &self.after_effects else {
            return plan::Action::Crash(self.node.0);
        };
        let effect_count = sampler.sample(&path.field("after_effects"), effect_count);
        plan::Action::CrashAfterEffects(self.node.0, effect_count as u32)
    }
}

impl ClientRequestArgs {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::Action {
        if let (Some(client), Some(operation)) = (self.client, self.what) {
            return plan::Action::Ask(self.node.0, client as u32, operation.to_scripted_request());
        }
        let count = self.count.as_ref().map_or(1, |count| sampler.sample(&path.field("count"), count));
        plan::Action::Request(self.node.0, count as u32)
    }
}

impl LeaderTransferArgs {
    /// The node that receives the leadership transfer request. Defaults to the leader.
    pub(crate) fn recipient(self) -> plan::Target {
        self.node.map_or(plan::Target::Leader, |target_spec| target_spec.0)
    }

    /// The node that should become leader.
    pub(crate) fn transfer_target(self) -> plan::Target {
        self.to.map_or(plan::Target::Follower, |target_spec| target_spec.0)
    }
}

impl ClientOperation {
    /// The key that the operation reads or writes. Returns `None` for a retry.
    pub(crate) fn key(self) -> Option<u64> {
        match self {
            Self::Get(key) | Self::Put(key) | Self::Append(key) | Self::CompareAndSet(key) => Some(key),
            Self::Again => None,
        }
    }

    fn to_scripted_request(self) -> plan::ScriptedRequest {
        match self {
            Self::Get(key) => plan::ScriptedRequest::Get(key as u32),
            Self::Put(key) => plan::ScriptedRequest::Put(key as u32),
            Self::Append(key) => plan::ScriptedRequest::Append(key as u32),
            Self::CompareAndSet(key) => plan::ScriptedRequest::CompareAndSet(key as u32),
            Self::Again => plan::ScriptedRequest::Again,
        }
    }
}

impl FilterWithLatency {
    pub(crate) fn resolve(
        &self,
        sampler: &mut Sampler,
        path: &JsonPath<'_>,
        make_message_fault: fn(Nanos) -> plan::Interference,
    ) -> plan::Action {
        let latency = sampler.sample(&path.field("takes"), &self.takes).0;
        self.message_filter().to_intercept_action(sampler, path, make_message_fault(latency))
    }
}

/// Converts the optional `one_way` argument to the direction of traffic that a link fault blocks.
pub(crate) fn resolve_direction(one_way: Option<TrafficDirection>) -> plan::Direction {
    match one_way {
        None => plan::Direction::Both,
        Some(TrafficDirection::In) => plan::Direction::In,
        Some(TrafficDirection::Out) => plan::Direction::Out,
    }
}

/// Serializes the operation that a scripted client sends, such as `{"put": 0}`.
pub(crate) fn request_to_json(request: plan::ScriptedRequest) -> Json {
    let (operation_name, key) = match request {
        plan::ScriptedRequest::Get(key) => ("get", key),
        plan::ScriptedRequest::Put(key) => ("put", key),
        plan::ScriptedRequest::Append(key) => ("append", key),
        plan::ScriptedRequest::CompareAndSet(key) => ("compare_and_set", key),
        plan::ScriptedRequest::Again => return Json::string("again"),
    };
    json_object([(operation_name, number_to_json(u64::from(key)))])
}

/// Serializes a `drop`, `hold`, `delay` or `duplicate` action.
pub(crate) fn message_fault_to_json(
    selector: plan::MessageSelector,
    interference: plan::Interference,
) -> Json {
    let (action_name, latency) = match interference {
        plan::Interference::Drop => ("drop", None),
        plan::Interference::Hold => ("hold", None),
        plan::Interference::Delay(latency) => ("delay", Some(latency)),
        plan::Interference::Duplicate(latency) => ("duplicate", Some(latency)),
    };
    let mut args = selector_to_json(selector);
    latency.iter().for_each(|latency| args.push_field("takes", duration_to_json(*latency)));
    json_object([(action_name, args)])
}

/// Serializes an action that targets nodes as `{"<action name>": {"node": ..., <extra arguments>}}`.
pub(crate) fn node_action_to_json<const N: usize>(
    action_name: &str,
    nodes: plan::Target,
    extra_args: [(&str, Json); N],
) -> Json {
    let mut args = json_object([("node", target_to_json(nodes))]);
    extra_args.into_iter().for_each(|(arg_name, value)| args.push_field(arg_name, value));
    json_object([(action_name, args)])
}

/// Serializes an action that takes a target and an optional `one_way` direction.
pub(crate) fn link_fault_to_json(action_name: &str, nodes: plan::Target, direction: plan::Direction) -> Json {
    match direction {
        plan::Direction::Both => node_action_to_json(action_name, nodes, []),
        plan::Direction::In => node_action_to_json(action_name, nodes, [("one_way", Json::string("in"))]),
        plan::Direction::Out => node_action_to_json(action_name, nodes, [("one_way", Json::string("out"))]),
    }
}

/// Serializes a message selector, omitting each field that does not restrict which messages match.
pub(crate) fn selector_to_json(selector: plan::MessageSelector) -> Json {
    let mut json = json_object([]);
    selector
        .kind
        .map(RaftMessageKind::name)
        .or(selector.client.map(RaftMessageKind::name_of_client_message))
        .iter()
        .for_each(|kind| json.push_field("kind", Json::string(kind)));
    for (field_name, nodes) in [("from", selector.from), ("to", selector.to)] {
        if nodes != plan::Target::All {
            json.push_field(field_name, target_to_json(nodes));
        }
    }
    selector.term.iter().for_each(|term| json.push_field("term", number_to_json(*term)));
    match selector.nth {
        plan::Nth::Every => {}
        plan::Nth::Only(nth) => json.push_field("nth", number_to_json(nth.into())),
        plan::Nth::From(nth) => json.push_field("from_nth", number_to_json(nth.into())),
    }
    json
}
