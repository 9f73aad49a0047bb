//! What each entry of the timeline and each chaos rule did in a run, as opposed to what it asked for.

use crate::sightings::Sighting;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::Plan;

/// Why an action changed nothing. Of several reasons, the first says most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NoEffect {
    /// The scenario allows the action to be left out, or the system declares that it cannot take it.
    Disabled,
    /// Its values are those that apply anyway.
    NoChange,
    /// Another fault did the same for its whole time.
    AlreadyInEffect,
    /// The node to restart was running.
    NotDown,
    /// The node to restart has no disk to start from.
    CannotStart,
    /// The node to resume was not paused.
    NotPaused,
    /// There was nothing to heal.
    NoPartition,
    /// There was nothing to release.
    NothingHeld,
    /// An older filter decided about the same messages.
    OlderFilter,
    /// Ordered connections have no duplicates.
    OrderedLink,
    /// Fewer messages matched than `nth` or `from_nth` asks for.
    TooFewMessages,
    /// No message matched.
    NoMessage,
    /// The fault would have begun only when `run_for` ends it.
    TooLate,
    /// The cluster has one node.
    NoLink,
    /// The node has no such timer that the simulator can fire.
    NoTimer,
    /// The node ignored its election timer, or reset it before it could handle the timeout.
    NoElection,
    /// The node took no step in which it could crash.
    NoStep,
    /// A transfer named only the node that was asked.
    NoTransferTarget,
    /// The configuration was as requested already.
    SameMembers,
    /// The system declares that it cannot make this membership change.
    UnsupportedChange,
    /// The change would leave no voter.
    NoVoters,
    /// The node was not safely removed.
    UnsafeSwap,
    /// The client had no request to repeat.
    NoEarlierRequest,
    /// There are no random faults to suspend.
    NoChaos,
    /// The action needs a running node.
    NodeDown,
    /// No node, link or message fitted a random action.
    NoTarget,
    /// A random fault would have destroyed too many disks.
    TooManyDisks,
    /// A random fault fell into a `quiet` period.
    Suspended,
    /// The action was never due.
    NeverDue,
}

/// What a disk replacement is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskReplacementWait {
    /// The node's removal is not committed.
    Removal,
    /// The given member has not applied the removal, and could still count the removed node's vote.
    LaggingMember(NodeId),
    /// The removed node and some lagging nodes would form a quorum of an earlier configuration.
    StaleQuorumCatchUp,
    /// The node still has messages in flight. A leader would take a delayed acknowledgement as proof
    /// that the wiped node still has the entries.
    InFlightMessages,
    /// The node has a new disk, but not its former role.
    Rejoin,
}

/// What keeps a node from handling its inbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InboxObstacle {
    /// The node is paused.
    Pause,
    /// The node waits for an fsync of a stalled disk.
    StalledDisk,
}

/// What an action waited for on one node, after it had run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionWait {
    /// Its event was queued.
    Inbox {
        /// Why the node could not handle the event.
        obstacle: InboxObstacle,
        /// Whether the node crashed, or the run ended, before the obstacle did.
        is_in_vain: bool,
    },
    /// A `stop` waited for another leader, until this time.
    Handover(Nanos),
    /// A `replace_disk` waited last for this, until it wiped the disk at this time or for good.
    Replacement(DiskReplacementWait, Option<Nanos>),
}

/// What an entry of the timeline did, or a chaos rule in all of its actions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActionReport {
    /// `None` if it changed something.
    pub no_effect: Option<NoEffect>,
    /// A bitmask of the nodes that its target selected.
    pub nodes: u64,
    /// The names that it gave, each with a bitmask of its nodes.
    pub names: Vec<(String, u64)>,
    /// When it was due, if it had to wait for its target.
    pub waited_since: Option<Nanos>,
    /// What it waited for on each of its nodes, once it had them.
    pub waits: Vec<(NodeId, ActionWait)>,
    /// The message that its `when` has waited for.
    pub fired_on: Option<Sighting>,
    /// Whether its `when` was true at once, through a marker from before the previous entry.
    pub has_stale_marker: bool,
    /// When a repair or the end of `run_for` ended it before its time, and on which nodes; 0 stands for all of them.
    pub cut_short: Vec<(Nanos, u64)>,
    /// How many messages its filter selected.
    pub message_count: Option<u64>,
    /// If its filter matched nothing: the kinds that were sent on its links meanwhile.
    pub sent_kinds: Vec<Kind>,
    /// For a `heal`: the names of the actions that still disturb the network.
    pub continuing: Vec<&'static str>,
}

/// The part of a scenario that an action comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Timeline(usize),
    Chaos(usize),
    /// It is one step of an action, such as one cut of a `flap`.
    OtherAction,
}

/// Refers to an action that has begun without an effect, and may have one later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdleAction(usize);

/// A forced timeout in the inbox of its node. Only the step that handles it shows whether it has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueuedTimeout {
    pub node: NodeId,
    pub due: Nanos,
    pub origin: Origin,
    /// Whether its action has had an effect on another node.
    pub is_counted: bool,
}

