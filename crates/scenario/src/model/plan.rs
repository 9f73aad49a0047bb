//! The plan that the simulator runs: a scenario with every random value sampled.
//!
//! The scenario module builds plans from files, and tests build them directly. Only per-event
//! values, such as latencies, random faults and targets, are still sampled during the run.

pub use crate::model::action::degradation::{LinkEffect, LinkFault, Slowdown};
pub use crate::model::action::message_trigger::{MessageStage, MessageTrigger};
pub use crate::model::action::node_names::{NodeNames, NodeReference, TargetField};
pub use crate::model::action::{
    Action, AdminRequest, ClientMessage, Direction, Endpoint, Interference, LateMessagePlan, LossDetection,
    MembershipChange, MessageFilter, MessageSelector, Nth, ScriptedRequest, Target, Throttle,
};
pub use crate::model::bound::Bound;
pub use crate::model::capacity::CapacityPlan;
pub use crate::model::claims::{Claim, Quantifier};
pub use crate::model::clients::{ClientRetries, DEFAULT_CLIENT_TIMEOUT, DEFAULT_OUTAGE_THRESHOLD};
pub use crate::model::geography::{ClientPlace, Geography};
pub use crate::model::timeline::{Awaited, Chaos, ChaosTrigger, FaultChoice, TimelineEntry, Trigger};
pub use crate::releases::{Release, ReleasePlan};

use crate::model::action::Family;
use crate::model::measure::{Measure, MeasureBound};
use crate::predicate::StateDependencies;
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use std::collections::BTreeMap;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Nanos, Term};

/// Everything that one run needs, except for the code of the system under test.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Plan {
    /// The name of the scenario.
    pub name: String,
    /// The random seed of the run.
    pub seed: u64,
    /// The number of nodes, from 1 to 63. All of them are voters unless [`MEMBERS_OPTION`] is set.
    pub nodes: u8,
    /// How long to inject faults and run clients, in virtual time. Recovery follows.
    pub run_for: Nanos,
    /// The deadline for each stage of recovery. `None` means 20 times the max election timeout, plus
    /// time to clear the backlog.
    pub settle_within: Option<Nanos>,
    /// Whether to check that the cluster recovers after the faults end. A shrunk (minimized) failing run
    /// skips this check.
    pub settles: bool,
    /// The system under test.
    pub system: SystemConfig,
    /// Which nodes start on the system's previous release.
    pub releases: ReleasePlan,
    /// The timeouts of the cluster.
    pub timing: Timing,
    /// Network latency and faults.
    pub network: NetworkPlan,
    /// Fsync latency and crash behaviour.
    pub disk: DiskPlan,
    /// Clock drift and offset.
    pub clock: ClockPlan,
    /// The nodes' initial persisted state. If several elements list the same node, the last one applies.
    /// Unlisted nodes start with an empty disk.
    pub stored: Vec<InitialState>,
    /// The client workload.
    pub clients: Vec<ClientPlan>,
    /// How the clients look for the leader.
    pub client_retries: ClientRetries,
    /// Where the nodes and the clients are.
    pub geography: Geography,
    /// The sizes and rates, if the run models them.
    pub capacity: Option<CapacityPlan>,
    /// False if the end of a fault also ends the similar faults of its nodes.
    pub compose_faults: bool,
    /// Whether reads may be stale once a clock has broken the assumption of leases.
    pub allow_stale_reads: bool,
    /// The scripted actions. Traces number them in this order.
    pub timeline: Vec<TimelineEntry>,
    /// The sources of random faults, each with its own trigger and weighted choice of faults.
    pub chaos: Vec<Chaos>,
    /// The metrics to record.
    pub measures: Vec<Measure>,
    /// Longer outages count as downtime.
    pub outage_threshold: Nanos,
    /// The expectations, in the order of the scenario.
    pub expect: Vec<Claim>,
    /// Whether the scenario may run with any seed. If true, `sometimes` expectations are evaluated over
    /// all runs together instead of in each run.
    pub free: bool,
    /// The random values sampled for this seed, as (JSON path in the scenario file, value as text).
    pub drawn: Vec<(String, String)>,
}

