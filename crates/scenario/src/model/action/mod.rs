//! Actions: the faults, repairs and requests that can be applied to the cluster.
//!
//! [`Action::properties`] and [`Action::describe`] each have one match arm per action. Most other
//! methods of [`Action`] are derived from [`Action::properties`].

pub(crate) mod degradation;
mod late_message;
mod membership_change;
pub(crate) mod message_trigger;
pub(crate) mod node_names;
mod throttle;
pub(crate) mod traffic;

pub use late_message::{Endpoint, LateMessagePlan};
pub use membership_change::MembershipChange;
pub use throttle::Throttle;
pub use traffic::{MessageSelector, Nth, TrafficAction};

use crate::model::action::node_names::{NodeNames, TargetField};
use crate::model::action::traffic::describe_message_fault;
use crate::text::{format_duration, format_rate, node_ranges};
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::operation::Operation;
use whitewater_check::types::{Nanos, NodeId, Term};

/// A fault, repair or request. Actions are plain data; the simulator applies them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Nodes lose power, along with their memory and unsynced writes.
    Crash(Target),
    /// The target process crashes during its next step, after this many effects (such as disk writes and
    /// message sends). If the step has fewer effects, the process crashes at the end of the step.
    CrashAfterEffects(Target, u32),
    /// Crashed nodes restart from their persisted state.
    Restart(Target),
    /// Processes pause, and incoming messages queue up.
    Pause(Target),
    /// Paused processes resume.
    Resume(Target),
    /// Each of these nodes is disconnected from all others.
    Isolate(Target, Direction),
    /// Partitions the network into these groups. Unlisted nodes form one more group.
    Partition(Vec<u64>),
    /// Two halves of the cluster are connected only through one node.
    Bridge(Target),
    /// Partitions the network so that each node reaches a majority, and no two nodes reach the same
    /// majority.
    Ring,
    /// Heals all network partitions.
    Heal,
    /// Messages to or from the target nodes, as the direction specifies, are held in flight until the
    /// fault is undone.
    Clog(Target, Direction),
    /// Clogs (holds the messages of) randomly chosen target nodes one by one, then unclogs those nodes in
    /// a different order.
    Swizzle(Target),
    /// Alternately isolates and reconnects the target nodes. Each phase lasts for the given duration.
    Flap(Target, Nanos),
    /// Disks stall: fsync does not return.
    StallDisk(Target),
    /// Disks fail: writes and syncs return errors.
    FailDisk(Target),
    /// Disks are full: writes return errors, but earlier writes can still be synced.
    FillDisk(Target),
    /// Corrupts durable records on disk. The node detects the corruption at its next restart and stays
    /// down.
    Damage(Target),
    /// Erases the disks and crashes the nodes. This is outside Raft's fault model.
    Wipe(Target),
    /// The target nodes' clocks run at the given rate, in parts per million (1,000,000 is normal speed).
    Drift(Target, u32),
    /// Clocks jump forward by this duration.
    Jump(Target, Nanos),
    /// Election timers fire immediately, regardless of their deadlines.
    Timeout(Target),
    /// Matching messages that are sent from now on are dropped, held, delayed or duplicated.
    Intercept(MessageFilter, Interference),
    /// Releases all held messages, and stops every `hold` action from holding new ones.
    Release,
    /// A client sends the given number of writes to each target node, all at once.
    Request(Target, u32),
    /// The scripted client with the given ID sends one request to the target nodes. A scripted client
    /// sends requests only when such an action tells it to.
    Ask(Target, u32, ScriptedRequest),
    /// A no-op, for a timeline entry that only adds a comment to the trace.
    Nothing,
    /// Sends an admin request to these nodes.
    Administer(Target, AdminRequest),
    /// A network action whose nodes or messages are chosen when it runs, by role (such as the current
    /// leader) or at random.
    Traffic(TrafficAction),
}