/// What the actions of one run did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActionReports {
    /// One for each action of the timeline.
    pub timeline: Vec<ActionReport>,
    /// One for each chaos rule.
    pub chaos: Vec<ActionReport>,
    /// For each missed deadline, the key of its expectation, and the time from its entry to the deadline.
    pub missed_deadlines: Vec<(String, Range<Nanos>)>,
    /// When the recovery check settled the expectations that were still open.
    pub settled_at: Option<Nanos>,
    /// Whether the run reached the end of `run_for`. Otherwise an action may only have lacked the time.
    pub is_complete: bool,
    /// How many nodes the recovery check crashed.
    pub recovery_crashes: u64,
    /// At most one for each node, because a later one makes the earlier one stale.
    pub(crate) queued_timeouts: Vec<QueuedTimeout>,
    /// The entries of the timeline whose events wait in the inbox of a node.
    open_waits: Vec<(usize, NodeId, InboxObstacle)>,
    /// For each [`IdleAction`], its origin, and what it will be counted as unless it has been.
    idle_actions: Vec<(Origin, Option<Family>)>,
    /// The faults that had an effect.
    pub(crate) faults_by_kind: [u32; Family::COUNT],
}

impl ActionReports {
    /// The time from an entry to its deadline, if the expectation with this key has missed that.
    #[must_use]
    pub fn missed_deadline(&self, key: &str) -> Option<Range<Nanos>> {
        self.missed_deadlines.iter().find(|(other, _)| other == key).map(|(_, period)| period.clone())
    }

    pub(crate) fn new(plan: &Plan) -> Self {
        let report = |reason| ActionReport { no_effect: Some(reason), ..ActionReport::default() };
        let chaos = plan.chaos.iter().map(|rule| {
            let is_disabled = rule.pick.iter().all(|choice| choice.weight == 0);
            report(if is_disabled { NoEffect::Disabled } else { NoEffect::NeverDue })
        });
        let timeline = plan.timeline.iter().map(|_| report(NoEffect::NeverDue));
        Self { timeline: timeline.collect(), chaos: chaos.collect(), ..Self::default() }
    }

    pub(crate) fn of(&mut self, origin: Origin) -> Option<&mut ActionReport> {
        match origin {
            Origin::Timeline(index) => Some(&mut self.timeline[index]),
            Origin::Chaos(index) => Some(&mut self.chaos[index]),
            Origin::OtherAction => None,
        }
    }

    /// Records that an action has changed something, and counts it if it is a fault.
    pub(crate) fn record_effect(&mut self, origin: Origin, family: Option<Family>) {
        if let Some(family) = family {
            self.faults_by_kind[family as usize] += 1;
        }
        if let Some(report) = self.of(origin) {
            report.no_effect = None;
        }
    }

    pub(crate) fn begin_idle(&mut self, origin: Origin, family: Option<Family>) -> IdleAction {
        self.idle_actions.push((origin, family));
        IdleAction(self.idle_actions.len() - 1)
    }

    /// Like [`record_effect`](Self::record_effect), but counts the action only the first time.
    pub(crate) fn record_late_effect(&mut self, action: IdleAction) {
        let (origin, family) = &mut self.idle_actions[action.0];
        let family = family.take();
        let origin = *origin;
        self.record_effect(origin, family);
    }

    pub(crate) fn record_idle_step(&mut self, action: IdleAction, reason: NoEffect) {
        self.record_no_effect(self.idle_actions[action.0].0, reason);
    }

    /// Records what an entry of the timeline waits for on `node`, in place of what it waited for before.
    pub(crate) fn record_wait(&mut self, origin: Origin, node: NodeId, wait: ActionWait) {
        if let Origin::Timeline(index) = origin {
            let waits = &mut self.timeline[index].waits;
            waits.retain(|(other, _)| *other != node);
            waits.push((node, wait));
        }
    }

    /// Records that the event of an entry waits in the inbox of `node`.
    pub(crate) fn begin_inbox_wait(&mut self, index: usize, node: NodeId, obstacle: InboxObstacle) {
        self.record_wait(Origin::Timeline(index), node, ActionWait::Inbox { obstacle, is_in_vain: true });
        self.open_waits.push((index, node, obstacle));
    }

    pub(crate) fn end_inbox_waits(&mut self, node: NodeId, obstacle: InboxObstacle) {
        while let Some(position) =
            self.open_waits.iter().position(|wait| (wait.1, wait.2) == (node, obstacle))
        {
            let (index, ..) = self.open_waits.swap_remove(position);
            self.record_wait(
                Origin::Timeline(index),
                node,
                ActionWait::Inbox { obstacle, is_in_vain: false },
            );
        }
    }

    /// Records that a crash has emptied the inbox of `node`.
    pub(crate) fn abandon_inbox_waits(&mut self, node: NodeId) {
        self.open_waits.retain(|(_, other, _)| *other != node);
    }

    pub(crate) fn record_no_effect(&mut self, origin: Origin, reason: NoEffect) {
        if let Some(report) = self.of(origin) {
            report.no_effect = report.no_effect.min(Some(reason));
        }
    }
}
