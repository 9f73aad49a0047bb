//! A film is a recording of one run. It shows the state of every node at any moment, and finds the moment at which a
//! value was last written.
//!
//! The recorder looks at the cluster after every step and every act, and stores only what has changed. The trace is
//! added at the end of the run. So a film needs about as much memory as the trace, and not a copy of every log at every
//! moment.
//!
//! | what | file |
//! |---|---|
//! | one node: its state and its logs over time | [`reel`] |
//! | the trace, indexed by step, and the path of each message | [`tape`] |
//! | the spectator that records the run | `recorder` |
//! | the details for which a failing run is recorded again | `second_pass` |

pub(crate) mod node_log;
mod recorder;
pub mod reel;
mod second_pass;
pub mod tape;

pub use crate::recording::node_log::run_with_log;

pub(crate) use crate::recording::recorder::ConditionHistory;

use crate::recording::recorder::{Camera, Detail, Recorder};
use crate::recording::reel::{Frame, Plight, Reel, Timers};
use crate::recording::tape::Tape;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_check::statement::Evidence;
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{CrashLeaves, Plan};
use whitewater_sim::contents::Content;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Keep, NodeLog, Record};
use whitewater_sim::verdict::Verdict;

/// A moment of a film, counted from 0: the end of a step, or an act on the cluster.
pub type Moment = usize;

/// The facts about a moment that belong to no node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instant {
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The step that ended at this moment, and its node. `None` if the moment is an act on the cluster.
    pub ended: Option<(u32, NodeId)>,
    /// The number of records in the trace up to this moment.
    pub noted: usize,
}

/// A recording of one run.
#[derive(Clone, Debug)]
pub struct Film {
    moments: Vec<Instant>,
    /// Every step that ended, with its node and its moment, in order.
    ended: Vec<(u32, NodeId, Moment)>,
    reels: Vec<Reel>,
    tape: Tape,
    /// The bytes attached to each durable snapshot, by node and last index.
    snapshots: BTreeMap<(NodeId, Index), Vec<u8>>,
    /// For each node, its timers, each with the first moment for which they are valid.
    timers: Vec<Vec<(Moment, Timers)>>,
    /// For each leader, its final matchIndex for each peer and the moment at which it was set.
    matches: Vec<BTreeMap<NodeId, (Moment, Index)>>,
    /// The shortest election timeout.
    patience: Nanos,
    /// The longest election timeout.
    pub(crate) election_timeout_max: Nanos,
    /// Whether writes survive a crash without an fsync.
    pub(crate) keeps_writes: bool,
    /// Whether the writes that survive a crash are always the oldest ones.
    pub(crate) keeps_write_order: bool,
    /// The nodes that have the option `recover_wiped`, as a bit set.
    pub(crate) recovers_wiped: u64,
    /// The quorum sizes that the system declares.
    pub(crate) quorum_sizes: QuorumSizes,
    /// For each node.
    plights: Vec<Plight>,
    findings: Findings,
    mistakes: Vec<At>,
    leases: Leases,
    contents: Vec<Content>,
    log: NodeLog,
    /// For each node, the number of events in its inbox, each with the first moment at which it is valid.
    queue_lengths: Vec<Vec<(Moment, usize)>>,
    /// For each node, what its clock showed in each step that it began as leader.
    leader_clocks: Vec<Vec<(u32, Nanos)>>,
    /// The conditions of unmet expectations.
    conditions: Vec<ConditionHistory>,
}

/// Runs a plan and records a film of it. A failing plan is run twice if its explanation needs more detail.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn film(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Film), Unsupported> {
    shoot(runner, plan, settings, u32::MAX, Detail::default())
}

/// Like [`film()`], but ends the run after step `last` at the latest. With `Settings::goes_on` the film also shows what
/// happens after a violation, which otherwise ends the run. With the checks off it does not show the entries that a
/// snapshot has replaced.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn film_until(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last: u32,
) -> Result<(Verdict, Film), Unsupported> {
    shoot(runner, plan, settings, last, Detail { log: true, ..Detail::default() })
}

/// Like [`film()`], but also keeps what the records of the trace are about in full; see [`Film::content`].
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn film_in_full(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Film), Unsupported> {
    shoot(runner, plan, settings, u32::MAX, Detail { log: true, contents: true, ..Detail::default() })
}