impl Plan {
    /// Returns true for a scenario of the built-in suite, which is written for any Raft. Its triggers may not come in some.
    #[must_use]
    pub fn is_of_suite(&self) -> bool {
        self.name.starts_with("suite-")
    }

    /// Returns true if the plan needs the old release.
    #[must_use]
    pub fn has_two_releases(&self) -> bool {
        self.releases.old_nodes != 0 || self.actions().any(|action| matches!(action, Action::Upgrade(..)))
    }

    /// The bounds on measures that the plan expects.
    pub fn bounds(&self) -> impl Iterator<Item = MeasureBound> {
        self.expect
            .iter()
            .filter_map(|claim| if let Claim::Bound(bound) = claim { Some(*bound) } else { None })
    }

    /// Removes all expectations.
    #[must_use]
    pub fn without_expectations(mut self) -> Self {
        self.expect.clear();
        self
    }

    /// Removes the `sometimes` and `measured` expectations of a multi-seed plan, which are evaluated over
    /// all runs together. A plan with a fixed seed is unchanged.
    #[must_use]
    pub fn without_cross_seed_expectations(mut self) -> Self {
        if self.free {
            self.expect.retain(|claim| !claim.spans_seeds());
        }
        self
    }

    /// The initial cluster configuration, or `None` if membership changes are not enabled.
    #[must_use]
    pub fn initial_members(&self) -> Option<Membership> {
        let member_count =
            self.system.options.get(MEMBERS_OPTION).filter(|member_count| **member_count > 0)?;
        Some(Membership::with_first_voters(
            u32::try_from(*member_count).unwrap_or(u32::MAX).min(u32::from(self.nodes)),
        ))
    }

    /// Returns true if a timeline action selects a message by position, such as the third AppendEntries.
    /// Such a plan depends on the exact messages that one Raft implementation sends, and is meaningless
    /// for any other implementation.
    #[must_use]
    pub fn selects_nth_message(&self) -> bool {
        let selects_by_position = |timeline_entry: &TimelineEntry| {
            timeline_entry
                .action
                .message_selector()
                .is_some_and(|selector| selector.nth != Nth::Every && selector.client.is_none())
        };
        self.timeline.iter().any(selects_by_position)
    }

    /// Returns true if the plan expects a snapshot to be taken or installed. Such a plan depends on how
    /// one Raft implementation compacts its log; another implementation may take no snapshots.
    #[must_use]
    pub fn expects_snapshots(&self) -> bool {
        self.expect
            .iter()
            .any(|claim| claim.expects_marker(&[Marker::SnapshotTaken, Marker::SnapshotInstalled]))
    }

    /// The actions of the timeline, followed by the random ones, including those of weight 0.
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        let choices = self.chaos.iter().flat_map(|chaos| &chaos.pick);
        self.timeline.iter().map(|entry| &entry.action).chain(choices.map(|choice| &choice.action))
    }

    /// Like [`Plan::actions`], to change them.
    pub fn actions_mut(&mut self) -> impl Iterator<Item = &mut Action> {
        let choices = self.chaos.iter_mut().flat_map(|chaos| &mut chaos.pick);
        self.timeline
            .iter_mut()
            .map(|entry| &mut entry.action)
            .chain(choices.map(|choice| &mut choice.action))
    }

    /// Returns true if any action or its trigger depends on a coverage marker (an event counted during a run).
    #[must_use]
    pub fn waits_for_coverage_marker(&self) -> bool {
        let scripted = self.timeline.iter().filter_map(|entry| entry.trigger.condition());
        let mut conditions = scripted.chain(self.chaos.iter().filter_map(Chaos::condition));
        conditions.any(|condition| condition.dependencies().intersects(StateDependencies::COVERAGE_MARKERS))
            || self.actions().any(|action| *action == Action::ElectAfterRareEvent)
    }

    /// Returns true if the plan has a fault to which `compose_faults` applies.
    pub(crate) fn has_node_faults(&self) -> bool {
        use Family::{Crash, CrashMidStep, Drift, FailDisk, FillDisk, Pause, StallDisk, Wipe};
        self.actions().any(|action| {
            matches!(
                action.fault_kind(),
                Some(Crash | CrashMidStep | Drift | FailDisk | FillDisk | Pause | StallDisk | Wipe)
            ) || *action == Action::ElectAfterRareEvent
        })
    }

    /// Resets each setting that applies to nothing, as after the shrinker has removed nodes, clients or faults. A file
    /// leaves such a setting out, so a run must not depend on it.
    pub fn reset_idle_settings(&mut self) {
        if self.clients.is_empty() {
            self.client_retries = ClientRetries::default();
        }
        if !self.geography.describes(self) {
            self.geography = Geography::default();
        }
        self.compose_faults = self.compose_faults || !self.has_node_faults();
    }
}

