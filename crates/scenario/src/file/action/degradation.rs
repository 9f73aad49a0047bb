//! The arguments of `isolate`, `flap`, `slow_link` and `slow_disk`, and their conversion to and from a plan.

use crate::duration::DurationSpec;
use crate::file::action::args::{TrafficDirection, resolve_direction};
use crate::file::capacity::object_of_present_fields;
use crate::file::distribution::DistributionSpec;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::TargetSpec;
use crate::file::to_json::{
    chance_to_json, distribution_to_json, duration_to_json, json_object, target_to_json,
};
use crate::model::action::degradation::{LinkEffect, LinkFault, Slowdown};
use crate::model::plan::{Action, Direction, Target};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `isolate`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Isolate")]
pub(crate) struct IsolateArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Affect only this direction. Default: both.
    pub(crate) one_way: Option<TrafficDirection>,
    /// Cut only the links with these nodes. Default: all nodes, or for a region, all nodes outside it.
    #[serde(default)]
    pub(crate) peer: Option<TargetSpec>,
}

/// The arguments of `flap`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `every`")]
#[schemars(rename = "Flap")]
pub(crate) struct FlapLinksArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Cut only the links with these nodes. Default: all nodes, or for a region, all nodes outside it.
    pub(crate) peer: Option<TargetSpec>,
    /// The length of each isolated period and of each connected period.
    pub(crate) every: MaybeRandom<DurationSpec>,
}

/// The arguments of `slow_link`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`, and `latency`, `jitter` or `loss`")]
#[schemars(rename = "SlowLink")]
pub(crate) struct SlowLinkArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Affect only the links with these nodes. Default: all nodes, or for a region, all nodes outside it.
    pub(crate) peer: Option<TargetSpec>,
    /// Affect only this direction. Default: both.
    pub(crate) one_way: Option<TrafficDirection>,
    /// What is added to the one-way latency.
    pub(crate) latency: Option<DistributionSpec>,
    /// The most that is added on top of that, at random.
    pub(crate) jitter: Option<MaybeRandom<DurationSpec>>,
    /// The probability that a message is lost. With `in_order`, it is sent again after TCP's retransmission timeout.
    pub(crate) loss: Option<MaybeRandom<Probability>>,
}

/// The arguments of `slow_disk`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `sync`")]
#[schemars(rename = "SlowDisk")]
pub(crate) struct SlowDiskArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// The fsync latency, in place of `disk.sync`.
    pub(crate) sync: DistributionSpec,
}

fn link_action(node: TargetSpec, peer: Target, direction: Direction, effect: LinkEffect) -> Action {
    Action::Links(LinkFault { node: node.0, peer, direction, effect })
}

impl IsolateArgs {
    pub(super) fn resolve(self) -> Action {
        let direction = resolve_direction(self.one_way);
        match self.peer {
            None => Action::Isolate(self.node.0, direction),
            Some(peer) => link_action(self.node, peer.0, direction, LinkEffect::Cut),
        }
    }
}

impl FlapLinksArgs {
    pub(super) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Action {
        let period = sampler.sample(&path.field("every"), &self.every).0;
        match self.peer {
            None => Action::Flap(self.node.0, period),
            Some(peer) => link_action(self.node, peer.0, Direction::Both, LinkEffect::Flap(period)),
        }
    }
}

impl SlowLinkArgs {
    pub(super) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Action {
        let latency = self.latency.as_ref().map(|latency| latency.resolve(sampler, &path.field("latency")));
        let loss = self.loss.as_ref().map(|loss| sampler.sample(&path.field("loss"), loss).to_chance());
        let slowdown = Slowdown {
            latency: latency.unwrap_or(Distribution::constant(0)),
            jitter: sampler.sample_field(path, "jitter", &self.jitter).unwrap_or(0),
            loss: loss.unwrap_or(Chance::NEVER),
        };
        let peer = self.peer.map_or(Target::All, |peer| peer.0);
        link_action(self.node, peer, resolve_direction(self.one_way), LinkEffect::Slow(slowdown))
    }
}

pub(super) fn links_to_json(fault: &LinkFault) -> Json {
    let one_way = match fault.direction {
        Direction::Both => None,
        Direction::In => Some("in"),
        Direction::Out => Some("out"),
    };
    let mut args = object_of_present_fields([
        ("node", Some(target_to_json(fault.node))),
        ("peer", Some(target_to_json(fault.peer))),
        ("one_way", one_way.map(Json::string)),
    ]);
    let name = match &fault.effect {
        LinkEffect::Cut => "isolate",
        LinkEffect::Flap(period) => {
            args.push_field("every", duration_to_json(*period));
            "flap"
        }
        LinkEffect::Slow(Slowdown { latency, jitter, loss }) => {
            args.push_field("latency", distribution_to_json(latency));
            if *jitter > 0 {
                args.push_field("jitter", duration_to_json(*jitter));
            }
            if *loss != Chance::NEVER {
                args.push_field("loss", chance_to_json(*loss));
            }
            "slow_link"
        }
    };
    json_object([(name, args)])
}
