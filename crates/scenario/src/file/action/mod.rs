//! Acts in a scenario file: `"heal"`, `{"crash": {"node": "leader"}}`, `{"partition": {"groups": [...]}}`.
//!
//! The table below has a row for every act. Then come what an act must satisfy, and the ways from a file to a plan and
//! back.

mod fields;
mod members;
mod straggle;

pub(crate) use fields::{At, Crash, Request, Transfer, Wish};
pub(crate) use members::Wanted;

use crate::file::action::fields::{Drift, Flap, Jump, Partition, Traffic};
use crate::file::action::fields::{aimed, direction, interference, messages, traffic, wish};
use crate::file::action::members::{Add, Members, Remove, Replace};
use crate::file::action::straggle::Straggle;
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
        /// A fault, a repair, a client request or an admin request.
        #[derive(Clone, Debug, Deserialize, JsonSchema)]
        #[serde(expecting = "an action such as \"heal\" or {\"crash\": {\"node\": \"leader\"}}")]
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

        /// The name of every action, with an example timeline entry.
        pub const EXAMPLES: &[(&str, &str)] = &[$(($name, $example),)*];
    };
}

acts! {
    /// Crash nodes. Volatile state is lost, and unsynced writes may be. With `after_effects`, the crash
    /// happens partway through a step. With `for`, the nodes restart after that duration.
    "crash" => Crash(Crash),
        r#"{ "at": "1s", "do": { "crash": { "node": "leader" } }, "for": "2s" }"#;
    /// Restart crashed nodes from their persisted state.
    "restart" => Restart(At),
        r#"{ "at": "3s", "do": { "restart": { "node": "crashed" } } }"#;
    /// Pause processes. Incoming messages queue until they resume.
    "pause" => Pause(At),
        r#"{ "at": "1s", "do": { "pause": { "node": "follower" } }, "for": "500ms" }"#;
    /// Resume paused processes.
    "resume" => Resume(At),
        r#"{ "at": "2s", "do": { "resume": { "node": "all" } } }"#;
    /// Disconnect each target from all other nodes. With `one_way`, block only one direction.
    "isolate" => Isolate(Traffic),
        r#"{ "when": "leader elected", "do": { "isolate": { "node": "leader", "one_way": "in" } } }"#;
    /// Partition the network into groups that cannot reach each other.
    "partition" => Partition(Partition),
        r#"{ "at": "1s", "do": { "partition": { "groups": [["n1", "n2"], ["n3"]] } } }"#;
    /// Split the cluster into two halves that can both reach this node, but not each other.
    "bridge" => Bridge(At),
        r#"{ "at": "1s", "do": { "bridge": { "node": "n3" } } }"#;
    /// Partition the network so that every node reaches a different majority.
    "ring" => Ring,
        r#"{ "at": "1s", "do": "ring", "for": "2s" }"#;
    /// Partition a majority of the voters from this node. It keeps the other voters, the learners and the
    /// non-members. In a joint configuration, it loses a majority of either the old or the new voters.
    "cut_quorum" => CutQuorum(At),
        r#"{ "at": "1s", "do": { "cut_quorum": { "node": "leader" } }, "for": "1s" }"#;
    /// Hold messages to and from these nodes, and deliver them when the action ends.
    "clog" => Clog(Traffic),
        r#"{ "at": "1s", "do": { "clog": { "node": "leader" } }, "for": "500ms" }"#;
    /// Clog random nodes one by one, then unclog them in a different order. Requires `for`.
    "swizzle" => Swizzle(At),
        r#"{ "at": "1s", "do": { "swizzle": { "node": "all" } }, "for": "2s" }"#;
    /// Repeatedly isolate and reconnect nodes. Requires `for`.
    "flap" => Flap(Flap),
        r#"{ "at": "1s", "do": { "flap": { "node": "n3", "every": "100ms" } }, "for": "2s" }"#;
    /// Heal all network partitions.
    "heal" => Heal,
        r#"{ "at": "2s", "do": "heal" }"#;
    /// Suspend the faults of `chaos`. Its client and admin requests continue, and earlier faults end as
    /// scheduled. Requires `for`.
    "quiet" => Quiet,
        r#"{ "at": "2s", "do": "quiet", "for": "3s" }"#;
    /// Stall disks: fsync does not return.
    "stall_disk" => StallDisk(At),
        r#"{ "at": "1s", "do": { "stall_disk": { "node": "leader" } }, "for": "1s" }"#;
    /// Fail disks: writes and fsyncs return errors.
    "fail_disk" => FailDisk(At),
        r#"{ "at": "1s", "do": { "fail_disk": { "node": "follower" } }, "for": "2s" }"#;
    /// Fill disks: new writes fail, but earlier writes can still be synced.
    "fill_disk" => FillDisk(At),
        r#"{ "at": "1s", "do": { "fill_disk": { "node": "n3" } }, "for": "2s" }"#;
    /// Corrupt durable records. The corruption is detected at the next restart, and the node stays down.
    "damage" => Damage(At),
        r#"{ "at": "1s", "do": { "damage": { "node": "n3" } } }"#;
    /// Erase the disks and crash the nodes. This is outside Raft's fault model, so it requires
    /// `"beyond_raft": true`.
    "wipe" => Wipe(At),
        r#"{ "at": "1s", "do": { "wipe": { "node": "n3" } } }"#;
    /// Make clocks run fast or slow.
    "drift" => Drift(Drift),
        r#"{ "at": "1s", "do": { "drift": { "node": "n2", "rate": 1.5 } }, "for": "2s" }"#;
    /// Move clocks forward, as after a suspend. Pending timers are unaffected. Jumps are outside the fault
    /// model of leases: a stale lease read still fails the run, but no node is blamed.
    "jump" => Jump(Jump),
        r#"{ "at": "1s", "do": { "jump": { "node": "n2", "by": "10m" } } }"#;
    /// Trigger an election timeout on these nodes.
    "timeout" => Timeout(At),
        r#"{ "at": "1s", "do": { "timeout": { "node": "n2" } } }"#;
    /// Drop matching messages sent from now on.
    "drop" => Drop(MessagePick),
        r#"{ "at": "1s", "do": { "drop": { "kind": "request_vote", "from": "n2", "nth": 1 } } }"#;
    /// Set the latency of matching messages sent from now on to `takes`.
    "delay" => Delay(Timed),
        r#"{ "at": "0s", "do": { "delay": { "kind": "request_vote", "from": "n2", "nth": 1, "takes": "30ms" } } }"#;
    /// Delay the next message of one type on each link, and drop its retries: all later messages of that type
    /// on the link. By default, the type is drawn from those that the system sends.
    "straggle" => Straggle(Straggle),
        r#"{ "at": "1s", "do": { "straggle": { "isolate": "receiver" } }, "for": "800ms" }"#;
    /// Duplicate matching messages sent from now on. The copy arrives after `takes`.
    "duplicate" => Duplicate(Timed),
        r#"{ "at": "0s", "do": { "duplicate": { "kind": "append_entries", "to": "n3", "nth": 2, "takes": "9ms" } } }"#;
    /// Hold matching messages sent from now on, until the action ends or a `release`.
    "hold" => Hold(MessagePick),
        r#"{ "at": "1s", "do": { "hold": { "kind": "append_entries", "to": ["n2", "n3"] } } }"#;
    /// Release all held messages and end every `hold`.
    "release" => Release,
        r#"{ "at": "2s", "do": "release" }"#;
    /// Immediately deliver matching messages that are held or in flight. Waits until one matches. Messages
    /// cannot cross a partition.
    "deliver" => Deliver(MessagePick),
        r#"{ "at": "2s", "do": { "deliver": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// Immediately deliver copies of matching messages that are held or in flight. The originals are
    /// unaffected. Waits until one matches.
    "deliver_copy" => DeliverCopy(MessagePick),
        r#"{ "at": "2s", "do": { "deliver_copy": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// Fire the interval timer of these nodes, so that a leader sends heartbeats.
    "heartbeat" => Heartbeat(At),
        r#"{ "at": "1s", "do": { "heartbeat": { "node": "leader" } } }"#;
    /// Send client requests to these nodes.
    "request" => Request(Request),
        r#"{ "when": "leader elected", "do": { "request": { "node": "leader", "count": 3 } } }"#;
    /// Request a leadership transfer. Not all systems support this.
    "transfer" => Transfer(Transfer),
        r#"{ "at": "1s", "do": { "transfer": { "to": "n2" } } }"#;
    /// Request a snapshot now, regardless of the snapshot threshold. Not all systems support this.
    "snapshot" => Snapshot(At),
        r#"{ "at": "1s", "do": { "snapshot": { "node": "follower" } } }"#;
    /// Add voters or learners, or promote learners. Requires the system option `members`.
    "add" => Add(Add),
        r#"{ "at": "1s", "do": { "add": { "node": "outsider" } } }"#;
    /// Remove nodes from the configuration. Requires the system option `members`.
    "remove" => Remove(Remove),
        r#"{ "at": "1s", "do": { "remove": { "node": "leader" } } }"#;
    /// Replace nodes in one membership change. Requires the system option `members`.
    "replace" => Replace(Replace),
        r#"{ "at": "1s", "do": { "replace": { "node": "n3", "with": "outsider" } } }"#;
    /// Replace a node's disk as an operator does: remove the node, wipe it once every member has applied
    /// the removal, and add it again. Requires the system option `members`.
    "replace_disk" => ReplaceDisk(At),
        r#"{ "at": "1s", "do": { "replace_disk": { "node": "n3" } } }"#;
    /// The middle step of `replace_disk`, as capsules record it: restart a removed node with a new disk.
    /// Has no effect where `replace_disk` would still wait. Requires the system option `members`.
    "swap_disk" => SwapDisk(At),
        r#"{ "at": "1s", "do": { "swap_disk": { "node": "n3" } } }"#;
    /// Change the configuration to exactly these voters and learners. Requires the system option `members`.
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
        matches!(self, Self::Swizzle(_) | Self::Flap(_) | Self::Quiet)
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
            Self::Straggle(straggle) => straggle.resolve(drawing, &path),
            Self::CutQuorum(at) => plan::Act::Traffic(plan::Traffic::CutQuorum(at.node.0)),
            Self::Quiet => plan::Act::Traffic(plan::Traffic::Quiet),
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
            Self::SwapDisk(at) => plan::Act::Administer(at.node.0, plan::Order::SwapDisk),
            Self::ReplaceDisk(at) => plan::Act::Administer(at.node.0, plan::Order::ReplaceDisk),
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
        plan::Act::Administer(_, plan::Order::Annotated(_)) => written(act.bare()),
        plan::Act::Administer(whom, plan::Order::ReplaceDisk) => aimed("replace_disk", *whom, []),
        plan::Act::Administer(whom, plan::Order::SwapDisk) => aimed("swap_disk", *whom, []),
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
        plan::Act::Traffic(plan::Traffic::Straggle(late)) => straggle::written(late),
        plan::Act::Traffic(plan::Traffic::CutQuorum(whom)) => aimed("cut_quorum", *whom, []),
        plan::Act::Traffic(plan::Traffic::Quiet) => Json::text("quiet"),
    }
}
