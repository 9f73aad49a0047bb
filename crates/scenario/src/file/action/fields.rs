//! The fields of acts: from a file to a plan, and back.

use crate::duration::Time;
use crate::file::draw::{Draw, Drawing};
use crate::file::message::{Kind, Timed};
use crate::file::rate::Rate;
use crate::file::target::{Aim, Groups};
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
pub(crate) struct At {
    /// The target nodes.
    pub(crate) node: Aim,
}

/// The arguments of `crash`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
pub(crate) struct Crash {
    /// The target nodes.
    pub(crate) node: Aim,
    /// Crash partway through the next step, after this many effects (such as writes and sends). If omitted,
    /// crash immediately.
    pub(crate) after_effects: Option<Draw<u64>>,
}

/// The arguments of `isolate` and `clog`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
pub(crate) struct Traffic {
    /// The target nodes.
    pub(crate) node: Aim,
    /// Affect only this direction. Default: both.
    pub(crate) one_way: Option<OneWay>,
}

/// The arguments of `flap`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `every`")]
pub(crate) struct Flap {
    /// The target nodes.
    pub(crate) node: Aim,
    /// The length of each isolated period and of each connected period.
    pub(crate) every: Draw<Time>,
}

/// The arguments of `drift`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `rate`")]
pub(crate) struct Drift {
    /// The target nodes.
    pub(crate) node: Aim,
    /// The clock rate relative to virtual time, from 0.1 to 10.
    pub(crate) rate: Draw<Rate>,
}

/// The arguments of `jump`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `by`")]
pub(crate) struct Jump {
    /// The target nodes.
    pub(crate) node: Aim,
    /// How far the clocks jump forward.
    pub(crate) by: Draw<Time>,
}

/// The arguments of `request`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
pub(crate) struct Request {
    /// The nodes that receive the request.
    pub(crate) node: Aim,
    /// The number of writes to send at once. Cannot be combined with `client`. Default: 1.
    pub(crate) count: Option<Draw<u64>>,
    /// The ID of a scripted client, which never retries or follows redirects on its own. Requires `what`.
    /// Requests without an ID share one client.
    pub(crate) client: Option<u64>,
    /// The operation to send. Requires `client`.
    pub(crate) what: Option<Wish>,
}

/// A client operation on a key. Keys are numbered from 0.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"again\", or an operation such as {\"put\": 0}")]
pub(crate) enum Wish {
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
pub(crate) struct Transfer {
    /// The node that receives the request. Default: the leader.
    pub(crate) node: Option<Aim>,
    /// The transfer target. If several nodes match, one is chosen at random. Default: a random live follower.
    pub(crate) to: Option<Aim>,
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
pub(crate) struct Partition {
    /// The groups. Unlisted nodes form one additional group.
    pub(crate) groups: Groups,
}

impl Partition {
    pub(crate) fn resolve(&self) -> plan::Act {
        match &self.groups {
            Groups::Halves => plan::Act::Traffic(plan::Traffic::Halve),
            Groups::Named(groups) => plan::Act::Partition(groups.iter().map(|group| group.0).collect()),
        }
    }
}

impl Crash {
    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> plan::Act {
        let Some(effects) = &self.after_effects else {
            return plan::Act::Crash(self.node.0);
        };
        let effects = drawing.value(&path.field("after_effects"), effects);
        plan::Act::CrashAfterEffects(self.node.0, effects as u32)
    }
}

impl Request {
    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> plan::Act {
        if let (Some(client), Some(wish)) = (self.client, self.what) {
            return plan::Act::Ask(self.node.0, client as u32, wish.ask());
        }
        let count = self.count.as_ref().map_or(1, |count| drawing.value(&path.field("count"), count));
        plan::Act::Request(self.node.0, count as u32)
    }
}

impl Transfer {
    /// The node that is asked.
    pub(crate) fn asked(self) -> plan::Target {
        self.node.map_or(plan::Target::Leader, |aim| aim.0)
    }

