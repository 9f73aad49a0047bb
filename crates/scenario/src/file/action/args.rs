//! Action arguments in a scenario file, and their conversion to and from a plan.

use crate::duration::Time;
use crate::file::message::{Kind, TimedFilter};
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::rate::Rate;
use crate::file::target::{Groups, TargetSpec};
use crate::file::to_json::{number, object, target, time};
use crate::model::plan;
use crate::syntax::json::Json;
use crate::syntax::path::Path;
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

/// The arguments of `isolate` and `clog`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Traffic")]
pub(crate) struct LinkArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Affect only this direction. Default: both.
    pub(crate) one_way: Option<OneWay>,
}

/// The arguments of `flap`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `every`")]
#[schemars(rename = "Flap")]
pub(crate) struct FlapArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// The length of each isolated period and of each connected period.
    pub(crate) every: MaybeRandom<Time>,
}

/// The arguments of `drift`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `rate`")]
#[schemars(rename = "Drift")]
pub(crate) struct DriftArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// The clock rate relative to virtual time, from 0.1 to 10.
    pub(crate) rate: MaybeRandom<Rate>,
}

/// The arguments of `jump`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `by`")]
#[schemars(rename = "Jump")]
pub(crate) struct JumpArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// How far the clocks jump forward.
    pub(crate) by: MaybeRandom<Time>,
}

/// The arguments of `request`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Request")]
pub(crate) struct RequestArgs {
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
pub(crate) struct TransferArgs {
    /// The node that receives the request. Default: the leader.
    pub(crate) node: Option<TargetSpec>,
    /// The transfer target. If several nodes match, one is chosen at random. Default: a random live follower.
    pub(crate) to: Option<TargetSpec>,
}

/// A direction of traffic, relative to the target node.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"in\" or \"out\"")]
pub(crate) enum OneWay {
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
    pub(crate) groups: Groups,
}

impl PartitionArgs {
    pub(crate) fn resolve(&self) -> plan::Action {
        match &self.groups {
            Groups::Halves => plan::Action::Traffic(plan::TrafficAction::Halve),
            Groups::Named(groups) => plan::Action::Partition(groups.iter().map(|group| group.0).collect()),
        }
    }
}

impl CrashArgs {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> plan::Action {
        let Some(effects) = &self.after_effects else {
            return plan::Action::Crash(self.node.0);
        };
        let effects = sampler.sample(&path.field("after_effects"), effects);
        plan::Action::CrashAfterEffects(self.node.0, effects as u32)
    }
}

impl RequestArgs {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> plan::Action {
        if let (Some(client), Some(operation)) = (self.client, self.what) {
            return plan::Action::Ask(self.node.0, client as u32, operation.to_request());
        }
        let count = self.count.as_ref().map_or(1, |count| sampler.sample(&path.field("count"), count));
        plan::Action::Request(self.node.0, count as u32)
    }
}

impl TransferArgs {
    /// The node that receives the transfer request.
    pub(crate) fn recipient(self) -> plan::Target {
        self.node.map_or(plan::Target::Leader, |spec| spec.0)
    }

    /// The node that should become leader.
    pub(crate) fn transfer_target(self) -> plan::Target {
        self.to.map_or(plan::Target::Follower, |spec| spec.0)
    }
}

impl ClientOperation {
    /// The key of the request, if it has one.
    pub(crate) fn key(self) -> Option<u64> {
        match self {
            Self::Get(key) | Self::Put(key) | Self::Append(key) | Self::CompareAndSet(key) => Some(key),
            Self::Again => None,
        }
    }

    fn to_request(self) -> plan::ScriptedRequest {
        match self {
            Self::Get(key) => plan::ScriptedRequest::Get(key as u32),
            Self::Put(key) => plan::ScriptedRequest::Put(key as u32),
            Self::Append(key) => plan::ScriptedRequest::Append(key as u32),
            Self::CompareAndSet(key) => plan::ScriptedRequest::CompareAndSet(key as u32),
            Self::Again => plan::ScriptedRequest::Again,
        }
    }
}

impl TimedFilter {
    pub(crate) fn resolve(
        &self,
        sampler: &mut Sampler,
        path: &Path<'_>,
        interference: fn(Nanos) -> plan::Interference,
    ) -> plan::Action {
        let latency = sampler.sample(&path.field("takes"), &self.takes).0;
        self.filter().to_action(sampler, path, interference(latency))
    }
}

/// Converts the optional `one_way` argument to a plan's direction.
pub(crate) fn resolve_direction(one_way: Option<OneWay>) -> plan::Direction {
    match one_way {
        None => plan::Direction::Both,
        Some(OneWay::In) => plan::Direction::In,
        Some(OneWay::Out) => plan::Direction::Out,
    }
}

/// Serializes a scripted client's request.
pub(crate) fn request_to_json(request: plan::ScriptedRequest) -> Json {
    let (name, key) = match request {
        plan::ScriptedRequest::Get(key) => ("get", key),
        plan::ScriptedRequest::Put(key) => ("put", key),
        plan::ScriptedRequest::Append(key) => ("append", key),
        plan::ScriptedRequest::CompareAndSet(key) => ("compare_and_set", key),
        plan::ScriptedRequest::Again => return Json::string("again"),
    };
    object([(name, number(u64::from(key)))])
}

/// Serializes a `drop`, `hold`, `delay` or `duplicate` action.
pub(crate) fn interference_to_json(
    selector: plan::MessageSelector,
    interference: plan::Interference,
) -> Json {
    let (name, latency) = match interference {
        plan::Interference::Drop => ("drop", None),
        plan::Interference::Hold => ("hold", None),
        plan::Interference::Delay(latency) => ("delay", Some(latency)),
        plan::Interference::Duplicate(latency) => ("duplicate", Some(latency)),
    };
    let mut args = selector_to_json(selector);
    latency.iter().for_each(|latency| args.push("takes", time(*latency)));
    object([(name, args)])
}

/// Serializes an action that targets nodes, followed by any extra arguments.
pub(crate) fn node_action_to_json<const N: usize>(
    name: &str,
    nodes: plan::Target,
    extra: [(&str, Json); N],
) -> Json {
    let mut args = object([("node", target(nodes))]);
    extra.into_iter().for_each(|(name, value)| args.push(name, value));
    object([(name, args)])
}

/// Serializes an action that takes a target and an optional `one_way` direction.
pub(crate) fn link_action_to_json(name: &str, nodes: plan::Target, direction: plan::Direction) -> Json {
    match direction {
        plan::Direction::Both => node_action_to_json(name, nodes, []),
        plan::Direction::In => node_action_to_json(name, nodes, [("one_way", Json::string("in"))]),
        plan::Direction::Out => node_action_to_json(name, nodes, [("one_way", Json::string("out"))]),
    }
}

/// Serializes a message selector, omitting the fields that match everything.
pub(crate) fn selector_to_json(selector: plan::MessageSelector) -> Json {
    let mut json = object([]);
    selector.kind.map(Kind::name).iter().for_each(|kind| json.push("kind", Json::string(kind)));
    for (name, nodes) in [("from", selector.from), ("to", selector.to)] {
        if nodes != plan::Target::All {
            json.push(name, target(nodes));
        }
    }
    selector.term.iter().for_each(|term| json.push("term", number(*term)));
    match selector.nth {
        plan::Nth::Every => {}
        plan::Nth::Only(nth) => json.push("nth", number(nth.into())),
        plan::Nth::From(nth) => json.push("from_nth", number(nth.into())),
    }
    json
}
