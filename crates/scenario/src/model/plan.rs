//! A plan: a scenario in which every open value has been drawn. It is what the world runs.
//!
//! The scenario module makes plans from files, and tests make them by hand. During a run only what differs from event
//! to event is still drawn, such as latencies, random faults and targets.

pub use crate::model::action::{
    Act, Annotated, Ask, Change, Direction, Endpoint, Interference, MessagePick, Messages, Nth, Order,
    Quantifier, Straggle, Target, Traffic,
};

use crate::measure::Measure;
use crate::predicate::Predicate;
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
    /// The seed of all random draws in the run.
    pub seed: u64,
    /// How many nodes the cluster has, from 1 to 63. All of them vote.
    pub nodes: u8,
    /// How long faults and clients continue, in virtual time. The settle phase comes after that.
    pub run_for: Nanos,
    /// How long each stage of the settle phase may take. `None` means twenty times the longest election timeout, plus
    /// the time for the backlog.
    pub settle_within: Option<Nanos>,
    /// Whether the cluster has to settle after that. A minimised run has no settle phase: it just ends.
    pub settles: bool,
    /// The system under test.
    pub system: SystemConfig,
    /// The timeouts of the cluster.
    pub timing: Timing,
    /// How messages travel.
    pub network: NetworkPlan,
    /// How disks behave.
    pub disk: DiskPlan,
    /// How clocks run.
    pub clock: ClockPlan,
    /// What disks hold at the start. If several entries name the same node, the last one counts. All other disks are
    /// empty.
    pub stored: Vec<Stored>,
    /// The clients, and what they ask for.
    pub clients: Vec<ClientPlan>,
    /// The acts that the scenario lists.
    pub timeline: Vec<TimelineAct>,
    /// Faults that the nemesis draws.
    pub chaos: Vec<Chaos>,
    /// What is measured.
    pub measures: Vec<Measure>,
    /// What must hold in addition to safety.
    pub expect: Vec<Expect>,
    /// Whether the scenario is meant for many seeds, so that `sometimes` is judged over all of them.
    pub free: bool,
    /// The values that were drawn for this seed: the path in the file, and the value as text.
    pub drawn: Vec<(String, String)>,
}

impl Plan {
    /// The members that the cluster begins with, if it can change them.
    #[must_use]
    pub fn founders(&self) -> Option<Membership> {
        let count = self.system.options.get(MEMBERS).filter(|count| **count > 0)?;
        Some(Membership::of_first(u32::try_from(*count).unwrap_or(u32::MAX).min(u32::from(self.nodes))))
    }

    /// Returns true if an act picks a message by its number. Such a plan depends on the messages of its system, and
    /// means nothing on another system.
    #[must_use]
    pub fn counts_messages(&self) -> bool {
        let counts =
            |act: &TimelineAct| act.act.messages().is_some_and(|messages| messages.nth != Nth::Every);
        self.timeline.iter().any(counts)
    }

    /// Returns true if the plan expects snapshots. Such a plan depends on the log of its system, and another system may
    /// take no snapshots.
    #[must_use]
    pub fn expects_snapshots(&self) -> bool {
        self.expect.iter().any(|one| one.waits_for(&[Marker::SnapshotTaken, Marker::SnapshotInstalled]))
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

/// The options that mean the same in every system that has them: features that the paper's basic algorithm does not have.
/// A scenario that switches one on keeps it on another system, which refuses it if it lacks the feature.
pub const FEATURES: [&str; 7] =
    ["pre_vote", "check_quorum", "read_index", "lease_reads", "lease_drift", MEMBERS, "single_changes"];

/// The name of the system that is a program in another language.
pub const PROGRAM: &str = "program";

/// The option for the number of nodes that the cluster begins with: n1 and up. The others are machines that know nobody.
/// Without this option, all nodes are members for ever.
pub const MEMBERS: &str = "members";

/// The former name of [`SystemConfig`].
#[deprecated(note = "use `SystemConfig`")]
pub type SystemChoice = SystemConfig;

/// The timeouts of the cluster, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// The shortest election timeout.
    pub election_timeout_min: Nanos,
    /// The longest election timeout.
    pub election_timeout_max: Nanos,
    /// The time between two heartbeats of a leader.
    pub heartbeat: Nanos,
}

/// How messages travel on a link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LinkPlan {
    /// How long a message travels, in nanoseconds.
    pub latency: Distribution,
    /// The probability that a message is lost.
    pub loss: Chance,
    /// The probability that a second copy of a message arrives.
    pub duplicate: Chance,
    /// The probability that a message is delayed so that later ones overtake it. If it is [`Chance::RULED_OUT`], the
    /// link is half of a connection that keeps order, as TCP does.
    pub reorder: Chance,
}

