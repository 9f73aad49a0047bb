//! Records one run, so that the state of every node can be queried at any moment, along with the
//! moment at which a value was last written.
//!
//! The recorder inspects the cluster after every step and action, and stores only the changes. The
//! trace is added at the end of the run. A recording thus needs about as much memory as the trace,
//! rather than a copy of every log at every moment.
//!
//! | subject | module |
//! |---|---|
//! | one node: its state and its logs over time | [`node_history`] |
//! | the trace, indexed by step, and the path of each message | [`indexed_trace`] |
//! | the observer that records the run | `recorder` |
//! | the details for which a failing run is recorded again | `second_pass` |

pub mod indexed_trace;
pub mod node_history;
pub(crate) mod node_log;
mod recorder;
mod second_pass;

pub use crate::recording::node_log::run_with_log;

pub(crate) use crate::recording::recorder::ConditionHistory;

use crate::recording::indexed_trace::IndexedTrace;
use crate::recording::node_history::{NodeFaults, NodeHistory, NodeState, Timers};
use crate::recording::recorder::{Detail, Recorder, RecordingObserver};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_check::statement::Evidence;
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{CrashMode, Plan};
use whitewater_sim::contents::Content;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::Leases;
use whitewater_sim::trace::{Keep, NodeLog, Record};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::recording::*;

/// The zero-based index of a point in a recording: the end of a step, or an action on the cluster.
pub type Moment = usize;

/// The cluster-wide data of a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MomentInfo {
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The step that ended at this moment, and its node. `None` if the moment is an action.
    pub ended: Option<(u32, NodeId)>,
    /// The trace length: the number of records up to this moment.
    pub noted: usize,
}

/// A recording of one run.
#[derive(Clone, Debug)]
pub struct Recording {
    moments: Vec<MomentInfo>,
    /// Every step that ended, with its node and its moment, in order.
    step_ends: Vec<(u32, NodeId, Moment)>,
    histories: Vec<NodeHistory>,
    trace: IndexedTrace,
    /// The bytes attached to each durable snapshot, by node and last index.
    snapshots: BTreeMap<(NodeId, Index), Vec<u8>>,
    /// For each node, the changes to its timers, with the moment of each change.
    timers: Vec<Vec<(Moment, Timers)>>,
    /// For each leader, its final matchIndex for each peer and the moment at which it was set.
    match_indexes: Vec<BTreeMap<NodeId, (Moment, Index)>>,
    /// The minimum election timeout.
    election_timeout_min: Nanos,
    /// The maximum election timeout.
    pub(crate) election_timeout_max: Nanos,
    /// Whether writes survive a crash without an fsync.
    pub(crate) keeps_writes: bool,
    /// Whether the writes that survive a crash are always the oldest ones.
    pub(crate) keeps_write_order: bool,
    /// The nodes that have the option `recover_wiped`, as a bit set.
    pub(crate) recovers_wiped: u64,
    /// The quorum sizes that the system declares.
    pub(crate) quorum_sizes: QuorumSizes,
    /// For each node, the faults still active at the end of the run.
    final_faults: Vec<NodeFaults>,
    findings: Findings,
    bug_steps: Vec<At>,
    leases: Leases,
    contents: Vec<Content>,
    log: NodeLog,
    /// For each node, the changes to its inbox length, with the moment of each change.
    queue_lengths: Vec<Vec<(Moment, usize)>>,
    /// For each node, its clock reading in each step that it began as leader.
    leader_clocks: Vec<Vec<(u32, Nanos)>>,
    /// The conditions of unmet expectations.
    conditions: Vec<ConditionHistory>,
}

/// Runs and records a plan. A failing plan is run twice if its explanation needs more detail.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Recording), Unsupported> {
    record_with_detail(runner, plan, settings, u32::MAX, Detail::default())
}

/// Like [`record()`], but ends the run after the given step at the latest. With `Settings::goes_on`,
/// the recording continues past a violation, which otherwise ends the run. With the checks off, it
/// does not contain the entries that a snapshot has replaced.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record_until(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
) -> Result<(Verdict, Recording), Unsupported> {
    record_with_detail(runner, plan, settings, last_step, Detail { log: true, ..Detail::default() })
}

/// Like [`record()`], but also keeps the full contents of the trace records; see [`Recording::content`].
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record_with_contents(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Recording), Unsupported> {
    record_with_detail(
        runner,
        plan,
        settings,
        u32::MAX,
        Detail { log: true, contents: true, ..Detail::default() },
    )
}