/// The admin request of an [`Action::Administer`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum AdminRequest {
    /// Transfer leadership to the target node (thesis §3.10). If the target matches several nodes, one
    /// is chosen at random.
    Transfer(Target),
    /// A membership change (§6). A request addressed to the leader is retried until the change is done.
    /// A request addressed to any other node is sent only once.
    Members(MembershipChange),
    /// Take a snapshot now (§7).
    Snapshot,
    /// Replace the disk of the node: remove it from the cluster, wipe it, and add it again.
    ReplaceDisk,
    /// Restart a node that was removed from the cluster with an empty disk, but only if doing so is
    /// currently safe. This is the middle step of `ReplaceDisk`.
    SwapDisk,
    /// Copy the durable contents of the node's disk, replacing its previous backup.
    Backup,
    /// Crash the node and put its backup in place of its disk.
    Restore(LossDetection),
    /// Like [`Action::Wipe`], for a system that detects an empty disk.
    Wipe(LossDetection),
    /// Stop the node if it is running, and start it with these system options changed.
    RestartWith(BTreeMap<String, u64>),
}

/// Whether an action that destroys durable state needs a system that detects the loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LossDetection {
    /// A system that does not declare detection cannot run the scenario.
    Required,
    /// The action is skipped for a node that does not declare detection (`if_detected`).
    SkipIfMissing,
    /// The action runs on any system (`beyond_raft`).
    NotRequired,
}

/// The request that a scripted client sends in an [`Action::Ask`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ScriptedRequest {
    /// Read a key.
    Get(u32),
    /// Store a new value under a key.
    Put(u32),
    /// Append to the value of a key.
    Append(u32),
    /// Store a new value under a key if the key still has the value that the client saw last.
    CompareAndSet(u32),
    /// Retry the last request with the same sequence number.
    Again,
}

impl ScriptedRequest {
    /// Returns the request that corresponds to `operation`.
    #[must_use]
    pub fn from_operation(operation: Operation) -> Self {
        match operation {
            Operation::Get { key } => Self::Get(key),
            Operation::Put { key, .. } => Self::Put(key),
            Operation::Append { key, .. } => Self::Append(key),
            Operation::CompareAndSet { key, .. } => Self::CompareAndSet(key),
        }
    }
}

/// What happens to an intercepted message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Interference {
    /// The message is dropped.
    Drop,
    /// The message is held back until it is released.
    Hold,
    /// The message is delivered with the given latency instead of a randomly sampled one.
    Delay(Nanos),
    /// The message is duplicated, and the copy is delivered with the given latency.
    Duplicate(Nanos),
}

/// Selects which messages to intercept, among those sent while the interception is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageFilter {
    /// Matches only messages of this type, such as AppendEntries. `None` matches every type.
    pub kind: Option<Kind>,
    /// Only messages from the nodes in this bitmask.
    pub from: u64,
    /// Only messages to the nodes in this bitmask.
    pub to: u64,
    /// Matches only messages of this Raft term. `None` matches every term.
    pub term: Option<Term>,
    /// Select only the nth matching message sent after the action ran, counted from 1. `None` selects
    /// every matching message.
    pub nth: Option<u32>,
}

impl MessageFilter {
    /// Returns true if a message has the filter's sender, receiver, kind and term. The caller counts the
    /// matching messages to apply `nth`.
    #[inline]
    #[must_use]
    pub fn matches(&self, from: NodeId, to: NodeId, message_info: &MessageInfo) -> bool {
        self.from & from.bit() != 0
            && self.to & to.bit() != 0
            && self.kind.is_none_or(|kind| kind == message_info.kind)
            && self.term.is_none_or(|term| term == message_info.term)
    }
}

/// The direction of the messages that are dropped when a node is isolated, or held back when the node
/// is clogged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    /// Messages in both directions.
    Both,
    /// Messages to the node. The node receives nothing, but can still send.
    In,
    /// Messages from the node.
    Out,
}

