//! The plan that the simulator runs: a scenario with every random value sampled.
//!
//! The scenario module builds plans from files, and tests build them directly. Only per-event
//! values, such as latencies, random faults and targets, are still sampled during the run.

pub use crate::model::action::{
    Action, AdminRequest, Annotated, Direction, Endpoint, Interference, MembershipChange, MessageFilter,
    MessageSelector, Nth, Quantifier, ScriptedRequest, Straggle, Target, TrafficAction,
};

use crate::measure::Measure;
use crate::predicate::Predicate;
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use std::collections::BTreeMap;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Nanos, Term};

#[doc(hidden)]
pub use crate::compat::plan::*;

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
    /// Whether to check that the cluster recovers. A shrunk run skips recovery.
    pub settles: bool,
    /// The system under test.
    pub system: SystemConfig,
    /// The timeouts of the cluster.
    pub timing: Timing,
    /// Network latency and faults.
    pub network: NetworkPlan,
    /// Fsync latency and crash behaviour.
    pub disk: DiskPlan,
    /// Clock drift and offset.
    pub clock: ClockPlan,
    /// The initial persisted state. The last entry for a node wins; unlisted nodes start empty.
    pub stored: Vec<InitialState>,
    /// The client workload.
    pub clients: Vec<ClientPlan>,
    /// The scripted actions.
    pub timeline: Vec<TimelineEntry>,
    /// The streams of random faults.
    pub chaos: Vec<Chaos>,
    /// The metrics to record.
    pub measures: Vec<Measure>,
    /// What must hold in addition to safety.
    pub expect: Vec<Expect>,
    /// Whether the scenario runs with many seeds, so that `sometimes` is evaluated over all of them.
    pub free: bool,
    /// The values sampled for this seed, as (path in the file, value as text).
    pub drawn: Vec<(String, String)>,
}

impl Plan {
    /// The initial configuration, if membership changes are enabled.
    #[must_use]
    pub fn initial_members(&self) -> Option<Membership> {
        let count = self.system.options.get(MEMBERS_OPTION).filter(|count| **count > 0)?;
        Some(Membership::of_first(u32::try_from(*count).unwrap_or(u32::MAX).min(u32::from(self.nodes))))
    }

    /// Returns true if an action selects a message by its position. Such a plan depends on the exact
    /// messages that its system sends, and is meaningless on another system.
    #[must_use]
    pub fn selects_nth_message(&self) -> bool {
        let selects_nth =
            |entry: &TimelineEntry| entry.act.messages().is_some_and(|messages| messages.nth != Nth::Every);
        self.timeline.iter().any(selects_nth)
    }

    /// Returns true if the plan expects snapshots. Such a plan depends on the log of its system, and another system may
    /// take no snapshots.
    #[must_use]
    pub fn expects_snapshots(&self) -> bool {
        self.expect
            .iter()
            .any(|expect| expect.expects_marker(&[Marker::SnapshotTaken, Marker::SnapshotInstalled]))
    }
}

/// Selects the system under test, its options and any planted bugs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SystemConfig {
    /// The name of the system, as shown by `whitewater list systems`.
    pub name: String,
    /// Option values by name; `true` and `false` in a scenario arrive as 1 and 0. A system should reject
    /// unknown options. In a plan, a per-node option has a prefix, as in `n3.entries_per_append`, which is
    /// removed before the system sees it.
    pub options: BTreeMap<String, u64>,
    /// The planted bugs, if any, joined with `+`. In a plan, a prefix limits a bug to one node:
    /// `votes-twice+n3.forgets-vote`.
    pub bug: Option<String>,
}

/// The options that enable extensions of basic Raft and mean the same in every system. They are
/// kept when a scenario runs on another system, which rejects those it does not support.
pub const FEATURES: [&str; 7] = [
    "pre_vote",
    "check_quorum",
    "read_index",
    "lease_reads",
    "lease_drift",
    MEMBERS_OPTION,
    "single_changes",
];

/// The name of the system that runs an external program written in another language.
pub const EXTERNAL_SYSTEM: &str = "program";

/// The option that sets the size of the initial configuration, starting at n1. The other nodes
/// start with no configuration. Without this option, membership is fixed and includes all nodes.
pub const MEMBERS_OPTION: &str = "members";

/// A deprecated alias of [`SystemConfig`].
#[deprecated(note = "use `SystemConfig`")]
pub type SystemChoice = SystemConfig;

/// The timeouts of the cluster, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The shortest election timeout.
    pub election_timeout_min: Nanos,
    /// The longest election timeout.
    pub election_timeout_max: Nanos,
    /// The heartbeat interval.
    pub heartbeat: Nanos,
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
    /// [`Chance::RULED_OUT`] makes the link one direction of an ordered connection, like TCP.
    pub reorder: Chance,
}

impl LinkPlan {
    /// Creates a link without loss, duplication or extra reordering.
    #[must_use]
    pub fn reliable(latency: Distribution) -> Self {
        Self { latency, loss: Chance::NEVER, duplicate: Chance::NEVER, reorder: Chance::NEVER }
    }

    /// Makes the link one direction of an ordered connection, which never duplicates messages.
    #[must_use]
    pub fn in_order(self) -> Self {
        Self { duplicate: Chance::NEVER, reorder: Chance::RULED_OUT, ..self }
    }

    /// Returns true if the link belongs to an ordered connection.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.reorder == Chance::RULED_OUT
    }
}