impl LinkPlan {
    /// A link that loses nothing.
    #[must_use]
    pub fn reliable(latency: Distribution) -> Self {
        Self { latency, loss: Chance::NEVER, duplicate: Chance::NEVER, reorder: Chance::NEVER }
    }

    /// The same link, as half of a connection that keeps order. No message comes twice there.
    #[must_use]
    pub fn in_order(self) -> Self {
        Self { duplicate: Chance::NEVER, reorder: Chance::RULED_OUT, ..self }
    }

    /// Returns true if the link is half of a connection that keeps order.
    #[must_use]
    pub fn keeps_order(&self) -> bool {
        self.reorder == Chance::RULED_OUT
    }
}

/// How messages travel in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetworkPlan {
    /// The plan of every link that is not in `links`.
    pub all: LinkPlan,
    /// Links with plans of their own, as (senders, receivers, plan) with sets of nodes as bits. If several match, the
    /// last one counts.
    pub links: Vec<(u64, u64, LinkPlan)>,
    /// How much links differ. The latency of each direction between two nodes is multiplied by a factor of its own,
    /// drawn once, from one minus this to one plus this.
    pub asymmetry: Chance,
}

impl NetworkPlan {
    /// The same network, in which all nodes talk over connections that keep order.
    #[must_use]
    pub fn in_order(self) -> Self {
        let links = self.links.into_iter().map(|(from, to, link)| (from, to, link.in_order()));
        Self { all: self.all.in_order(), links: links.collect(), asymmetry: self.asymmetry }
    }

    /// Returns true if nodes talk over connections that keep order.
    #[must_use]
    pub fn keeps_order(&self) -> bool {
        self.all.keeps_order()
    }
}

/// How disks behave.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DiskPlan {
    /// How long one sync takes, in nanoseconds.
    pub sync: Distribution,
    /// What a crash leaves of records that were written and not synced.
    pub crash_leaves: CrashLeaves,
}

/// What a crash leaves of records that were written and not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CrashLeaves {
    /// A random number of the first ones, and perhaps a part of the next one.
    #[default]
    Some,
    /// None of them.
    Nothing,
    /// All of them: the process crashes, but not the machine.
    All,
    /// Any of them: a later one may survive without an earlier one. Raft nodes are promised that this does not happen, so
    /// it is for systems that do not depend on it.
    Any,
}

/// The clocks of the nodes. The rate and the offset of each clock are drawn once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClockPlan {
    /// How much faster or slower than virtual time a clock may run, in parts per million.
    pub drift_ppm: u32,
    /// How far ahead of virtual time a clock may start, in nanoseconds.
    pub offset_max: Nanos,
}

/// What some disks hold at the start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Stored {
    /// The nodes, as bits.
    pub nodes: u64,
    /// The current term.
    pub term: Term,
    /// The term of each entry of the log, from index 1. Entries with equal index and term are equal.
    pub log: Vec<Term>,
}

/// A group of clients that behave alike.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClientPlan {
    /// How many clients there are.
    pub count: u32,
    /// When a client sends its next request.
    pub pace: Pace,
    /// How many keys the clients use, at least 1.
    pub keys: u32,
    /// The probability that a request is a read.
    pub reads: Chance,
    /// The probability that a request is for the first key. Otherwise all keys are equally likely.
    pub skew: Chance,
    /// How long a client waits for an answer before it sends the same request to another node, in nanoseconds.
    pub timeout: Nanos,
}