fn record_with_detail(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
    detail: Detail,
) -> Result<(Verdict, Recording), Unsupported> {
    let (verdict, recording) = record_once(runner, plan.clone(), settings, last_step, detail.clone())?;
    let needed = second_pass::needed_detail(&detail, &plan, &verdict, &recording);
    if needed == detail {
        return Ok((verdict, recording));
    }
    drop((verdict, recording));
    record_once(runner, plan, settings, last_step, needed)
}

fn record_once(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
    detail: Detail,
) -> Result<(Verdict, Recording), Unsupported> {
    let election_timeout_min = plan.timing.election_timeout_min;
    let election_timeout_max = plan.timing.election_timeout_max;
    let keeps_writes = plan.disk.crash_leaves == CrashMode::All;
    let keeps_write_order = plan.disk.crash_leaves != CrashMode::Any;
    let has_option = |node: &NodeId| {
        plan.system.for_node(*node).options.get("recover_wiped").is_some_and(|value| *value != 0)
    };
    let recovers_wiped = (0..plan.nodes).map(NodeId).filter(has_option).fold(0, |set, node| set | node.bit());
    let recorder = Rc::new(RefCell::new(Recorder::new(plan.nodes, &detail)));
    let observer = RecordingObserver { recorder: Rc::clone(&recorder), last_step, detail };
    let settings = Settings { keep: Keep::All, ..*settings };
    let verdict = runner.watched(plan, &settings, Box::new(observer))?;
    let recording = recorder.take().into_recording(verdict.trace.clone());
    Ok((
        verdict,
        Recording {
            election_timeout_min,
            election_timeout_max,
            keeps_writes,
            keeps_write_order,
            recovers_wiped,
            ..recording
        },
    ))
}

impl Recording {
    /// The moments, in order. Empty if the runner does not expose cluster states.
    #[must_use]
    pub fn moments(&self) -> &[MomentInfo] {
        &self.moments
    }