/// The behaviour of all network links.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetworkPlan {
    /// The default for links that `links` does not override.
    pub all: LinkPlan,
    /// Overrides, as (sender bitmask, receiver bitmask, link). The last match wins.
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
}

/// Which unsynced writes survive a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CrashMode {
    /// A random prefix, possibly followed by a torn write.
    #[default]
    Some,
    /// None of them.
    Nothing,
    /// All of them: the process crashes, but not the machine.
    All,
    /// A random subset: a later write may survive without an earlier one. This is outside the default
    /// fault model, and is for systems that do not rely on write order.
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
    /// The term of each entry of the log, from index 1. Entries with equal index and term are equal.
    pub log: Vec<Term>,
}

/// A group of identical clients.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientPlan {
    /// The number of clients.
    pub count: u32,
    /// When a client sends its next request.
    pub pace: Pace,
    /// The number of keys, at least 1.
    pub keys: u32,
    /// The probability that a request is a read.
    pub reads: Chance,
    /// The probability that a request is for the first key. Otherwise all keys are equally likely.
    pub skew: Chance,
    /// How long a client waits for a response before it retries on another node, in nanoseconds.
    pub timeout: Nanos,
}

/// When a client sends its next request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Pace {
    /// Open loop: the interval between requests, regardless of responses.
    Every(Distribution),
    /// Closed loop: the delay between a response and the next request.
    Think(Distribution),
}

impl ClientPlan {
    /// Creates open-loop clients that write to one of four keys at a fixed interval.
    #[must_use]
    pub fn writers(count: u32, interval: Nanos) -> Self {
        Self {
            count,
            pace: Pace::Every(Distribution::constant(interval)),
            keys: 4,
            reads: Chance::NEVER,
            skew: Chance::NEVER,
            timeout: 500_000_000,
        }
    }
}

/// A scripted action and its trigger.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TimelineEntry {
    /// The trigger of the action.
    pub due: Trigger,
    /// The action to run.
    pub act: Action,
    /// The duration after which the action is undone, if any.
    pub lasts: Option<Nanos>,
    /// Whether the fault stays active during recovery.
    pub standing: bool,
    /// A comment that appears in the trace when the action runs.
    pub note: Option<String>,
}

/// When a timeline entry runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// At this virtual time.
    At(Nanos),
    /// This long after the predicate holds. It is evaluated only after the previous entry has run.
    When(Predicate, Nanos),
    /// This long after the predicate holds. It is evaluated from the start of the run.
    Whenever(Predicate, Nanos),
}

impl Trigger {
    /// The predicate and the delay after it becomes true, or `None` for a fixed time.
    #[must_use]
    pub fn condition(&self) -> Option<(&Predicate, Nanos)> {
        match self {
            Self::At(_) => None,
            Self::When(predicate, delay) | Self::Whenever(predicate, delay) => Some((predicate, *delay)),
        }
    }
}

/// Random faults: one entry of a scenario's `chaos`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Chaos {
    /// The trigger of the faults.
    pub pace: ChaosTrigger,
    /// The faults to choose from. Kinds that swarm testing disabled in this run have weight 0.
    pub pick: Vec<FaultChoice>,
}

/// When random faults are injected.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ChaosTrigger {
    /// Repeatedly, with this interval in nanoseconds.
    Every(Distribution),
    /// Each time the predicate becomes true, after this delay in nanoseconds.
    When(Predicate, Distribution),
}

/// One weighted choice in a stream of random faults.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FaultChoice {
    /// How often the fault is chosen, relative to the others; 0 means never.
    pub weight: u32,
    /// The action to run.
    pub act: Action,
    /// How long the fault lasts before it is undone. `None` means until recovery begins.
    pub lasts: Option<Distribution>,
}

/// Something that must hold in addition to safety.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Expect {
    /// This property is violated.
    Violates(whitewater_check::property::Property),
    /// A leader is elected within this time from the start, in nanoseconds.
    LeaderWithin(Nanos),
    /// At least this many client commands are committed by the end.
    CommittedAtLeast(u64),
    /// The predicate holds at the end of the run, after recovery.
    Finally(Predicate),
    /// The predicate holds after some step; over many seeds, in at least one of them.
    Sometimes(Predicate),
    /// The predicate is false after every step.
    Never(Predicate),
    /// A quantile of the measured values is within a bound.
    Measured {
        /// The metric.
        measure: Measure,
        /// The percentile: 50 is the median and 100 the max.
        percent: u8,
        /// The bound.
        bound: Bound,
    },
}

impl Expect {
    /// Returns true if this expects one of these markers to occur.
    pub(crate) fn expects_marker(&self, markers: &[Marker]) -> bool {
        let Self::Sometimes(Predicate::Marker { name, .. }) = self else { return false };
        markers.iter().any(|marker| marker.name() == *name)
    }
}

/// A bound on a measured value, in the unit of its measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bound {
    /// An inclusive upper bound.
    AtMost(u64),
    /// An inclusive lower bound.
    AtLeast(u64),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_keeps_order_only_if_it_was_made_ordered() {
        let reliable = LinkPlan::reliable(Distribution::constant(1));
        assert!(!reliable.is_ordered());
        let ordered = LinkPlan { duplicate: Chance::ALWAYS, reorder: Chance::ALWAYS, ..reliable }.in_order();
        assert!(ordered.is_ordered());
        assert_eq!((ordered.duplicate, ordered.reorder.happens(0, 12)), (Chance::NEVER, false));
    }
}