/// Selects the system under test, its options and any planted bugs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SystemConfig {
    /// The name of the system, as shown by `whitewater list systems`.
    pub name: String,
    /// The option values by name. `true` and `false` in a scenario file become 1 and 0. The system under
    /// test should reject unknown options. In a plan, the name of a per-node option has a node prefix, as
    /// in `n3.entries_per_append`. The prefix is removed before the option is passed to the system.
    pub options: BTreeMap<String, u64>,
    /// The planted bugs, if any, joined with `+`. In a plan, a prefix limits a bug to one node:
    /// `votes-twice+n3.forgets-vote`.
    pub bug: Option<String>,
}

/// The options that enable extensions of basic Raft and mean the same in every implementation. These
/// options are kept when a scenario is run on another implementation, which must reject any that it
/// does not support.
pub const FEATURE_OPTIONS: [&str; 7] = [
    "pre_vote",
    "check_quorum",
    "read_index",
    "lease_reads",
    "lease_drift",
    MEMBERS_OPTION,
    "single_changes",
];

/// The options that a restart cannot change, because other nodes rely on their values.
pub const FIXED_OPTIONS: [&str; 3] = [MEMBERS_OPTION, "lease_reads", "lease_drift"];

/// The name of the system that runs an external program written in another language.
pub const EXTERNAL_SYSTEM: &str = "program";

/// The system option that enables membership changes. Its value N makes nodes n1 to nN the initial
/// configuration, and the other nodes start with no configuration. Without this option, membership
/// is fixed and includes all nodes.
pub const MEMBERS_OPTION: &str = "members";

/// The timeouts of the cluster, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The shortest election timeout.
    pub election_timeout_min: Nanos,
    /// The longest election timeout.
    pub election_timeout_max: Nanos,
    /// The heartbeat interval.
    pub heartbeat: Nanos,
    /// Whether a program that can scale its clock leaves it unscaled. `None` runs like `Some(false)`, but is not saved.
    pub real_time: Option<bool>,
}

impl Timing {
    /// The timeouts of a scenario that sets none.
    pub const DEFAULT: Self = Self {
        election_timeout_min: 150_000_000,
        election_timeout_max: 300_000_000,
        heartbeat: 50_000_000,
        real_time: None,
    };
}

/// The latency and fault probabilities of a network link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LinkPlan {
    /// The one-way latency, in nanoseconds.
    pub latency: Distribution,
    /// The probability that a message is lost.
    pub loss: Chance,
    /// The probability that a message is duplicated.
    pub duplicate: Chance,
    /// The probability that a message is delayed so that later ones overtake it.
    /// [`Chance::ORDERED_LINK`] makes the link one direction of an ordered connection, like TCP.
    pub reorder: Chance,
}

impl LinkPlan {
    /// Creates a link that does not lose, duplicate or deliberately reorder messages.
    #[must_use]
    pub fn reliable(latency: Distribution) -> Self {
        Self { latency, loss: Chance::NEVER, duplicate: Chance::NEVER, reorder: Chance::NEVER }
    }

    /// Makes the link one direction of an ordered connection, which never duplicates messages.
    #[must_use]
    pub fn in_order(self) -> Self {
        Self { duplicate: Chance::NEVER, reorder: Chance::ORDERED_LINK, ..self }
    }

