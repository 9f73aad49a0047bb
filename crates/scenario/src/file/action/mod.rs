//! Actions in a scenario file, such as `"heal"`, `{"crash": {"node": "leader"}}` or
//! `{"partition": {"groups": [...]}}`.
//!
//! One macro invocation declares every action. The rest of the module has the queries that
//! validation uses, and the conversions between these actions and the actions of a run's plan.

mod args;
mod degradation;
mod late_message;
mod members;
mod operator;
mod throttle;

pub(crate) use args::selector_to_json;
pub(crate) use args::{ClientOperation, ClientRequestArgs, CrashArgs, LeaderTransferArgs, NodeArgs};
pub(crate) use degradation::SlowLinkArgs;
pub(crate) use members::MembershipRequest;
pub(crate) use operator::{RestartArgs, allow_undetected_loss};
pub(crate) use throttle::ThrottleArgs;

use crate::family::Family;
use crate::file::action::args::{ClockDriftArgs, ClockJumpArgs, LinkFaultArgs, PartitionArgs};
use crate::file::action::args::{
    link_fault_to_json, message_fault_to_json, node_action_to_json, request_to_json, resolve_direction,
};
use crate::file::action::degradation::{FlapLinksArgs, IsolateArgs, SlowDiskArgs, links_to_json};
use crate::file::action::late_message::LateMessageArgs;
use crate::file::action::members::{AddNodesArgs, RemoveNodesArgs, ReplaceNodesArgs, SetMembersArgs};
use crate::file::action::operator::{
    StateLossArgs, UpgradeArgs, restart_to_json, state_loss_to_json, upgrade_to_json,
};
use crate::file::message::{FilterWithLatency, MessageFilter};
use crate::file::random_value::Sampler;
use crate::file::rate::ClockRate;
use crate::file::target::HALVES_KEYWORD;
use crate::file::to_json::{
    distribution_to_json, duration_to_json, json_list, json_object, nodes_to_json, number_to_json,
    target_to_json,
};
use crate::model::plan;
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// Declares the action enum. Each row gives an action's description, its name in scenario files,
/// its argument type and an example timeline entry.
macro_rules! declare_actions {
    ($($(#[$doc:meta])* $name:literal => $variant:ident $(($fields:ty))?, $example:literal;)*) => {
        /// A fault, a repair, a client request or an admin request.
        #[derive(Clone, Debug, Deserialize, JsonSchema)]
        #[serde(expecting = "an action such as \"heal\" or {\"crash\": {\"node\": \"leader\"}}")]
        #[schemars(rename = "Act")]
        pub(crate) enum Action {
            $($(#[$doc])* #[serde(rename = $name)] $variant $(($fields))?,)*
        }

        impl Action {
            /// The action's name in scenario files, such as `"crash"`.
            pub(crate) fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)*
                }
            }
        }

        /// The name of every action, with an example timeline entry.
        pub const EXAMPLES: &[(&str, &str)] = &[$(($name, $example),)*];
    };
}

declare_actions! {
    /// Crash nodes. Volatile state is lost, and unsynced writes may be. With `after_effects`, the crash
    /// happens partway through a step. With `for`, the nodes restart after that duration.
    "crash" => Crash(CrashArgs),
        r#"{ "at": "1s", "do": { "crash": { "node": "leader" } }, "for": "2s" }"#;
    /// Restart crashed nodes from their persisted state.
    "restart" => Restart(RestartArgs),
        r#"{ "at": "3s", "do": { "restart": { "node": "crashed" } } }"#;
    /// Restart nodes on the new release, from what the old one has persisted. Running nodes crash first. It selects only
    /// among the nodes that run the other release. Requires `old_program`.
    "upgrade" => Upgrade(UpgradeArgs),
        r#"{ "at": "1s", "do": { "upgrade": { "node": "follower" } } }"#;
    /// Kill processes, as `kill -9` does. Unlike after a `crash`, no write is lost, and clients are refused at once.
    "kill" => Kill(NodeArgs),
        r#"{ "at": "1s", "do": { "kill": { "node": "leader" } }, "for": "2s" }"#;
    /// Stop processes gracefully. They refuse clients at once, and a leader transfers leadership first if it can.
    "stop" => Stop(NodeArgs),
        r#"{ "at": "1s", "do": { "stop": { "node": "leader" } }, "for": "2s" }"#;
    /// Pause processes. Incoming messages queue until they resume.
    "pause" => Pause(NodeArgs),
        r#"{ "at": "1s", "do": { "pause": { "node": "follower" } }, "for": "500ms" }"#;
    /// Resume paused processes.
    "resume" => Resume(NodeArgs),
        r#"{ "at": "2s", "do": { "resume": { "node": "all" } } }"#;
    /// Disconnect each target from all other nodes, or only from `peer`. With `one_way`, block only one direction.
    "isolate" => Isolate(IsolateArgs),
        r#"{ "when": "leader elected", "do": { "isolate": { "node": "leader", "one_way": "in" } } }"#;
    /// Partition the network into groups that cannot reach each other.
    "partition" => Partition(PartitionArgs),
        r#"{ "at": "1s", "do": { "partition": { "groups": [["n1", "n2"], ["n3"]] } } }"#;
    /// Split the cluster into two halves that can both reach this node, but not each other.
    "bridge" => Bridge(NodeArgs),
        r#"{ "at": "1s", "do": { "bridge": { "node": "n3" } } }"#;
    /// Partition the network so that every node reaches a different majority.
    "ring" => Ring,
        r#"{ "at": "1s", "do": "ring", "for": "2s" }"#;
    /// Partition a majority of the voters from this node. It keeps the other voters, the learners and the
    /// non-members. In a joint configuration, it loses a majority of either the old or the new voters.
    "cut_quorum" => CutQuorum(NodeArgs),
        r#"{ "at": "1s", "do": { "cut_quorum": { "node": "leader" } }, "for": "1s" }"#;
    /// Hold messages to and from these nodes, and deliver them when the action ends.
    "clog" => Clog(LinkFaultArgs),
        r#"{ "at": "1s", "do": { "clog": { "node": "leader" } }, "for": "500ms" }"#;
    /// Clog random nodes one by one, then unclog them in a different order. Requires `for`.
    "swizzle" => Swizzle(NodeArgs),
        r#"{ "at": "1s", "do": { "swizzle": { "node": "all" } }, "for": "2s" }"#;
    /// Repeatedly isolate and reconnect nodes, or only their links with `peer`. Requires `for`.
    "flap" => Flap(FlapLinksArgs),
        r#"{ "at": "1s", "do": { "flap": { "node": "n3", "every": "100ms" } }, "for": "2s" }"#;
    /// Add latency, jitter or loss to the links of nodes, or only to those with `peer`.
    "slow_link" => SlowLink(SlowLinkArgs),
        r#"{ "at": "1s", "do": { "slow_link": { "node": "leader", "latency": "80ms", "loss": 0.05 } }, "for": "2s" }"#;
    /// Slow down the links, disks or state machines of nodes. Requires `capacity`. Without `for`, it lasts until the
    /// end of the capacity check.
    "throttle" => Throttle(ThrottleArgs),
        r#"{ "at": "1s", "do": { "throttle": { "node": "n3", "link_rate": "1MiB/s" } }, "for": "2s" }"#;
    /// Heal all network partitions.
    "heal" => Heal,
        r#"{ "at": "2s", "do": "heal" }"#;
    /// Suspend the faults of `chaos`. Its client and admin requests continue, and earlier faults end as
    /// scheduled. Requires `for`.
    "quiet" => Quiet,
        r#"{ "at": "2s", "do": "quiet", "for": "3s" }"#;
    /// Slow down disks: each fsync takes `sync`, but ends with the fault at the latest.
    "slow_disk" => SlowDisk(SlowDiskArgs),
        r#"{ "at": "1s", "do": { "slow_disk": { "node": "leader", "sync": "400ms" } }, "for": "2s" }"#;
    /// Stall disks: fsync does not return.
    "stall_disk" => StallDisk(NodeArgs),
        r#"{ "at": "1s", "do": { "stall_disk": { "node": "leader" } }, "for": "1s" }"#;
    /// Fail disks: writes and fsyncs return errors.
    "fail_disk" => FailDisk(NodeArgs),
        r#"{ "at": "1s", "do": { "fail_disk": { "node": "follower" } }, "for": "2s" }"#;
    /// Fill disks: new writes fail, but earlier writes can still be synced.
    "fill_disk" => FillDisk(NodeArgs),
        r#"{ "at": "1s", "do": { "fill_disk": { "node": "n3" } }, "for": "2s" }"#;
    /// Corrupt durable records. The corruption is detected at the next restart, and the node stays down.
    "damage" => Damage(NodeArgs),
        r#"{ "at": "1s", "do": { "damage": { "node": "n3" } } }"#;
    /// Like `crash`, and erase the disks. Requires `beyond_raft`, or a system that detects this.
    "wipe" => Wipe(StateLossArgs),
        r#"{ "at": "1s", "do": { "wipe": { "node": "n3" } } }"#;
    /// Copy the durable disk contents.
    "backup" => Backup(NodeArgs),
        r#"{ "at": "1s", "do": { "backup": { "node": "n3" } } }"#;
    /// Like `wipe`, but put the latest backups in place.
    "restore" => Restore(StateLossArgs),
        r#"{ "at": "2s", "do": { "restore": { "node": "n3" } }, "for": "100ms" }"#;
    /// Make clocks run fast or slow.
    "drift" => Drift(ClockDriftArgs),
        r#"{ "at": "1s", "do": { "drift": { "node": "n2", "rate": 1.5 } }, "for": "2s" }"#;
    /// Move clocks forward, as after a suspend. Pending timers are unaffected. Jumps are outside the fault
    /// model of leases: a stale lease read still fails the run, but no node is blamed.
    "jump" => Jump(ClockJumpArgs),
        r#"{ "at": "1s", "do": { "jump": { "node": "n2", "by": "10m" } } }"#;
    /// Trigger an election timeout on these nodes.
    "timeout" => Timeout(NodeArgs),
        r#"{ "at": "1s", "do": { "timeout": { "node": "n2" } } }"#;
    /// Try to make a voter the next leader that has had `configuration_truncated`, `install_inside_log` or
    /// `crash_inside_step`, and has caught up since. The leader transfers leadership to it, or is crashed for two
    /// election timeouts, in which the other nodes' vote requests are dropped. Waits until there is such a voter.
    "elect_after_rare_event" => ElectAfterRareEvent,
        r#"{ "at": "1s", "do": "elect_after_rare_event" }"#;
    /// Drop matching messages sent from now on.
    "drop" => Drop(MessageFilter),
        r#"{ "at": "1s", "do": { "drop": { "kind": "request_vote", "from": "n2", "nth": 1 } } }"#;
    /// Set the latency of matching messages sent from now on to `takes`.
    "delay" => Delay(FilterWithLatency),
        r#"{ "at": "0s", "do": { "delay": { "kind": "request_vote", "from": "n2", "nth": 1, "takes": "30ms" } } }"#;
    /// Delay the next message of one type on each link, and drop its retries: all later messages of that type
    /// on the link. By default, the type is drawn from those that the system sends.
    "straggle" => Straggle(LateMessageArgs),
        r#"{ "at": "1s", "do": { "straggle": { "isolate": "receiver" } }, "for": "800ms" }"#;
    /// Duplicate matching messages sent from now on. The copy arrives after `takes`.
    "duplicate" => Duplicate(FilterWithLatency),
        r#"{ "at": "0s", "do": { "duplicate": { "kind": "append_entries", "to": "n3", "nth": 2, "takes": "9ms" } } }"#;
    /// Hold matching messages sent from now on, until the action ends or a `release`.
    "hold" => Hold(MessageFilter),
        r#"{ "at": "1s", "do": { "hold": { "kind": "append_entries", "to": ["n2", "n3"] } } }"#;
    /// Release all held messages and end every `hold`.
    "release" => Release,
        r#"{ "at": "2s", "do": "release" }"#;
    /// Immediately deliver matching messages that are held or in flight. Waits until one matches. Messages
    /// cannot cross a partition, or overtake on an ordered link. `nth` counts those that match at the same time.
    "deliver" => Deliver(MessageFilter),
        r#"{ "at": "2s", "do": { "deliver": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// Immediately deliver copies of matching messages that are held or in flight. The originals are
    /// unaffected. Waits until one matches.
    "deliver_copy" => DeliverCopy(MessageFilter),
        r#"{ "at": "2s", "do": { "deliver_copy": { "kind": "append_entries", "to": "n3", "nth": 1 } } }"#;
    /// Fire the interval timer of these nodes, so that a leader sends heartbeats.
    "heartbeat" => Heartbeat(NodeArgs),
        r#"{ "at": "1s", "do": { "heartbeat": { "node": "leader" } } }"#;
    /// Send client requests to these nodes.
    "request" => Request(ClientRequestArgs),
        r#"{ "when": "leader elected", "do": { "request": { "node": "leader", "count": 3 } } }"#;
    /// Request a leadership transfer. Not all systems support this.
    "transfer" => Transfer(LeaderTransferArgs),
        r#"{ "at": "1s", "do": { "transfer": { "to": "n2" } } }"#;
    /// Request a snapshot now, regardless of the snapshot threshold. Not all systems support this.
    "snapshot" => Snapshot(NodeArgs),
        r#"{ "at": "1s", "do": { "snapshot": { "node": "follower" } } }"#;
    /// Add voters or learners, or promote learners. Requires the system option `members`.
    "add" => Add(AddNodesArgs),
        r#"{ "at": "1s", "do": { "add": { "node": "outsider" } } }"#;
    /// Remove nodes from the configuration. Requires the system option `members`.
    "remove" => Remove(RemoveNodesArgs),
        r#"{ "at": "1s", "do": { "remove": { "node": "leader" } } }"#;
    /// Replace nodes in one membership change. Requires the system option `members`.
    "replace" => Replace(ReplaceNodesArgs),
        r#"{ "at": "1s", "do": { "replace": { "node": "n3", "with": "outsider" } } }"#;
    /// Remove a node, wipe it as soon as that is safe for the system, and add it again.
    /// Requires the system option `members`.
    "replace_disk" => ReplaceDisk(NodeArgs),
        r#"{ "at": "1s", "do": { "replace_disk": { "node": "n3" } } }"#;
    /// The middle step of `replace_disk`, as capsules record it: restart a removed node with a new disk.
    /// Has no effect where `replace_disk` would still wait. Requires the system option `members`.
    "swap_disk" => SwapDisk(NodeArgs),
        r#"{ "at": "1s", "do": { "swap_disk": { "node": "n3" } } }"#;
    /// Change the configuration to exactly these voters and learners. Requires the system option `members`.
    "members" => Members(SetMembersArgs),
        r#"{ "at": "1s", "do": { "members": { "voters": ["n1", "n2"], "learners": "n3" } } }"#;
}

impl Action {
    /// Converts to the action that the simulator runs, sampling random arguments with seed 0. Use it
    /// only to inspect what no sampled value affects, such as whether the action can be undone.
    fn resolve_with_seed_zero(&self) -> plan::Action {
        self.resolve(&mut Sampler::new(0), &JsonPath::Root)
    }

    /// Returns true if the action has a lasting effect, which the `for` field can undo after a delay.
    pub(crate) fn can_be_undone(&self) -> bool {
        self.resolve_with_seed_zero().can_end()
    }

    pub(crate) fn fault_kind(&self) -> Option<Family> {
        self.resolve_with_seed_zero().fault_kind()
    }

    /// Returns true if the action is a request whose completion `completed(ID)` can test.
    pub(crate) fn is_request(&self) -> bool {
        matches!(
            self,
            Self::Request(_)
                | Self::Transfer(_)
                | Self::ReplaceDisk(_)
                | Self::Add(_)
                | Self::Remove(_)
                | Self::Replace(_)
                | Self::Members(_)
        )
    }

    /// Returns true if the action only makes sense for a limited time, so that the scenario file must
    /// give a duration in the `for` field.
    pub(crate) fn requires_duration(&self) -> bool {
        matches!(self, Self::Swizzle(_) | Self::Flap(_) | Self::Quiet)
    }

    /// The nodes that the action applies to. Returns `None` if the action takes no target nodes.
    pub(crate) fn target(&self) -> Option<plan::Target> {
        self.resolve_with_seed_zero().target()
    }

    /// The name of the JSON field that holds the action's target nodes.
    pub(crate) fn target_field_name(&self) -> &'static str {
        let is_membership_change =
            matches!(self, Self::Add(_) | Self::Remove(_) | Self::Replace(_) | Self::Members(_));
        if is_membership_change { "ask" } else { "node" }
    }

    /// Converts the action to its form in one run's plan, sampling any random arguments.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> plan::Action {
        let path = path.field(self.name());
        match self {
            Self::Crash(crash_args) => crash_args.resolve(sampler, &path),
            Self::Restart(args) => args.resolve(sampler, &path),
            Self::Upgrade(args) => args.resolve(),
            Self::Pause(args) => plan::Action::Pause(args.node.0),
            Self::Resume(args) => plan::Action::Resume(args.node.0),
            Self::Isolate(args) => args.resolve(),
            Self::Kill(args) => plan::Action::Kill(args.node.0),
            Self::Stop(args) => plan::Action::Stop(args.node.0),
            Self::SlowLink(args) => args.resolve(sampler, &path),
            Self::SlowDisk(args) => {
                let latency = args.sync.resolve(sampler, &path.field("sync"));
                plan::Action::SlowDisk(args.node.0, latency)
            }
            Self::Partition(partition) => partition.groups.to_action(),
            Self::Bridge(args) => plan::Action::Bridge(args.node.0),
            Self::Ring => plan::Action::Ring,
            Self::Clog(args) => plan::Action::Clog(args.node.0, resolve_direction(args.one_way)),
            Self::Swizzle(args) => plan::Action::Swizzle(args.node.0),
            Self::Flap(args) => args.resolve(sampler, &path),
            Self::Throttle(args) => args.resolve(sampler, &path),
            Self::Heal => plan::Action::Heal,
            Self::StallDisk(args) => plan::Action::StallDisk(args.node.0),
            Self::FailDisk(args) => plan::Action::FailDisk(args.node.0),
            Self::FillDisk(args) => plan::Action::FillDisk(args.node.0),
            Self::Damage(args) => plan::Action::Damage(args.node.0),
            Self::Wipe(args) => args.resolve(plan::Action::Wipe),
            Self::Backup(args) => plan::Action::Backup(args.node.0),
            Self::Restore(args) => args.resolve(plan::Action::Restore),
            Self::Drift(drift_args) => {
                let rate = sampler.sample(&path.field("rate"), &drift_args.rate);
                plan::Action::Drift(drift_args.node.0, rate.to_ppm() as u32)
            }
            Self::Jump(jump_args) => {
                plan::Action::Jump(jump_args.node.0, sampler.sample(&path.field("by"), &jump_args.by).0)
            }
            Self::Timeout(args) => plan::Action::Timeout(args.node.0),
            Self::Drop(filter) => filter.to_intercept_action(sampler, &path, plan::Interference::Drop),
            Self::Hold(filter) => filter.to_intercept_action(sampler, &path, plan::Interference::Hold),
            Self::Delay(filter) => filter.resolve(sampler, &path, plan::Interference::Delay),
            Self::Duplicate(filter) => filter.resolve(sampler, &path, plan::Interference::Duplicate),
            Self::Straggle(late_message_args) => late_message_args.resolve(sampler, &path),
            Self::CutQuorum(args) => plan::Action::CutQuorum(args.node.0),
            Self::ElectAfterRareEvent => plan::Action::ElectAfterRareEvent,
            Self::Quiet => plan::Action::Quiet,
            Self::Release => plan::Action::Release,
            Self::Deliver(filter) => plan::Action::Deliver(filter.resolve(sampler, &path)),
            Self::DeliverCopy(filter) => plan::Action::DeliverCopy(filter.resolve(sampler, &path)),
            Self::Heartbeat(args) => plan::Action::Heartbeat(args.node.0),
            Self::Request(request) => request.resolve(sampler, &path),
            Self::Transfer(transfer) => plan::Action::Administer(
                transfer.recipient(),
                plan::AdminRequest::Transfer(transfer.transfer_target()),
            ),
            Self::Snapshot(args) => plan::Action::Administer(args.node.0, plan::AdminRequest::Snapshot),
            Self::SwapDisk(args) => plan::Action::Administer(args.node.0, plan::AdminRequest::SwapDisk),
            Self::ReplaceDisk(args) => plan::Action::Administer(args.node.0, plan::AdminRequest::ReplaceDisk),
            Self::Add(add_args) => add_args.membership_request().into_action(),
            Self::Remove(remove_args) => remove_args.membership_request().into_action(),
            Self::Replace(replace_args) => replace_args.membership_request().into_action(),
            Self::Members(members_args) => members_args.membership_request().into_action(),
        }
    }
}