/// The nodes that an action applies to. A role, such as the leader, is resolved to specific nodes
/// when the action is triggered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    /// The leader of the highest term among the live nodes.
    Leader,
    /// A random live follower.
    Follower,
    /// A random live candidate.
    Candidate,
    /// A random minority of the nodes: the largest number that can fail while a quorum remains.
    Minority,
    /// A random majority.
    Majority,
    /// All crashed nodes.
    Crashed,
    /// A random live node.
    Random,
    /// Every node.
    All,
    /// A random voter.
    Member,
    /// A random node that is not in the configuration.
    Outsider,
    /// A random learner.
    Learner,
    /// The nodes in this bitmask.
    Nodes(u64),
}

impl Target {
    /// Targets a single node.
    #[must_use]
    pub fn node(node_id: NodeId) -> Self {
        Self::Nodes(node_id.bit())
    }
}

/// Declares the kinds of faults, each with its name in reports.
macro_rules! declare_fault_kinds {
    ($($(#[$about:meta])* $family:ident = $name:literal,)*) => {
        /// A kind of fault. Swarm testing disables a random subset of the kinds in each run, and campaigns
        /// count the injected faults by kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Family {
            $($(#[$about])* $family,)*
        }

        impl Family {
            /// All fault kinds.
            pub const ALL: [Self; Self::COUNT] = [$(Self::$family,)*];

            /// The number of fault kinds, for sizing arrays indexed by fault kind.
            pub const COUNT: usize = [$($name,)*].len();

            /// The name of the fault kind in reports, such as `"crash"`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$family => $name,)*
                }
            }
        }
    };
}

declare_fault_kinds! {
    /// Nodes lose power between two simulation steps.
    Crash = "crash",
    /// Processes crash partway through handling an event.
    CrashMidStep = "crash_mid_step",
    /// Processes are paused.
    Pause = "pause",
    /// Nodes are disconnected in both directions.
    Isolate = "isolate",
    /// Nodes are disconnected in one direction.
    OneWay = "one_way",
    /// The cluster is split into groups.
    Partition = "partition",
    /// Two halves of the cluster cannot reach each other, but both can reach one shared node.
    Bridge = "bridge",
    /// The network is partitioned so that each node reaches a different majority.
    Ring = "ring",
    /// Messages to or from a node are held in flight, and delivered when the fault ends.
    Clog = "clog",
    /// The messages of several nodes are held back, node by node, and released in a different order.
    Swizzle = "swizzle",
    /// Nodes are repeatedly isolated and reconnected.
    Flap = "flap",
    /// Disks are stalled.
    StallDisk = "stall_disk",
    /// Disks fail.
    FailDisk = "fail_disk",
    /// Disks are full.
    FillDisk = "fill_disk",
    /// Durable records are corrupted.
    Damage = "damage",
    /// Disks are wiped.
    Wipe = "wipe",
    /// Clocks run fast or slow.
    Drift = "drift",
    /// Clocks jump forward.
    Jump = "jump",
    /// Election timers fire early.
    Timeout = "timeout",
    /// Single messages are dropped, held, delayed or duplicated.
    Intercept = "intercept",
}

/// An action's fault kind, whether the action can be undone, and its target nodes.
struct ActionProperties<'a> {
    /// The kind of fault, or `None` if the action is not a fault.
    fault_kind: Option<Family>,
    /// Whether the action has a lasting effect that can be undone.
    can_be_undone: bool,
    target: Option<&'a mut Target>,
}

/// The properties of a fault that stays active until it is undone.
fn undoable_fault(fault_kind: Family, target: Option<&mut Target>) -> ActionProperties<'_> {
    ActionProperties { fault_kind: Some(fault_kind), can_be_undone: true, target }
}

/// The properties of an instantaneous fault, which cannot be undone.
fn instant_fault(fault_kind: Family, target: Option<&mut Target>) -> ActionProperties<'_> {
    ActionProperties { fault_kind: Some(fault_kind), can_be_undone: false, target }
}

/// The properties of an instantaneous action that is not a fault, such as a repair or a request.
fn non_fault_action(target: Option<&mut Target>) -> ActionProperties<'_> {
    ActionProperties { fault_kind: None, can_be_undone: false, target }
}