    /// The number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u8 {
        self.histories.len() as u8
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes()).map(NodeId)
    }

    /// The recorded states and logs of a node.
    #[must_use]
    pub fn history(&self, node: NodeId) -> &NodeHistory {
        &self.histories[node.slot()]
    }

    /// The trace, indexed by step.
    #[must_use]
    pub fn trace(&self) -> &IndexedTrace {
        &self.trace
    }

    /// The structured evidence for the first violation of a property.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        self.findings.evidence(property)
    }

    /// The steps at which a planted bug changed the behaviour, if the system reports them. They are
    /// only for validating explanations, which must not use them.
    #[must_use]
    pub fn bug_steps(&self) -> &[At] {
        &self.bug_steps
    }

    /// Whether leaders may answer reads during a lease.
    #[must_use]
    pub fn leases(&self) -> Leases {
        self.leases
    }

    /// The full contents of the record at this trace position. `None` if it has none. Only
    /// [`record_with_contents`] always records them.
    #[must_use]
    pub fn content(&self, pos: usize) -> Option<&Content> {
        let i = self.contents.binary_search_by_key(&pos, |content| content.record).ok()?;
        self.contents.get(i)
    }

    /// The lines that the nodes logged. Only [`record_until`] and [`record_with_contents`] always record them.
    #[must_use]
    pub fn log(&self) -> &NodeLog {
        &self.log
    }

    /// The bytes attached to a snapshot of a node. `None` if it never became durable.
    pub(crate) fn snapshot_metadata(&self, node: NodeId, index: Index) -> Option<&[u8]> {
        self.snapshots.get(&(node, index)).map(Vec::as_slice)
    }

    /// When a leader last changed its matchIndex for a peer, and the new value. `None` if it reports none.
    pub(crate) fn last_match_index(&self, leader: NodeId, peer: NodeId) -> Option<(Moment, Index)> {
        self.match_indexes[leader.slot()].get(&peer).copied().filter(|(_, index)| *index > 0)
    }

    /// A node's clock reading in one of its steps. `None` unless it began that step as leader.
    pub(crate) fn leader_clock(&self, node: NodeId, step: u32) -> Option<Nanos> {
        let readings = &self.leader_clocks[node.slot()];
        readings.binary_search_by_key(&step, |(step, _)| *step).ok().map(|i| readings[i].1)
    }

    /// The changes to a node's inbox length, up to a moment.
    pub(crate) fn queue_lengths(&self, node: NodeId, until: Moment) -> &[(Moment, usize)] {
        let lengths = &self.queue_lengths[node.slot()];
        &lengths[..lengths.partition_point(|(moment, _)| *moment <= until)]
    }

    /// The history of the condition of the unmet expectation with this key.
    pub(crate) fn condition(&self, key: &str) -> Option<&ConditionHistory> {
        let ExpectationKind::Condition(quantifier, text) = ExpectationKind::of(key) else { return None };
        self.conditions
            .iter()
            .find(|history| history.quantifier == quantifier && history.condition.to_string() == text)
    }

    /// The timers of a node at a moment.
    #[must_use]
    pub fn timers(&self, node: NodeId, moment: Moment) -> Timers {
        let timers = &self.timers[node.slot()];
        let end = timers.partition_point(|(from, _)| *from <= moment);
        end.checked_sub(1).map_or_else(Timers::default, |i| timers[i].1)
    }

    /// The minimum election timeout.
    #[must_use]
    pub fn election_timeout_min(&self) -> Nanos {
        self.election_timeout_min
    }

    /// The faults that affect a node at the end of the run. `None` if the final state was not observed.
    #[must_use]
    pub fn final_faults(&self, node: NodeId) -> Option<NodeFaults> {
        self.final_faults.get(node.slot()).copied()
    }

    /// The state of a node at a moment.
    #[must_use]
    pub fn state(&self, node: NodeId, moment: Moment) -> NodeState {
        self.history(node).state(moment)
    }

    /// The entry at an index of a node's log in memory, at a moment. `None` if there is no such entry or the node is
    /// down.
    #[must_use]
    pub fn entry(&self, node: NodeId, index: Index, moment: Moment) -> Option<Entry> {
        self.history(node).memory.entry(index, moment)
    }

    /// The term of the entry at an index of a node's log in memory, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn term_at(&self, node: NodeId, index: Index, moment: Moment) -> Option<Term> {
        self.entry(node, index, moment).map(|entry| entry.term)
    }

    /// The entry at an index of a node's durable log, at a moment. `None` if there is no such entry.
    #[must_use]
    pub fn stored_entry(&self, node: NodeId, index: Index, moment: Moment) -> Option<Entry> {
        self.history(node).disk.entry(index, moment)
    }

    /// The index and the term of the last entry in a node's log in memory. Zeros if the log is empty.
    #[must_use]
    pub fn last_log_id(&self, node: NodeId, moment: Moment) -> (Index, Term) {
        let index = self.state(node, moment).last_index;
        (index, self.entry(node, index, moment).map_or(0, |entry| entry.term))
    }

    /// The moment at which a step of a node ended. If the step never ended, the first moment at which it could have
    /// ended.
    #[must_use]
    pub fn step_end(&self, step: u32, node: NodeId) -> Moment {
        let i =
            self.step_ends.partition_point(|(end_step, end_node, _)| (*end_step, *end_node) < (step, node));
        let step_end =
            self.step_ends.get(i).filter(|(end_step, end_node, _)| (*end_step, *end_node) == (step, node));
        step_end.map(|(.., moment)| *moment).unwrap_or_else(|| {
            let pos = self.trace.step_records(step).map(|(pos, _)| pos).next();
            pos.map_or(0, |pos| self.moment_after(pos))
        })
    }

    /// The first moment whose trace includes the record at this position, or else the last moment.
    #[must_use]
    pub fn moment_after(&self, pos: usize) -> Moment {
        let moment = self.moments.partition_point(|info| info.noted <= pos);
        moment.min(self.moments.len().saturating_sub(1))
    }

    /// The last moment before the record at this position of the trace, or else the first moment.
    #[must_use]
    pub fn moment_before(&self, pos: usize) -> Moment {
        self.moments.partition_point(|info| info.noted <= pos).saturating_sub(1)
    }

    /// The number of records in the trace up to a moment.
    #[must_use]
    pub fn trace_len(&self, moment: Moment) -> usize {
        self.moments.get(moment).map_or(0, |info| info.noted)
    }

    /// The event that began the step that ended at this moment, with its position in the trace. `None` if no step of
    /// this node ended there.
    #[must_use]
    pub fn step_event(&self, node: NodeId, moment: Moment) -> Option<(usize, &Record)> {
        let (step, step_node) = self.moments.get(moment)?.ended?;
        (step_node == node).then(|| self.trace.step_start(step)).flatten()
    }

    /// The time and step of a moment, as seen from this node.
    #[must_use]
    pub fn location(&self, node: NodeId, moment: Moment) -> At {
        let Some(info) = self.moments.get(moment) else { return At { node, ..At::default() } };
        let own_step = info.ended.filter(|(_, step_node)| *step_node == node).map(|(step, _)| step);
        let last_step = || self.trace.last_step(node, info.noted);
        At { time: info.time, step: own_step.unwrap_or_else(last_step), node }
    }
}