/// When a client sends its next request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Pace {
    /// Open loop: this long after the last request, answered or not.
    Every(Distribution),
    /// Closed loop: this long after the last answer.
    Think(Distribution),
}

impl ClientPlan {
    /// Clients that write to one of four keys at fixed intervals, answered or not.
    #[must_use]
    pub fn writers(count: u32, every: Nanos) -> Self {
        Self {
            count,
            pace: Pace::Every(Distribution::constant(every)),
            keys: 4,
            reads: Chance::NEVER,
            skew: Chance::NEVER,
            timeout: 500_000_000,
        }
    }
}

/// One act of a timeline.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TimelineAct {
    /// When the act is due.
    pub due: Due,
    /// What is done.
    pub act: Act,
    /// After how much time the act is undone, if it is.
    pub lasts: Option<Nanos>,
    /// Whether the act stays in force when the cluster settles.
    pub standing: bool,
    /// A remark that the trace shows when the act is done.
    pub note: Option<String>,
}

/// When an act is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Due {
    /// At this virtual time.
    At(Nanos),
    /// This long after the predicate holds. The predicate is checked once the previous act has been done.
    When(Predicate, Nanos),
    /// This long after the predicate holds. The predicate is checked from the start, whatever the acts before do.
    Whenever(Predicate, Nanos),
}

impl Due {
    /// The predicate that the act waits for, and the time from then to the act; `None` for an act at a fixed time.
    #[must_use]
    pub fn condition(&self) -> Option<(&Predicate, Nanos)> {
        match self {
            Self::At(_) => None,
            Self::When(predicate, after) | Self::Whenever(predicate, after) => Some((predicate, *after)),
        }
    }
}

/// Random faults: one entry of a scenario's `chaos`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Chaos {
    /// When the faults happen.
    pub pace: Strikes,
    /// The faults to choose from. A kind that swarm mode has switched off in this run has weight 0.
    pub pick: Vec<Pick>,
}

/// When random faults happen.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Strikes {
    /// Again and again, with this time between two faults, in nanoseconds.
    Every(Distribution),
    /// Each time the predicate becomes true, and this long after that, in nanoseconds.
    When(Predicate, Distribution),
}

/// A fault that the nemesis may choose.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pick {
    /// How often the fault is chosen, relative to the others; 0 means never.
    pub weight: u32,
    /// What is done.
    pub act: Act,
    /// How long the fault lasts before it is undone. `None` means until the settle phase.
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
    /// The predicate holds at the end, after the settle phase.
    Finally(Predicate),
    /// The predicate holds after some step; over many seeds, in at least one of them.
    Sometimes(Predicate),
    /// The predicate holds after no step.
    Never(Predicate),
    /// A quantile of the measured values is within a bound.
    Measured {
        /// What was measured.
        measure: Measure,
        /// The quantile in percent: 50 is the median, 100 the greatest value.
        percent: u8,
        /// The bound.
        bound: Bound,
    },
}

impl Expect {
    /// Returns true if this expects one of these markers to occur.
    pub(crate) fn waits_for(&self, markers: &[Marker]) -> bool {
        let Self::Sometimes(Predicate::Marker { name, .. }) = self else { return false };
        markers.iter().any(|marker| marker.name() == *name)
    }
}

/// A bound on a measured value, in the unit of its measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bound {
    /// At most this.
    AtMost(u64),
    /// At least this.
    AtLeast(u64),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_keeps_order_only_if_it_was_made_ordered() {
        let reliable = LinkPlan::reliable(Distribution::constant(1));
        assert!(!reliable.keeps_order());
        let ordered = LinkPlan { duplicate: Chance::ALWAYS, reorder: Chance::ALWAYS, ..reliable }.in_order();
        assert!(ordered.keeps_order());
        assert_eq!((ordered.duplicate, ordered.reorder.happens(0, 12)), (Chance::NEVER, false));
    }
}