impl Action {
    /// Returns the action's fault kind, whether it can be undone, and its target. The target is
    /// borrowed mutably, so that [`Action::with_target`] can replace it without a second match over all
    /// actions.
    fn properties(&mut self) -> ActionProperties<'_> {
        match self {
            Self::Crash(target) => undoable_fault(Family::Crash, Some(target)),
            Self::CrashAfterEffects(target, _) => undoable_fault(Family::CrashMidStep, Some(target)),
            Self::Pause(target) => undoable_fault(Family::Pause, Some(target)),
            Self::Isolate(target, Direction::Both) => undoable_fault(Family::Isolate, Some(target)),
            Self::Isolate(target, Direction::In | Direction::Out) => {
                undoable_fault(Family::OneWay, Some(target))
            }
            Self::Partition(_) | Self::Traffic(TrafficAction::Halve | TrafficAction::Partition(_)) => {
                undoable_fault(Family::Partition, None)
            }
            Self::Bridge(target) => undoable_fault(Family::Bridge, Some(target)),
            Self::Ring => undoable_fault(Family::Ring, None),
            Self::Clog(target, _) => undoable_fault(Family::Clog, Some(target)),
            Self::Swizzle(target) => undoable_fault(Family::Swizzle, Some(target)),
            Self::Flap(target, _) => undoable_fault(Family::Flap, Some(target)),
            Self::StallDisk(target) => undoable_fault(Family::StallDisk, Some(target)),
            Self::FailDisk(target) => undoable_fault(Family::FailDisk, Some(target)),
            Self::FillDisk(target) => undoable_fault(Family::FillDisk, Some(target)),
            Self::Damage(target) => instant_fault(Family::Damage, Some(target)),
            Self::Wipe(target) => instant_fault(Family::Wipe, Some(target)),
            Self::Administer(target, AdminRequest::Wipe(_) | AdminRequest::Restore(_)) => {
                undoable_fault(Family::Wipe, Some(target))
            }
            Self::Administer(target, AdminRequest::RestartWith(_)) => {
                instant_fault(Family::Crash, Some(target))
            }
            Self::Drift(target, _) => undoable_fault(Family::Drift, Some(target)),
            Self::Jump(target, _) => instant_fault(Family::Jump, Some(target)),
            Self::Timeout(target) => instant_fault(Family::Timeout, Some(target)),
            Self::Intercept(..)
            | Self::Traffic(TrafficAction::Intercept(..) | TrafficAction::Straggle(_)) => {
                undoable_fault(Family::Intercept, None)
            }
            Self::Traffic(TrafficAction::CutQuorum(target)) => {
                undoable_fault(Family::Partition, Some(target))
            }
            Self::Traffic(TrafficAction::Throttle(throttle)) => {
                undoable_fault(Family::Clog, Some(&mut throttle.node))
            }
            Self::Traffic(TrafficAction::Links(fault)) => {
                undoable_fault(fault.family(), Some(&mut fault.node))
            }
            Self::Traffic(TrafficAction::SlowDisk(target, _)) => {
                undoable_fault(Family::StallDisk, Some(target))
            }
            Self::Traffic(TrafficAction::Stop(target) | TrafficAction::Kill(target)) => {
                undoable_fault(Family::Crash, Some(target))
            }
            Self::Traffic(TrafficAction::Quiet) => {
                ActionProperties { can_be_undone: true, ..non_fault_action(None) }
            }
            Self::Restart(target)
            | Self::Resume(target)
            | Self::Request(target, _)
            | Self::Ask(target, ..)
            | Self::Administer(target, _) => non_fault_action(Some(target)),
            Self::Traffic(TrafficAction::DeliverCopy(_)) => instant_fault(Family::Intercept, None),
            Self::Traffic(TrafficAction::Heartbeat(target)) => non_fault_action(Some(target)),
            Self::Heal
            | Self::Release
            | Self::Nothing
            | Self::Traffic(TrafficAction::Deliver(_) | TrafficAction::ElectAfterRareEvent) => {
                non_fault_action(None)
            }
        }
    }

    /// The kind of fault, or `None` if the action is not a fault.
    #[must_use]
    pub fn fault_kind(&self) -> Option<Family> {
        self.clone().properties().fault_kind
    }

    /// Returns true if the action is a fault, as opposed to a repair or a request.
    #[must_use]
    pub fn is_fault(&self) -> bool {
        self.fault_kind().is_some()
    }

    /// Returns true if the action destroys durable state even if the system cannot detect the loss.
    #[must_use]
    pub fn may_lose_state_undetected(&self) -> bool {
        use LossDetection::NotRequired;
        matches!(
            self,
            Self::Wipe(_)
                | Self::Administer(_, AdminRequest::Wipe(NotRequired) | AdminRequest::Restore(NotRequired))
        )
    }

    /// Returns true if the action has a lasting effect that can be undone.
    #[must_use]
    pub fn can_end(&self) -> bool {
        self.clone().properties().can_be_undone
    }

    /// The nodes that the action applies to. Returns `None` if the action takes no target nodes.
    #[must_use]
    pub fn target(&self) -> Option<Target> {
        self.clone().properties().target.copied()
    }

    /// The selector of the messages that the action intercepts or delivers. Returns `None` for actions
    /// that have no selector.
    #[must_use]
    pub fn message_selector(&self) -> Option<MessageSelector> {
        if let Self::Intercept(filter, _) = self {
            return Some(MessageSelector::from(*filter));
        }
        if let Self::Traffic(traffic_action) = self {
            traffic_action.message_selector().copied()
        } else {
            None
        }
    }

    /// Returns a copy with the target replaced. An action without a target is returned unchanged.
    #[must_use]
    pub fn with_target(&self, target: Target) -> Self {
        let mut action = self.clone();
        action.properties().target.into_iter().for_each(|old_target| *old_target = target);
        action
    }

    /// Describes the action for reports. `resolved_nodes` is the bitmask of the nodes that the action's target
    /// selected, or 0 if those nodes are unknown.
    #[must_use]
    pub fn describe(&self, resolved_nodes: u64) -> String {
        self.describe_with(&NodeNames::default(), resolved_nodes)
    }

    pub(crate) fn describe_with(&self, names: &NodeNames, resolved_nodes: u64) -> String {
        let name = |target: &Target| names.label(TargetField::Node, *target, resolved_nodes);
        match self {
            Self::Crash(target) => format!("crash {}", name(target)),
            Self::CrashAfterEffects(target, effects) => {
                format!("crash {} during its next step, after {effects} of its effects", name(target))
            }
            Self::Restart(target) => format!("restart {}", name(target)),
            Self::Pause(target) => format!("pause {}", name(target)),
            Self::Resume(target) => format!("resume {}", name(target)),
            Self::Isolate(target, Direction::Both) => format!("isolate {}", name(target)),
            Self::Isolate(target, Direction::In) => format!("block messages to {}", name(target)),
            Self::Isolate(target, Direction::Out) => format!("block messages from {}", name(target)),
            Self::Partition(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| node_ranges(*group)).collect();
                format!("partition into {} | the rest", groups.join(" | "))
            }
            Self::Bridge(target) => format!("partition into two halves bridged by {}", name(target)),
            Self::Ring => "partition into a ring of overlapping majorities".to_owned(),
            Self::Heal => "heal the network".to_owned(),
            Self::Clog(target, Direction::Both) => format!("hold messages to and from {}", name(target)),
            Self::Clog(target, Direction::In) => format!("hold messages to {}", name(target)),
            Self::Clog(target, Direction::Out) => format!("hold messages from {}", name(target)),
            Self::Swizzle(target) => format!("clog and unclog {} in random order", name(target)),
            Self::Flap(target, period) => {
                format!(
                    "alternately isolate and reconnect {} every {}",
                    name(target),
                    format_duration(*period)
                )
            }
            Self::StallDisk(target) => format!("stall the disk of {}", name(target)),
            Self::FailDisk(target) => format!("fail writes to the disk of {}", name(target)),
            Self::FillDisk(target) => format!("fill the disk of {}", name(target)),
            Self::Damage(target) => format!("corrupt the disk of {}", name(target)),
            Self::Wipe(target) => format!("wipe the disk of {}", name(target)),
            Self::Drift(target, ppm) => format!("run the clock of {} at {}", name(target), format_rate(*ppm)),
            Self::Jump(target, offset) => {
                format!("move the clock of {} forward by {}", name(target), format_duration(*offset))
            }
            Self::Timeout(target) => format!("trigger an election timeout on {}", name(target)),
            Self::Intercept(filter, interference) => {
                describe_message_fault(&MessageSelector::from(*filter), *interference, names)
            }
            Self::Release => "release held messages".to_owned(),
            Self::Request(target, 1) => format!("send a write to {}", name(target)),
            Self::Request(target, count) => format!("send {count} writes to {}", name(target)),
            Self::Ask(target, client, request) => describe_request(*client, *request, &name(target)),
            Self::Nothing => names.describe_definitions(),
            Self::Administer(target, request) => request.describe(*target, names, resolved_nodes),
            Self::Traffic(traffic_action) => traffic_action.describe(names, resolved_nodes),
        }
    }
}