    /// Returns true if the link belongs to an ordered connection.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.reorder == Chance::ORDERED_LINK
    }
}

/// The behaviour of all network links.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetworkPlan {
    /// The default link settings, used for every link that has no override in `links`.
    pub all: LinkPlan,
    /// Per-link overrides, as (sender bitmask, receiver bitmask, link settings). If several match a link,
    /// the last one applies.
    pub links: Vec<(u64, u64, LinkPlan)>,
    /// How much latency varies between links. Each direction of each link is scaled by a factor between
    /// 1 - asymmetry and 1 + asymmetry, sampled once per run.
    pub asymmetry: Chance,
}

impl NetworkPlan {
    /// Makes every link an ordered connection.
    #[must_use]
    pub fn in_order(self) -> Self {
        let links = self.links.into_iter().map(|(from, to, link)| (from, to, link.in_order()));
        Self { all: self.all.in_order(), links: links.collect(), asymmetry: self.asymmetry }
    }

    /// Returns true if the network uses ordered connections.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.all.is_ordered()
    }
}

/// Disk behaviour, the same for all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DiskPlan {
    /// The fsync latency, in nanoseconds.
    pub sync: Distribution,
    /// Which unsynced writes survive a crash.
    pub crash_leaves: CrashMode,
    /// Whether a crash may leave part of a record.
    pub partial_writes: bool,
}

/// Which unsynced writes survive a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CrashMode {
    /// A random prefix of the unsynced writes survives, possibly followed by a torn write.
    #[default]
    Some,
    /// No unsynced write survives.
    Nothing,
    /// All unsynced writes survive, as when the process crashes but the machine does not.
    All,
    /// A random subset of the unsynced writes survives, so a later write may survive without an earlier
    /// one. This is outside the default fault model, and is for systems that do not rely on write order.
    Any,
}

/// Bounds on clock error. Each node's rate and offset are sampled once per run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClockPlan {
    /// How much faster or slower than virtual time a clock may run, in parts per million.
    pub drift_ppm: u32,
    /// How far ahead of virtual time a clock may start, in nanoseconds.
    pub offset_max: Nanos,
}

/// The persisted state of some nodes at the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct InitialState {
    /// The nodes, as a bitmask.
    pub nodes: u64,
    /// The current term.
    pub term: Term,
    /// The term of each log entry, starting at index 1. Entries with the same index and term are
    /// identical on all nodes.
    pub log: Vec<Term>,
}

/// A group of identical clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientPlan {
    /// The number of clients.
    pub count: u32,
    /// When a client sends its next request.
    pub pace: ClientPacing,
    /// The number of keys, at least 1.
    pub keys: u32,
    /// The probability that a request is a read.
    pub reads: Chance,
    /// The probability that a request goes to the first (hot) key. Other requests choose uniformly among
    /// all keys.
    pub skew: Chance,
    /// How long a client waits for a response before it retries on another node, in nanoseconds.
    pub timeout: Nanos,
}

/// When a client sends its next request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClientPacing {
    /// Open loop: the interval between requests, regardless of responses.
    Every(Distribution),
    /// Closed loop: the delay between a response and the next request.
    Think(Distribution),
}

impl ClientPlan {
    /// Creates open-loop clients that write to one of four keys at a fixed interval.
    #[must_use]
    pub fn writers(client_count: u32, interval: Nanos) -> Self {
        Self {
            count: client_count,
            pace: ClientPacing::Every(Distribution::constant(interval)),
            keys: 4,
            reads: Chance::NEVER,
            skew: Chance::NEVER,
            timeout: 500_000_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_is_ordered_only_when_explicitly_configured() {
        let reliable_link = LinkPlan::reliable(Distribution::constant(1));
        assert!(!reliable_link.is_ordered());
        let ordered_link =
            LinkPlan { duplicate: Chance::ALWAYS, reorder: Chance::ALWAYS, ..reliable_link }.in_order();
        assert!(ordered_link.is_ordered());
        assert_eq!((ordered_link.duplicate, ordered_link.reorder.happens(0, 12)), (Chance::NEVER, false));
    }
}