fn shoot(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last: u32,
    detail: Detail,
) -> Result<(Verdict, Film), Unsupported> {
    let (verdict, film) = record_once(runner, plan.clone(), settings, last, detail.clone())?;
    let needed = second_pass::needed(&detail, &plan, &verdict, &film);
    if needed == detail {
        return Ok((verdict, film));
    }
    drop((verdict, film));
    record_once(runner, plan, settings, last, needed)
}

fn record_once(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last: u32,
    detail: Detail,
) -> Result<(Verdict, Film), Unsupported> {
    let patience = plan.timing.election_timeout_min;
    let election_timeout_max = plan.timing.election_timeout_max;
    let keeps_writes = plan.disk.crash_leaves == CrashLeaves::All;
    let keeps_write_order = plan.disk.crash_leaves != CrashLeaves::Any;
    let has_option =
        |node: &NodeId| plan.system.of_node(*node).options.get("recover_wiped").is_some_and(|on| *on != 0);
    let recovers_wiped = (0..plan.nodes).map(NodeId).filter(has_option).fold(0, |set, node| set | node.bit());
    let recorder = Rc::new(RefCell::new(Recorder::new(plan.nodes, &detail)));
    let camera = Camera { recorder: Rc::clone(&recorder), last, detail };
    let settings = Settings { keep: Keep::All, ..*settings };
    let verdict = runner.watched(plan, &settings, Box::new(camera))?;
    let film = recorder.take().developed(verdict.trace.clone());
    Ok((
        verdict,
        Film { patience, election_timeout_max, keeps_writes, keeps_write_order, recovers_wiped, ..film },
    ))
}

impl Film {
    /// The moments, in order. Empty if the runner shows no scenes.
    #[must_use]
    pub fn moments(&self) -> &[Instant] {
        &self.moments
    }