impl AdminRequest {
    /// Describes the request to `recipient`.
    fn describe(&self, recipient: Target, names: &NodeNames, resolved_nodes: u64) -> String {
        let field = if matches!(self, Self::Members(_)) { TargetField::Ask } else { TargetField::Node };
        let recipient = names.label(field, recipient, resolved_nodes);
        match self {
            Self::Transfer(to) => {
                format!("ask {recipient} to transfer leadership to {}", names.label(TargetField::To, *to, 0))
            }
            Self::Members(membership_change) => {
                format!("ask {recipient} to {}", membership_change.describe(names))
            }
            Self::Snapshot => format!("ask {recipient} to take a snapshot"),
            Self::SwapDisk => format!("give {recipient} a new disk if it is safely removed"),
            Self::ReplaceDisk => format!("replace the disk of {recipient}"),
            Self::Backup => format!("back up the disk of {recipient}"),
            Self::Restore(_) => format!("restore the disk of {recipient} from its backup"),
            Self::Wipe(_) => format!("wipe the disk of {recipient}"),
            Self::RestartWith(options) => {
                let options: Vec<String> =
                    options.iter().map(|(name, value)| format!("{name}={value}")).collect();
                format!("restart {recipient} with {}", options.join(", "))
            }
        }
    }
}