/// Serializes a plan's action in scenario file syntax.
#[expect(clippy::too_many_lines, reason = "one arm for each action")]
pub(crate) fn action_to_json(action: &plan::Action) -> Json {
    match action {
        plan::Action::Crash(node) => node_action_to_json("crash", *node, []),
        plan::Action::CrashAfterEffects(node, effect_count) => {
            node_action_to_json("crash", *node, [("after_effects", number_to_json(u64::from(*effect_count)))])
        }
        plan::Action::Restart(node) => node_action_to_json("restart", *node, []),
        plan::Action::Pause(node) => node_action_to_json("pause", *node, []),
        plan::Action::Resume(node) => node_action_to_json("resume", *node, []),
        plan::Action::Isolate(node, direction) => link_fault_to_json("isolate", *node, *direction),
        plan::Action::Partition(groups) => {
            let groups = json_list(groups.iter().copied().map(nodes_to_json));
            json_object([("partition", json_object([("groups", groups)]))])
        }
        plan::Action::Bridge(node) => node_action_to_json("bridge", *node, []),
        plan::Action::Ring => Json::string("ring"),
        plan::Action::Heal => Json::string("heal"),
        plan::Action::Clog(node, direction) => link_fault_to_json("clog", *node, *direction),
        plan::Action::Swizzle(node) => node_action_to_json("swizzle", *node, []),
        plan::Action::Flap(node, period) => {
            node_action_to_json("flap", *node, [("every", duration_to_json(*period))])
        }
        plan::Action::StallDisk(node) => node_action_to_json("stall_disk", *node, []),
        plan::Action::FailDisk(node) => node_action_to_json("fail_disk", *node, []),
        plan::Action::FillDisk(node) => node_action_to_json("fill_disk", *node, []),
        plan::Action::Damage(node) => node_action_to_json("damage", *node, []),
        plan::Action::Wipe(node, detection) => state_loss_to_json("wipe", *node, *detection),
        plan::Action::Backup(node) => node_action_to_json("backup", *node, []),
        plan::Action::Restore(node, detection) => state_loss_to_json("restore", *node, *detection),
        plan::Action::RestartWith(node, options) => restart_to_json(*node, options),
        plan::Action::Upgrade(node, release) => upgrade_to_json(*node, *release),
        plan::Action::Drift(node, rate) => node_action_to_json(
            "drift",
            *node,
            [("rate", Json::Scalar(ClockRate::from_ppm(u64::from(*rate)).to_string()))],
        ),
        plan::Action::Jump(node, offset) => {
            node_action_to_json("jump", *node, [("by", duration_to_json(*offset))])
        }
        plan::Action::Timeout(node) => node_action_to_json("timeout", *node, []),
        plan::Action::Release => Json::string("release"),
        plan::Action::Request(node, 1) => node_action_to_json("request", *node, []),
        plan::Action::Request(node, count) => {
            node_action_to_json("request", *node, [("count", number_to_json(u64::from(*count)))])
        }
        plan::Action::Ask(node, client, request) => node_action_to_json(
            "request",
            *node,
            [("client", number_to_json(u64::from(*client))), ("what", request_to_json(*request))],
        ),
        plan::Action::Nothing => Json::string("nothing"),
        plan::Action::Administer(node, request) => admin_request_to_json(*node, request),
        plan::Action::Halve => {
            json_object([("partition", json_object([("groups", Json::string(HALVES_KEYWORD))]))])
        }
        plan::Action::PartitionByRole(groups) => {
            let names = |target: &plan::Target| match target_to_json(*target) {
                Json::List(names) => names,
                name @ (Json::Scalar(_) | Json::Object(_)) => vec![name],
            };
            let groups = json_list(groups.iter().map(|group| json_list(group.iter().flat_map(names))));
            json_object([("partition", json_object([("groups", groups)]))])
        }
        plan::Action::Intercept(selector, interference) => message_fault_to_json(*selector, *interference),
        plan::Action::Deliver(selector) => json_object([("deliver", selector_to_json(*selector))]),
        plan::Action::DeliverCopy(selector) => json_object([("deliver_copy", selector_to_json(*selector))]),
        plan::Action::Heartbeat(node) => node_action_to_json("heartbeat", *node, []),
        plan::Action::Straggle(late_message_fault) => {
            late_message::late_message_fault_to_json(late_message_fault)
        }
        plan::Action::CutQuorum(node) => node_action_to_json("cut_quorum", *node, []),
        plan::Action::Throttle(throttle) => throttle::throttle_to_json(throttle),
        plan::Action::Links(fault) => links_to_json(fault),
        plan::Action::SlowDisk(node, latency) => {
            node_action_to_json("slow_disk", *node, [("sync", distribution_to_json(latency))])
        }
        plan::Action::Stop(node) => node_action_to_json("stop", *node, []),
        plan::Action::Kill(node) => node_action_to_json("kill", *node, []),
        plan::Action::ElectAfterRareEvent => Json::string("elect_after_rare_event"),
        plan::Action::Quiet => Json::string("quiet"),
    }
}

fn admin_request_to_json(node: plan::Target, request: &plan::AdminRequest) -> Json {
    match request {
        plan::AdminRequest::ReplaceDisk => node_action_to_json("replace_disk", node, []),
        plan::AdminRequest::SwapDisk => node_action_to_json("swap_disk", node, []),
        plan::AdminRequest::Transfer(transfer_target) => {
            node_action_to_json("transfer", node, [("to", target_to_json(*transfer_target))])
        }
        plan::AdminRequest::Snapshot => node_action_to_json("snapshot", node, []),
        plan::AdminRequest::Members(change) => members::membership_change_to_json(node, change),
    }
}