    /// The node that is to lead.
    pub(crate) fn heir(self) -> plan::Target {
        self.to.map_or(plan::Target::Follower, |aim| aim.0)
    }
}

impl Wish {
    /// The key of the request, if it has one.
    pub(crate) fn key(self) -> Option<u64> {
        match self {
            Self::Get(key) | Self::Put(key) | Self::Append(key) | Self::CompareAndSet(key) => Some(key),
            Self::Again => None,
        }
    }

    fn ask(self) -> plan::Ask {
        match self {
            Self::Get(key) => plan::Ask::Get(key as u32),
            Self::Put(key) => plan::Ask::Put(key as u32),
            Self::Append(key) => plan::Ask::Append(key as u32),
            Self::CompareAndSet(key) => plan::Ask::CompareAndSet(key as u32),
            Self::Again => plan::Ask::Again,
        }
    }
}

impl Timed {
    pub(crate) fn resolve(
        &self,
        drawing: &mut Drawing,
        path: &Path<'_>,
        how: fn(Nanos) -> plan::Interference,
    ) -> plan::Act {
        let takes = drawing.value(&path.field("takes"), &self.takes).0;
        self.pick().act(drawing, path, how(takes))
    }
}

/// The direction for a plan.
pub(crate) fn direction(one_way: Option<OneWay>) -> plan::Direction {
    match one_way {
        None => plan::Direction::Both,
        Some(OneWay::In) => plan::Direction::In,
        Some(OneWay::Out) => plan::Direction::Out,
    }
}

/// The request of a client.
pub(crate) fn wish(ask: plan::Ask) -> Json {
    let (name, key) = match ask {
        plan::Ask::Get(key) => ("get", key),
        plan::Ask::Put(key) => ("put", key),
        plan::Ask::Append(key) => ("append", key),
        plan::Ask::CompareAndSet(key) => ("compare_and_set", key),
        plan::Ask::Again => return Json::text("again"),
    };
    object([(name, number(u64::from(key)))])
}

/// An act that does something to messages.
pub(crate) fn interference(picked: plan::Messages, how: plan::Interference) -> Json {
    let (name, takes) = match how {
        plan::Interference::Drop => ("drop", None),
        plan::Interference::Hold => ("hold", None),
        plan::Interference::Delay(takes) => ("delay", Some(takes)),
        plan::Interference::Duplicate(takes) => ("duplicate", Some(takes)),
    };
    let mut inner = messages(picked);
    takes.iter().for_each(|takes| inner.push("takes", time(*takes)));
    object([(name, inner)])
}

/// An act on nodes, with `more` fields.
pub(crate) fn aimed<const N: usize>(name: &str, whom: plan::Target, more: [(&str, Json); N]) -> Json {
    let mut inner = object([("node", target(whom))]);
    more.into_iter().for_each(|(name, value)| inner.push(name, value));
    object([(name, inner)])
}

/// An act on the messages that nodes send and receive.
pub(crate) fn traffic(name: &str, whom: plan::Target, direction: plan::Direction) -> Json {
    match direction {
        plan::Direction::Both => aimed(name, whom, []),
        plan::Direction::In => aimed(name, whom, [("one_way", Json::text("in"))]),
        plan::Direction::Out => aimed(name, whom, [("one_way", Json::text("out"))]),
    }
}

/// Which messages an act picks.
pub(crate) fn messages(picked: plan::Messages) -> Json {
    let mut json = object([]);
    picked.kind.map(Kind::name).iter().for_each(|kind| json.push("kind", Json::text(kind)));
    for (name, whom) in [("from", picked.from), ("to", picked.to)] {
        if whom != plan::Target::All {
            json.push(name, target(whom));
        }
    }
    picked.term.iter().for_each(|term| json.push("term", number(*term)));
    match picked.nth {
        plan::Nth::Every => {}
        plan::Nth::Only(nth) => json.push("nth", number(nth.into())),
        plan::Nth::From(nth) => json.push("from_nth", number(nth.into())),
    }
    json
}
