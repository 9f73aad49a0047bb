//! The arguments of `throttle`, and their conversion to and from a plan.

use crate::bytes::ByteRate;
use crate::file::action::args::{TrafficDirection, resolve_direction};
use crate::file::capacity::{object_of_present_fields, rate_to_json};
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::file::to_json::{json_object, number_to_json, target_to_json};
use crate::model::plan::{Action, Direction, Target, Throttle};
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `throttle`. Where limits overlap, the lowest applies.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`, and `link_rate`, `disk_rate` or `slowdown`")]
#[schemars(rename = "Throttle")]
pub(crate) struct ThrottleArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// The max rate of each of their links.
    pub(crate) link_rate: Option<MaybeRandom<ByteRate>>,
    /// Apply `link_rate` only to the links with these nodes. Default: all nodes.
    pub(crate) peer: Option<TargetSpec>,
    /// Apply `link_rate` only to this direction. Default: both.
    pub(crate) one_way: Option<TrafficDirection>,
    /// The max rate of their disks.
    pub(crate) disk_rate: Option<MaybeRandom<ByteRate>>,
    /// The factor, from 1 to 1,000,000, for their `apply_time`, `snapshot_time` and `restore_time`.
    pub(crate) slowdown: Option<MaybeRandom<u64>>,
}

impl ThrottleArgs {
    pub(super) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Action {
        Action::Throttle(Throttle {
            node: self.node.0,
            peer: self.peer.map_or(Target::All, |peer| peer.0),
            direction: resolve_direction(self.one_way),
            link_rate: sampler.sample_field(path, "link_rate", &self.link_rate),
            disk_rate: sampler.sample_field(path, "disk_rate", &self.disk_rate),
            slowdown: sampler.sample_field(path, "slowdown", &self.slowdown),
        })
    }
}

pub(super) fn throttle_to_json(throttle: &Throttle) -> Json {
    let one_way = match throttle.direction {
        Direction::Both => None,
        Direction::In => Some("in"),
        Direction::Out => Some("out"),
    };
    let args = object_of_present_fields([
        ("node", Some(target_to_json(throttle.node))),
        ("link_rate", throttle.link_rate.map(rate_to_json)),
        ("peer", (throttle.peer != Target::All).then(|| target_to_json(throttle.peer))),
        ("one_way", one_way.map(Json::string)),
        ("disk_rate", throttle.disk_rate.map(rate_to_json)),
        ("slowdown", throttle.slowdown.map(number_to_json)),
    ]);
    json_object([("throttle", args)])
}