/// Describes a request from a client to a node.
fn describe_request(client: u32, request: ScriptedRequest, recipient: &str) -> String {
    match request {
        ScriptedRequest::Get(key) => {
            format!("send scripted client {client}'s read of key {key} to {recipient}")
        }
        ScriptedRequest::Put(key) => {
            format!("send scripted client {client}'s write of key {key} to {recipient}")
        }
        ScriptedRequest::Append(key) => {
            format!("send scripted client {client}'s append on key {key} to {recipient}")
        }
        ScriptedRequest::CompareAndSet(key) => {
            format!("send scripted client {client}'s compare-and-set on key {key} to {recipient}")
        }
        ScriptedRequest::Again => format!("resend scripted client {client}'s last request to {recipient}"),
    }
}

/// Describes a target by its role, as in `the leader (n2)`. `resolved_nodes` is the bitmask of the nodes
/// that had the role, or 0 if those nodes are unknown.
pub(crate) fn describe_target(target: Target, resolved_nodes: u64) -> String {
    let role = match target {
        Target::Nodes(nodes) => return node_ranges(nodes),
        Target::Leader => "the leader",
        Target::Follower => "a follower",
        Target::Candidate => "a candidate",
        Target::Minority => "a minority",
        Target::Majority => "a majority",
        Target::Crashed => "the crashed nodes",
        Target::Random => "a random node",
        Target::All => "all nodes",
        Target::Member => "a voter",
        Target::Outsider => "a non-member",
        Target::Learner => "a learner",
    };
    match resolved_nodes {
        0 => role.to_owned(),
        _ => format!("{role} ({})", node_ranges(resolved_nodes)),
    }
}
