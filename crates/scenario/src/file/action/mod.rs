//! Acts in a scenario file: `"heal"`, `{"crash": {"node": "leader"}}`, `{"partition": {"groups": [...]}}`.
//!
//! The table below has a row for every act. Then come what an act must satisfy, and the ways from a file to a plan and
//! back.

mod fields;
mod members;

pub(crate) use fields::{At, Crash, Request, Transfer, Wish};
pub(crate) use members::Wanted;

use crate::file::action::fields::{Drift, Flap, Jump, Partition, Traffic};
use crate::file::action::fields::{aimed, direction, interference, messages, traffic, wish};
use crate::file::action::members::{Add, Members, Remove, Replace};
use crate::file::draw::Drawing;
use crate::file::message::{MessagePick, Timed};
use crate::file::rate::Rate;
use crate::file::target::HALVES;
use crate::file::to_json::{list, nodes, number, object, target, time};
use crate::model::plan;
use crate::syntax::json::Json;
use crate::syntax::path::Path;
use schemars::JsonSchema;
use serde::Deserialize;

/// Declares the acts: for each its description, its name in a file, its fields, and an example of an entry.
macro_rules! acts {
    ($($(#[$about:meta])* $name:literal => $act:ident $(($fields:ty))?, $example:literal;)*) => {
        /// What can be done to the cluster.
        #[derive(Clone, Debug, Deserialize, JsonSchema)]
        #[serde(expecting = "an act such as \"heal\" or {\"crash\": {\"node\": \"leader\"}}")]
        pub(crate) enum Act {
            $($(#[$about])* #[serde(rename = $name)] $act $(($fields))?,)*
        }

        impl Act {
            /// The name of the act in a file.
            pub(crate) fn name(&self) -> &'static str {
                match self {
                    $(Self::$act { .. } => $name,)*
                }
            }
        }

        /// Every act that a timeline can contain: its name, and an example of an entry.
        pub const EXAMPLES: &[(&str, &str)] = &[$(($name, $example),)*];
    };
}

acts! {
    /// Machines lose power: memory and unsynced writes are gone. With `after_effects` the process crashes in the
    /// middle of a step. With `for` the nodes start again after that time.
    "crash" => Crash(Crash),
        r#"{ "at": "1s", "do": { "crash": { "node": "leader" } }, "for": "2s" }"#;
    /// Crashed nodes start again with what their disks hold.
    "restart" => Restart(At),
        r#"{ "at": "3s", "do": { "restart": { "node": "crashed" } } }"#;
    /// Processes stop, and their inboxes fill up.
    "pause" => Pause(At),
        r#"{ "at": "1s", "do": { "pause": { "node": "follower" } }, "for": "500ms" }"#;
    /// Paused processes continue.
    "resume" => Resume(At),
        r#"{ "at": "2s", "do": { "resume": { "node": "all" } } }"#;
    /// Each of these nodes is cut off from all others; with `one_way` only in one direction.
    "isolate" => Isolate(Traffic),
        r#"{ "when": "leader elected", "do": { "isolate": { "node": "leader", "one_way": "in" } } }"#;
    /// Nodes reach only nodes of their own group.
    "partition" => Partition(Partition),
        r#"{ "at": "1s", "do": { "partition": { "groups": [["n1", "n2"], ["n3"]] } } }"#;
    /// Two halves of the cluster are connected only through this node.
    "bridge" => Bridge(At),
        r#"{ "at": "1s", "do": { "bridge": { "node": "n3" } } }"#;
    /// Every node reaches a majority, and no two nodes reach the same one.
    "ring" => Ring,
        r#"{ "at": "1s", "do": "ring", "for": "2s" }"#;
    /// Messages to and from these nodes are held on their way, and arrive when the act ends.
    "clog" => Clog(Traffic),
        r#"{ "at": "1s", "do": { "clog": { "node": "leader" } }, "for": "500ms" }"#;
    /// Random nodes are clogged one after the other and released in another order. This needs `for`.
    "swizzle" => Swizzle(At),
        r#"{ "at": "1s", "do": { "swizzle": { "node": "all" } }, "for": "2s" }"#;
    /// Nodes are cut off and connected again, over and over. This needs `for`.
    "flap" => Flap(Flap),
        r#"{ "at": "1s", "do": { "flap": { "node": "n3", "every": "100ms" } }, "for": "2s" }"#;
    /// All cuts are repaired.
    "heal" => Heal,
        r#"{ "at": "2s", "do": "heal" }"#;
    /// Disks stall: no sync returns.
    "stall_disk" => StallDisk(At),
        r#"{ "at": "1s", "do": { "stall_disk": { "node": "leader" } }, "for": "1s" }"#;
    /// Disks fail: writes and syncs return errors.
    "fail_disk" => FailDisk(At),
        r#"{ "at": "1s", "do": { "fail_disk": { "node": "follower" } }, "for": "2s" }"#;
    /// Disks are full: writes return errors, and earlier writes can still be synced.
    "fill_disk" => FillDisk(At),
        r#"{ "at": "1s", "do": { "fill_disk": { "node": "n3" } }, "for": "2s" }"#;
    /// Synced records on these disks are damaged. The next start detects it, and the node stays down.
    "damage" => Damage(At),
        r#"{ "at": "1s", "do": { "damage": { "node": "n3" } } }"#;
    /// Disks are emptied, and the processes crash. Raft does not promise to survive this, so it needs
    /// `"beyond_raft": true`.
    "wipe" => Wipe(At),
        r#"{ "at": "1s", "do": { "wipe": { "node": "n3" } } }"#;
    /// Clocks run at another rate.
    "drift" => Drift(Drift),
        r#"{ "at": "1s", "do": { "drift": { "node": "n2", "rate": 1.5 } }, "for": "2s" }"#;
    /// Clocks are set ahead, as after a machine was asleep. Timers that are set run on. No lease can survive this, and no node is
    /// accused of it.
    "jump" => Jump(Jump),
        r#"{ "at": "1s", "do": { "jump": { "node": "n2", "by": "10m" } } }"#;
    /// The election timers of these nodes run out now.
    "timeout" => Timeout(At),
        r#"{ "at": "1s", "do": { "timeout": { "node": "n2" } } }"#;
    /// Matching messages that are sent from now on are lost.
    "drop" => Drop(MessagePick),
        r#"{ "at": "1s", "do": { "drop": { "kind": "request_vote", "from": "n2", "nth": 1 } } }"#;
    /// Matching messages that are sent from now on take this long.
    "delay" => Delay(Timed),
        r#"{ "at": "0s", "do": { "delay": { "kind": "request_vote", "from": "n2", "nth": 1, "takes": "30ms" } } }"#;
    /// A second copy of matching messages that are sent from now on arrives after this long.
    "duplicate" => Duplicate(Timed),
        r#"{ "at": "0s", "do": { "duplicate": { "kind": "append_entries", "to": "n3", "nth": 2, "takes": "9ms" } } }"#;
    /// Matching messages that are sent from now on are held back, until the act ends or `release` comes.
    "hold" => Hold(MessagePick),
        r#"{ "at": "1s", "do": { "hold": { "kind": "append_entries", "to": ["n2", "n3"] } } }"#;
    /// All messages that are held back continue, and no act holds back any more.
    "release" => Release,
        r#"{ "at": "2s", "do": "release" }"#;
    /// Matching messages that are held back or on their way arrive now, and the others stay. The act waits until there is
    /// one. A message on a link that is cut cannot arrive.
    "deliver" => Deliver(MessagePick),
        r#"{ "at": "2s", "do": { "deliver": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// Copies of matching messages that are held back or on their way arrive now, and the messages stay. The act waits until
    /// there is one.
    "deliver_copy" => DeliverCopy(MessagePick),
        r#"{ "at": "2s", "do": { "deliver_copy": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// The interval timers of these nodes run out now, so that a leader sends heartbeats.
    "heartbeat" => Heartbeat(At),
        r#"{ "at": "1s", "do": { "heartbeat": { "node": "leader" } } }"#;
    /// A client sends requests to these nodes.
    "request" => Request(Request),
        r#"{ "when": "leader elected", "do": { "request": { "node": "leader", "count": 3 } } }"#;
    /// An administrator asks the leader, or another node, to hand leadership over. Not every system can do this.
    "transfer" => Transfer(Transfer),
        r#"{ "at": "1s", "do": { "transfer": { "to": "n2" } } }"#;
    /// An administrator asks nodes to take a snapshot now, however few entries they have applied since the last one. Not
    /// every system can do this.
    "snapshot" => Snapshot(At),
        r#"{ "at": "1s", "do": { "snapshot": { "node": "follower" } } }"#;
    /// An administrator adds nodes to the cluster, or lets learners vote. This and the three acts below need the option
    /// `members` of the system.
    "add" => Add(Add),
        r#"{ "at": "1s", "do": { "add": { "node": "outsider" } } }"#;
    /// An administrator removes nodes from the cluster.
    "remove" => Remove(Remove),
        r#"{ "at": "1s", "do": { "remove": { "node": "leader" } } }"#;
    /// An administrator replaces nodes by others, in one change.
    "replace" => Replace(Replace),
        r#"{ "at": "1s", "do": { "replace": { "node": "n3", "with": "outsider" } } }"#;
    /// An administrator says who is to belong to the cluster.
    "members" => Members(Members),
        r#"{ "at": "1s", "do": { "members": { "voters": ["n1", "n2"], "learners": "n3" } } }"#;
}

impl Act {
    /// The act with some values in place of the open ones, for questions that do not depend on them.
    fn outline(&self) -> plan::Act {
        self.resolve(&mut Drawing::new(0), &Path::Root)
    }

    /// Returns true if the act lasts for a while, so that it can be undone after a time.
    pub(crate) fn can_end(&self) -> bool {
        self.outline().can_end()
    }

    /// Returns true if the act makes sense only for a limited time, so that it needs `for`.
    pub(crate) fn must_end(&self) -> bool {
        matches!(self, Self::Swizzle(_) | Self::Flap(_))
    }

    /// The target of the act, if it has one.
    pub(crate) fn target(&self) -> Option<plan::Target> {
        self.outline().target()
    }

    /// The field that holds the target.
    pub(crate) fn target_field(&self) -> &'static str {
        let asks = matches!(self, Self::Add(_) | Self::Remove(_) | Self::Replace(_) | Self::Members(_));
        if asks { "ask" } else { "node" }
    }

    /// The act in one run, with its open values drawn.
    pub(crate) fn resolve(&self, drawing: &mut Drawing, path: &Path<'_>) -> plan::Act {
        let path = path.field(self.name());
        match self {
            Self::Crash(crash) => crash.resolve(drawing, &path),
            Self::Restart(at) => plan::Act::Restart(at.node.0),
            Self::Pause(at) => plan::Act::Pause(at.node.0),
            Self::Resume(at) => plan::Act::Resume(at.node.0),
            Self::Isolate(traffic) => plan::Act::Isolate(traffic.node.0, direction(traffic.one_way)),
            Self::Partition(partition) => partition.resolve(),
            Self::Bridge(at) => plan::Act::Bridge(at.node.0),
            Self::Ring => plan::Act::Ring,
            Self::Clog(traffic) => plan::Act::Clog(traffic.node.0, direction(traffic.one_way)),
            Self::Swizzle(at) => plan::Act::Swizzle(at.node.0),
            Self::Flap(flap) => {
                plan::Act::Flap(flap.node.0, drawing.value(&path.field("every"), &flap.every).0)
            }
            Self::Heal => plan::Act::Heal,
            Self::StallDisk(at) => plan::Act::StallDisk(at.node.0),
            Self::FailDisk(at) => plan::Act::FailDisk(at.node.0),
            Self::FillDisk(at) => plan::Act::FillDisk(at.node.0),
            Self::Damage(at) => plan::Act::Damage(at.node.0),
            Self::Wipe(at) => plan::Act::Wipe(at.node.0),
            Self::Drift(drift) => {
                let rate = drawing.value(&path.field("rate"), &drift.rate);
                plan::Act::Drift(drift.node.0, rate.to_ppm() as u32)
            }
            Self::Jump(jump) => plan::Act::Jump(jump.node.0, drawing.value(&path.field("by"), &jump.by).0),
            Self::Timeout(at) => plan::Act::Timeout(at.node.0),
            Self::Drop(pick) => pick.act(drawing, &path, plan::Interference::Drop),
            Self::Hold(pick) => pick.act(drawing, &path, plan::Interference::Hold),
            Self::Delay(timed) => timed.resolve(drawing, &path, plan::Interference::Delay),
            Self::Duplicate(timed) => timed.resolve(drawing, &path, plan::Interference::Duplicate),
            Self::Release => plan::Act::Release,
            Self::Deliver(pick) => plan::Act::Traffic(plan::Traffic::Deliver(pick.resolve(drawing, &path))),
            Self::DeliverCopy(pick) => {
                plan::Act::Traffic(plan::Traffic::DeliverCopy(pick.resolve(drawing, &path)))
            }
            Self::Heartbeat(at) => plan::Act::Traffic(plan::Traffic::Heartbeat(at.node.0)),
            Self::Request(request) => request.resolve(drawing, &path),
            Self::Transfer(transfer) => {
                plan::Act::Administer(transfer.asked(), plan::Order::Transfer(transfer.heir()))
            }
            Self::Snapshot(at) => plan::Act::Administer(at.node.0, plan::Order::Snapshot),
            Self::Add(add) => add.wanted().act(),
            Self::Remove(remove) => remove.wanted().act(),
            Self::Replace(replace) => replace.wanted().act(),
            Self::Members(members) => members.wanted().act(),
        }
    }
}

/// The act of a plan, as a file spells it.
pub(crate) fn written(act: &plan::Act) -> Json {
    match act {
        plan::Act::Crash(whom) => aimed("crash", *whom, []),
        plan::Act::CrashAfterEffects(whom, effects) => {
            aimed("crash", *whom, [("after_effects", number(u64::from(*effects)))])
        }
        plan::Act::Restart(whom) => aimed("restart", *whom, []),
        plan::Act::Pause(whom) => aimed("pause", *whom, []),
        plan::Act::Resume(whom) => aimed("resume", *whom, []),
        plan::Act::Isolate(whom, direction) => traffic("isolate", *whom, *direction),
        plan::Act::Partition(groups) => {
            let groups = list(groups.iter().copied().map(nodes));
            object([("partition", object([("groups", groups)]))])
        }
        plan::Act::Bridge(whom) => aimed("bridge", *whom, []),
        plan::Act::Ring => Json::text("ring"),
        plan::Act::Heal => Json::text("heal"),
        plan::Act::Clog(whom, direction) => traffic("clog", *whom, *direction),
        plan::Act::Swizzle(whom) => aimed("swizzle", *whom, []),
        plan::Act::Flap(whom, every) => aimed("flap", *whom, [("every", time(*every))]),
        plan::Act::StallDisk(whom) => aimed("stall_disk", *whom, []),
        plan::Act::FailDisk(whom) => aimed("fail_disk", *whom, []),
        plan::Act::FillDisk(whom) => aimed("fill_disk", *whom, []),
        plan::Act::Damage(whom) => aimed("damage", *whom, []),
        plan::Act::Wipe(whom) => aimed("wipe", *whom, []),
        plan::Act::Drift(whom, rate) => {
            aimed("drift", *whom, [("rate", Json::Leaf(Rate::ppm(u64::from(*rate)).to_string()))])
        }
        plan::Act::Jump(whom, by) => aimed("jump", *whom, [("by", time(*by))]),
        plan::Act::Timeout(whom) => aimed("timeout", *whom, []),
        plan::Act::Intercept(pick, how) => interference(plan::Messages::from(*pick), *how),
        plan::Act::Release => Json::text("release"),
        plan::Act::Request(whom, 1) => aimed("request", *whom, []),
        plan::Act::Request(whom, count) => aimed("request", *whom, [("count", number(u64::from(*count)))]),
        plan::Act::Ask(whom, client, ask) => {
            aimed("request", *whom, [("client", number(u64::from(*client))), ("what", wish(*ask))])
        }
        plan::Act::Nothing => Json::text("nothing"),
        plan::Act::Administer(whom, plan::Order::Transfer(to)) => {
            aimed("transfer", *whom, [("to", target(*to))])
        }
        plan::Act::Administer(whom, plan::Order::Snapshot) => aimed("snapshot", *whom, []),
        plan::Act::Administer(whom, plan::Order::Members(change)) => members::written(*whom, change),
        plan::Act::Traffic(plan::Traffic::Halve) => {
            object([("partition", object([("groups", Json::text(HALVES))]))])
        }
        plan::Act::Traffic(plan::Traffic::Intercept(messages, how)) => interference(*messages, *how),
        plan::Act::Traffic(plan::Traffic::Deliver(picked)) => object([("deliver", messages(*picked))]),
        plan::Act::Traffic(plan::Traffic::DeliverCopy(picked)) => {
            object([("deliver_copy", messages(*picked))])
        }
        plan::Act::Traffic(plan::Traffic::Heartbeat(whom)) => aimed("heartbeat", *whom, []),
    }
}