    /// The number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u8 {
        self.reels.len() as u8
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes()).map(NodeId)
    }

    /// The recorded states and logs of a node.
    #[must_use]
    pub fn reel(&self, node: NodeId) -> &Reel {
        &self.reels[node.slot()]
    }

    /// The trace, indexed by step.
    #[must_use]
    pub fn tape(&self) -> &Tape {
        &self.tape
    }

    /// The facts of the first finding of a property, as values.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        self.findings.evidence(property)
    }

    /// The steps at which a planted bug made a difference, if the system reports them. They are there to check
    /// explanations. An explanation must not use them.
    #[must_use]
    pub fn mistakes(&self) -> &[At] {
        &self.mistakes
    }

    /// Whether leaders may answer reads during a lease.
    #[must_use]
    pub fn leases(&self) -> Leases {
        self.leases
    }

    /// What the record at this position of the trace is about in full. `None` if there is nothing more to say.
    /// Only [`film_in_full`] always records this.
    #[must_use]
    pub fn content(&self, place: usize) -> Option<&Content> {
        let row = self.contents.binary_search_by_key(&place, |content| content.record).ok()?;
        self.contents.get(row)
    }

    /// The lines that the nodes logged. Only [`film_until`] and [`film_in_full`] always record them.
    #[must_use]
    pub fn log(&self) -> &NodeLog {
        &self.log
    }

    /// The bytes attached to a snapshot of a node. `None` if it never became durable.
    pub(crate) fn snapshot_metadata(&self, node: NodeId, index: Index) -> Option<&[u8]> {
        self.snapshots.get(&(node, index)).map(Vec::as_slice)
    }

    /// When a leader last changed its matchIndex for a peer, and the new value. `None` if it reports none.
    pub(crate) fn last_match(&self, leader: NodeId, peer: NodeId) -> Option<(Moment, Index)> {
        self.matches[leader.slot()].get(&peer).copied().filter(|(_, index)| *index > 0)
    }

    /// What a node's clock showed in one of its steps. `None` unless it began that step as leader.
    pub(crate) fn leader_clock(&self, node: NodeId, step: u32) -> Option<Nanos> {
        let clock = &self.leader_clocks[node.slot()];
        clock.binary_search_by_key(&step, |(step, _)| *step).ok().map(|row| clock[row].1)
    }

    /// The changes in the number of events that wait for a node, up to a moment.
    pub(crate) fn queue_lengths(&self, node: NodeId, until: Moment) -> &[(Moment, usize)] {
        let lengths = &self.queue_lengths[node.slot()];
        &lengths[..lengths.partition_point(|(moment, _)| *moment <= until)]
    }

    /// The history of the condition of the unmet expectation with this key.
    pub(crate) fn condition(&self, key: &str) -> Option<&ConditionHistory> {
        let ExpectationKind::Condition(quantifier, text) = ExpectationKind::of(key) else { return None };
        self.conditions.iter().find(|it| it.quantifier == quantifier && it.condition.to_string() == text)
    }

    /// The timers of a node at a moment.
    #[must_use]
    pub fn timers(&self, node: NodeId, moment: Moment) -> Timers {
        let timers = &self.timers[node.slot()];
        let until = timers.partition_point(|(from, _)| *from <= moment);
        until.checked_sub(1).map_or_else(Timers::default, |row| timers[row].1)
    }

    /// The shortest election timeout that a node may draw.
    #[must_use]
    pub fn patience(&self) -> Nanos {
        self.patience
    }

    /// What keeps a node from working at the end of the run. `None` if the runner did not show the end.
    #[must_use]
    pub fn plight(&self, node: NodeId) -> Option<Plight> {
        self.plights.get(node.slot()).copied()
    }

    /// The state of a node at a moment.
    #[must_use]
    pub fn frame(&self, node: NodeId, moment: Moment) -> Frame {
        self.reel(node).frame(moment)
    }

    /// The entry at an index of a node's log in memory, at a moment. `None` if there is no such entry or the node is
    /// down.
    #[must_use]
    pub fn entry(&self, node: NodeId, index: Index, moment: Moment) -> Option<Entry> {
        self.reel(node).memory.entry(index, moment)
    }

    /// The term of the entry at an index of a node's log in memory, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn term_at(&self, node: NodeId, index: Index, moment: Moment) -> Option<Term> {
        self.entry(node, index, moment).map(|entry| entry.term)
    }

    /// The entry at an index of a node's durable log, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn stored(&self, node: NodeId, index: Index, moment: Moment) -> Option<Entry> {
        self.reel(node).disk.entry(index, moment)
    }

    /// The index and the term of the last entry in a node's log in memory. Zeros if the log is empty.
    #[must_use]
    pub fn last(&self, node: NodeId, moment: Moment) -> (Index, Term) {
        let index = self.frame(node, moment).last_index;
        (index, self.entry(node, index, moment).map_or(0, |entry| entry.term))
    }

    /// The moment at which a step of a node ended. If the step never ended, the first moment at which it could have
    /// ended.
    #[must_use]
    pub fn end_of(&self, step: u32, node: NodeId) -> Moment {
        let row = self.ended.partition_point(|(of, by, _)| (*of, *by) < (step, node));
        let found = self.ended.get(row).filter(|(of, by, _)| (*of, *by) == (step, node));
        found.map(|(.., moment)| *moment).unwrap_or_else(|| {
            let place = self.tape.of_step(step).map(|(place, _)| place).next();
            place.map_or(0, |place| self.after(place))
        })
    }

    /// The first moment whose trace includes the record at this position, or else the last moment.
    #[must_use]
    pub fn after(&self, place: usize) -> Moment {
        let moment = self.moments.partition_point(|instant| instant.noted <= place);
        moment.min(self.moments.len().saturating_sub(1))
    }

    /// The last moment before the record at this position of the trace, or else the first moment.
    #[must_use]
    pub fn before(&self, place: usize) -> Moment {
        self.moments.partition_point(|instant| instant.noted <= place).saturating_sub(1)
    }

    /// The number of records in the trace up to a moment.
    #[must_use]
    pub fn noted(&self, moment: Moment) -> usize {
        self.moments.get(moment).map_or(0, |instant| instant.noted)
    }

    /// The event that began the step that ended at this moment, with its position in the trace. `None` if no step of
    /// this node ended there.
    #[must_use]
    pub fn event(&self, node: NodeId, moment: Moment) -> Option<(usize, &Record)> {
        let (step, of) = self.moments.get(moment)?.ended?;
        (of == node).then(|| self.tape.event(step)).flatten()
    }

    /// The time and step of a moment, as seen from this node.
    #[must_use]
    pub fn at(&self, node: NodeId, moment: Moment) -> At {
        let Some(instant) = self.moments.get(moment) else { return At { node, ..At::default() } };
        let own = instant.ended.filter(|(_, of)| *of == node).map(|(step, _)| step);
        let last = || self.tape.last_step(node, instant.noted);
        At { time: instant.time, step: own.unwrap_or_else(last), node }
    }
}
