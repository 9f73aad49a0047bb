//! Actions: the faults, repairs and requests that can be applied to the cluster.

pub(crate) mod degradation;
mod describe;
mod family;
mod late_message;
mod membership_change;
pub(crate) mod message_trigger;
pub(crate) mod node_names;
mod selector;
mod throttle;

pub use family::Family;
pub use late_message::{Endpoint, LateMessagePlan};
pub use membership_change::MembershipChange;
pub use selector::{ClientMessage, MessageFilter, MessageSelector, Nth};
pub use throttle::Throttle;

use crate::model::action::degradation::LinkFault;
use crate::model::action::node_names::TargetField;
use crate::random::distribution::Distribution;
use crate::releases::Release;
use std::collections::BTreeMap;
use whitewater_check::operation::Operation;
use whitewater_check::types::{Nanos, NodeId};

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
    Wipe(Target, LossDetection),
    /// Copies the durable contents of the nodes' disks, replacing their previous backups.
    Backup(Target),
    /// Crashes the nodes, and puts their backups in place of their disks.
    Restore(Target, LossDetection),
    /// Stops the nodes if they are running, and starts them with these system options changed.
    RestartWith(Target, BTreeMap<String, u64>),
    /// Stops the nodes if they are running, and starts them on this release. It leaves out those that run it already.
    Upgrade(Target, Release),
    /// The target nodes' clocks run at the given rate, in parts per million (1,000,000 is normal speed).
    Drift(Target, u32),
    /// Clocks jump forward by this duration.
    Jump(Target, Nanos),
    /// Election timers fire immediately, regardless of their deadlines.
    Timeout(Target),
    /// Matching messages that are sent from now on are dropped, held, delayed or duplicated. Roles are resolved once, when the
    /// action runs.
    Intercept(MessageSelector, Interference),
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
    /// Partitions the cluster into two random halves.
    Halve,
    /// Immediately delivers matching messages that are held or in flight. The selector's `nth` counts
    /// messages in send order. If no message matches yet, the action waits for one.
    Deliver(MessageSelector),
    /// Like `Deliver`, but delivers copies and leaves the originals untouched.
    DeliverCopy(MessageSelector),
    /// Fires the interval timers of these nodes, so that a leader sends heartbeats.
    Heartbeat(Target),
    /// Delays the next message of one type, and drops the retries of that message.
    Straggle(LateMessagePlan),
    /// Partitions the target nodes from a majority of the voters. The target nodes can still reach all
    /// remaining nodes.
    CutQuorum(Target),
    /// Suspends the injection of random faults. Random client and admin requests continue.
    Quiet,
    /// Partitions the cluster into groups of roles and nodes. Each role adds nodes that are not in a group yet, and the
    /// remaining nodes form one more group.
    PartitionByRole(Vec<Vec<Target>>),
    /// Slows down links or nodes. It has no effect without the scenario's `capacity`.
    Throttle(Throttle),
    /// Cuts, flaps or slows down chosen links.
    Links(LinkFault),
    /// Makes each fsync of these nodes take this long.
    SlowDisk(Target, Distribution),
    /// Shuts processes down gracefully: they refuse clients, hand over leadership if the system does, and exit.
    Stop(Target),
    /// Ends processes at once. Their machines stay up, so no write is lost and connections are refused.
    Kill(Target),
    /// Tries to make a node that has had a rare event, such as a crash inside a step, the next leader.
    ElectAfterRareEvent,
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
            Self::Partition(_) | Self::Halve | Self::PartitionByRole(_) => {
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
            Self::Wipe(target, LossDetection::NotRequired) => instant_fault(Family::Wipe, Some(target)),
            Self::Wipe(target, _) | Self::Restore(target, _) => undoable_fault(Family::Wipe, Some(target)),
            Self::RestartWith(target, _) | Self::Upgrade(target, _) => {
                instant_fault(Family::Crash, Some(target))
            }
            Self::Drift(target, _) => undoable_fault(Family::Drift, Some(target)),
            Self::Jump(target, _) => instant_fault(Family::Jump, Some(target)),
            Self::Timeout(target) => instant_fault(Family::Timeout, Some(target)),
            Self::Intercept(..) | Self::Straggle(_) => undoable_fault(Family::Intercept, None),
            Self::DeliverCopy(_) => instant_fault(Family::Intercept, None),
            Self::CutQuorum(target) => undoable_fault(Family::Partition, Some(target)),
            Self::Throttle(throttle) => undoable_fault(Family::Clog, Some(&mut throttle.node)),
            Self::Links(fault) => undoable_fault(fault.family(), Some(&mut fault.node)),
            Self::SlowDisk(target, _) => undoable_fault(Family::StallDisk, Some(target)),
            Self::Stop(target) | Self::Kill(target) => undoable_fault(Family::Crash, Some(target)),
            Self::Quiet => ActionProperties { can_be_undone: true, ..non_fault_action(None) },
            Self::Restart(target)
            | Self::Resume(target)
            | Self::Backup(target)
            | Self::Heartbeat(target)
            | Self::Request(target, _)
            | Self::Ask(target, ..)
            | Self::Administer(target, _) => non_fault_action(Some(target)),
            Self::Heal | Self::Release | Self::Nothing | Self::Deliver(_) | Self::ElectAfterRareEvent => {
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
        matches!(
            self,
            Self::Wipe(_, LossDetection::NotRequired) | Self::Restore(_, LossDetection::NotRequired)
        )
    }

    /// Returns true for what an operator does to a node's disk, settings or release. It leaves out the nodes on which it is not possible.
    #[must_use]
    pub fn is_operator_action(&self) -> bool {
        matches!(
            self,
            Self::Backup(_)
                | Self::Restore(..)
                | Self::RestartWith(..)
                | Self::Upgrade(..)
                | Self::Wipe(_, LossDetection::Required | LossDetection::SkipIfMissing)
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
        let (Self::Intercept(selector, _) | Self::Deliver(selector) | Self::DeliverCopy(selector)) = self
        else {
            return None;
        };
        Some(*selector)
    }

    /// For an interception that names its nodes, its filter and what it does to the messages.
    #[must_use]
    pub fn interception(&self) -> Option<(MessageFilter, Interference)> {
        let Self::Intercept(selector, interference) = self else { return None };
        Some((selector.to_filter()?, *interference))
    }

    /// Replaces each of the action's targets and groups of nodes with the result of `remap`. Returns `None` if that leaves the
    /// action without the nodes that it needs.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        let mut action = self.clone();
        for field in [TargetField::Peer, TargetField::From, TargetField::To] {
            if let Some(target) = field.of(&mut action) {
                *target = remap(*target)?;
            }
        }
        if let Some(target) = action.properties().target {
            *target = remap(*target)?;
        }
        if let Self::Administer(_, AdminRequest::Members(change)) = &mut action {
            *change = change.map_targets(&remap)?;
        } else if let Self::PartitionByRole(groups) = &mut action {
            for target in groups.iter_mut().flatten() {
                *target = remap(*target)?;
            }
        } else if let Self::Partition(groups) = &mut action {
            let remap_group = |group: &u64| {
                if let Target::Nodes(nodes) = remap(Target::Nodes(*group))? { Some(nodes) } else { None }
            };
            *groups = groups.iter().filter_map(remap_group).collect();
            groups.first()?;
        }
        Some(action)
    }

    /// Returns a copy with the target replaced. An action without a target is returned unchanged.
    #[must_use]
    pub fn with_target(&self, target: Target) -> Self {
        let mut action = self.clone();
        if let Some(old_target) = action.properties().target {
            *old_target = target;
        }
        action
    }
}
