//! Records one run, so that an explanation can look up the state of any node at any frame of the
//! run, and find the frame at which a value was last written. A frame has the type
//! [`FrameIndex`].
//!
//! The recorder inspects the cluster after every node step and every scenario action, and stores only
//! what changed. The event trace is attached at the end of the run. A recording thus needs about as
//! much memory as the trace, far less than a copy of every log after every step.
//!
//! | subject | module |
//! |---|---|
//! | one node: its state and its logs over time | [`node_history`] |
//! | the trace, indexed by step, and the path of each message | [`indexed_trace`] |
//! | the observer that records the run | `recorder` |
//! | recordings without redundant data, for long runs | `lean` |
//! | the part of a long run that is around its failure | `window` |
//! | the details for which a failing run is recorded again | `second_pass` |

pub mod indexed_trace;
pub(crate) mod lean;
mod mirrored_log;
pub mod node_history;
pub(crate) mod node_log;
mod recorder;
mod second_pass;
mod silent_leader;
pub(crate) mod window;

pub use crate::recording::node_log::run_with_log;

pub(crate) use crate::recording::recorder::ConditionHistory;

use crate::kit_choices::describe_named_choices;
use crate::recording::indexed_trace::IndexedTrace;
use crate::recording::node_history::{NodeFaults, NodeHistory, NodeState, Timers};
use crate::recording::recorder::{OptionalDetail, Recorder, RecordingObserver};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use whitewater_check::departures::Departures;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_check::statement::Evidence;
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{CrashMode, EXTERNAL_SYSTEM, Plan};
use whitewater_sim::contents::RecordContent;
use whitewater_sim::replica::{Limitation, Unsupported};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::LeaseStatus;
use whitewater_sim::trace::{NodeLog, Record, TraceRetention};
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, Verdict};
use whitewater_sim::{CapacitySample, Periods, StandardOption};

/// The position of a [`Frame`] in a recorded run. It is a sequence number, not a timestamp: the recorder observes the
/// cluster after every node step and every scenario action, and numbers these observations from 0.
pub type FrameIndex = usize;

/// One observation of the cluster by the recorder: its virtual time, step and trace length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Virtual time in nanoseconds.
    pub time: Nanos,
    /// The number and the node of the step that had just ended. `None` if the recorder observed the
    /// cluster for another reason, such as a scenario action.
    pub ended: Option<(u32, NodeId)>,
    /// The trace length: the number of trace records written so far.
    pub noted: usize,
}

/// A recorded run: the event trace, and the state and log of every node after every step.
#[derive(Clone, Debug)]
pub struct Recording {
    frames: Vec<Frame>,
    /// The frames at which a step ended, sorted by step number and node.
    step_ends: Vec<u32>,
    node_histories: Vec<NodeHistory>,
    trace: IndexedTrace,
    /// The metadata bytes of each durable snapshot, keyed by node and by the snapshot's last index.
    snapshot_metadata_by_index: BTreeMap<(NodeId, Index), Vec<u8>>,
    /// For each node, every change to its timer deadlines, with the frame of the change.
    timer_changes: Vec<Vec<(FrameIndex, Timers)>>,
    /// For each node and each of its peers, every change of the matchIndex. It is 0 unless the node leads and exposes it.
    match_index_changes: Vec<BTreeMap<NodeId, Vec<(FrameIndex, Index)>>>,
    /// The minimum election timeout.
    election_timeout_min: Nanos,
    /// The maximum election timeout.
    pub(crate) election_timeout_max: Nanos,
    pub(crate) heartbeat: Nanos,
    /// Whether the nodes restart their election timers in each new term, as the option `tick_timer` asks.
    pub(crate) has_tick_timer: bool,
    /// Whether the simulated disk keeps all unsynced writes in a crash.
    pub(crate) unsynced_writes_survive: bool,
    /// False if the system declares that it saves nothing, and so has no fsync to omit.
    pub(crate) has_persistence: bool,
    /// Whether the unsynced writes that survive a crash are always a prefix of the writes issued.
    pub(crate) crash_keeps_write_order: bool,
    /// A bitmask of the nodes with the option `recover_wiped`. As leader, such a node must resend its
    /// log to a follower whose disk was wiped.
    pub(crate) wipe_recovery_node_mask: u64,
    /// Descriptions of the kit's choices that the plan names.
    pub(crate) kit_choices: Vec<String>,
    /// Whether the system is an external program.
    pub(crate) is_of_program: bool,
    /// The election and commit quorum sizes that the system under test declares.
    pub(crate) quorum_sizes: QuorumSizes,
    /// For each node, the faults still active at the end of the run.
    final_faults: Vec<NodeFaults>,
    /// The checker's violations, each with the evidence that supports it.
    checker_violations: Findings,
    /// The steps in which the injected bug changed a node's behaviour.
    bug_affected_steps: Vec<At>,
    lease_status: LeaseStatus,
    record_contents: Vec<RecordContent>,
    log_positions: Vec<(u32, Index, Term)>,
    stated_indexes: Vec<(u32, u32)>,
    /// For each node of a stalled run, where its goroutines or tasks are blocked.
    pub(crate) stacks: Vec<Vec<String>>,
    /// The same for a leader that sends no heartbeats, at the time of that violation.
    pub(crate) silent_leader_stacks: Vec<String>,
    pub(crate) capacity_samples: Vec<CapacitySample>,
    pub(crate) periods: Periods,
    node_log_output: NodeLog,
    /// For each node, every change to the number of events queued in its inbox, with the frame of the
    /// change.
    inbox_length_changes: Vec<Vec<(FrameIndex, usize)>>,
    /// For each node, a `(step, local clock reading)` pair for every step that the node began as
    /// leader.
    leader_clock_readings: Vec<Vec<(u32, Nanos)>>,
    /// For each unmet expectation on a cluster condition, the frames at which the condition became
    /// true or false.
    condition_histories: Vec<ConditionHistory>,
    /// `None` if the whole run is recorded.
    pub(crate) omitted: Option<window::Omitted>,
}

/// Whether a recording holds the redundant data that the public API promises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Footprint {
    /// The verdict has its own copy of the trace, and every restart records the node's log from index 1.
    #[default]
    Full,
    /// See [`lean::record_lean`].
    Lean,
    /// Like `Lean`, and without the entries that all nodes had long before the recording began.
    Window,
}

/// Runs `plan` and records the run. If the run fails and explaining the failure needs more detail,
/// such as message contents, the plan is run and recorded a second time.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
) -> Result<(Verdict, Recording), Unsupported> {
    record_then_add_detail(runner, plan, settings, u32::MAX, OptionalDetail::default(), Footprint::Full)
}

/// Like [`record()`], but stops the run after `last_step` at the latest.
///
/// A violation ends the run earlier, unless `Settings::goes_on` is set. If the safety checks are
/// disabled, the recording lacks the log entries that were compacted into a snapshot.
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
    record_then_add_detail(
        runner,
        plan,
        settings,
        last_step,
        OptionalDetail { include_node_log: true, ..OptionalDetail::default() },
        Footprint::Full,
    )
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
    record_then_add_detail(
        runner,
        plan,
        settings,
        u32::MAX,
        OptionalDetail { include_node_log: true, include_record_contents: true, ..OptionalDetail::default() },
        Footprint::Full,
    )
}

fn record_then_add_detail(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
    detail_level: OptionalDetail,
    footprint: Footprint,
) -> Result<(Verdict, Recording), Unsupported> {
    let (verdict, recording) =
        run_and_record(runner, plan.clone(), settings, last_step, detail_level.clone(), footprint)?;
    let detail_for_explanation =
        second_pass::detail_to_explain_run(&detail_level, &plan, &verdict, &recording);
    let leader_stacks = silent_leader::stacks(runner, &plan, settings, &verdict, &recording);
    // The runner keeps the details of its last run, which must be the recorded one.
    if detail_for_explanation == detail_level && leader_stacks.is_none() {
        return Ok((verdict, recording));
    }
    drop((verdict, recording));
    let (verdict, recording) =
        run_and_record(runner, plan, settings, last_step, detail_for_explanation, footprint)?;
    Ok((verdict, Recording { silent_leader_stacks: leader_stacks.unwrap_or_default(), ..recording }))
}

fn run_and_record(
    runner: &mut dyn Runner,
    plan: Plan,
    settings: &Settings,
    last_step: u32,
    detail_level: OptionalDetail,
    footprint: Footprint,
) -> Result<(Verdict, Recording), Unsupported> {
    let election_timeout_min = plan.timing.election_timeout_min;
    let election_timeout_max = plan.timing.election_timeout_max;
    let heartbeat = plan.timing.heartbeat;
    let has_tick_timer = plan.system.options.get("tick_timer").is_some_and(|value| *value > 0);
    let unsynced_writes_survive = plan.disk.crash_leaves == CrashMode::All;
    let has_persistence = !runner.limitations().contains(&Limitation::NoPersistence);
    let crash_keeps_write_order = plan.disk.crash_leaves != CrashMode::Any;
    let wipe_recovery_node_mask = (0..plan.nodes)
        .map(NodeId)
        .filter(|node| StandardOption::RecoverWiped.is_on(&plan.system, *node))
        .fold(0, |node_mask, node| node_mask | node.bit());
    let kit_choices = describe_named_choices(&plan);
    let is_of_program = plan.system.name == EXTERNAL_SYSTEM;
    let recorder = Rc::new(RefCell::new(Recorder::new(plan.nodes, &detail_level, footprint)));
    let observer = RecordingObserver { recorder: Rc::clone(&recorder), last_step, detail_level };
    let settings = Settings { keep: TraceRetention::All, ..*settings };
    let mut verdict = runner.watched(plan, &settings, Box::new(observer))?;
    let records = match footprint {
        Footprint::Full => verdict.trace.clone(),
        Footprint::Lean | Footprint::Window => std::mem::take(&mut verdict.trace),
    };
    let recording = recorder.take().into_recording(records);
    Ok((
        verdict,
        Recording {
            election_timeout_min,
            election_timeout_max,
            heartbeat,
            has_tick_timer,
            unsynced_writes_survive,
            has_persistence,
            crash_keeps_write_order,
            wipe_recovery_node_mask,
            kit_choices,
            is_of_program,
            ..recording
        },
    ))
}

impl Recording {
    /// Returns every point at which the cluster was observed, in order. Empty if the runner does not
    /// expose cluster states.
    #[must_use]
    pub fn frames(&self) -> &[Frame] {
        &self.frames
    }

    /// The number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u8 {
        self.node_histories.len() as u8
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes()).map(NodeId)
    }

    /// The recorded states and logs of a node.
    #[must_use]
    pub fn history(&self, node: NodeId) -> &NodeHistory {
        &self.node_histories[node.slot()]
    }

    /// The trace, indexed by step.
    #[must_use]
    pub fn trace(&self) -> &IndexedTrace {
        &self.trace
    }

    /// Returns the statements (who did what, and when) with which the checker supports the first
    /// violation of `property`.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        self.checker_violations.evidence(property)
    }

    pub(crate) fn departures(&self) -> Departures {
        Departures::from(&self.checker_violations)
    }

    /// Returns the steps in which a deliberately injected bug changed a node's behaviour, if the system
    /// under test reports such steps. This is the ground truth for testing explanations, so the code
    /// that builds explanations must not read it.
    #[must_use]
    pub fn bug_steps(&self) -> &[At] {
        &self.bug_affected_steps
    }

    /// Returns whether leaders serve lease-based reads, and whether clock drift stayed within the bound
    /// that leases assume.
    #[must_use]
    pub fn leases(&self) -> LeaseStatus {
        self.lease_status
    }

    /// Returns the full contents, such as the entries of a message, of the trace record at position
    /// `pos`. Returns `None` if no contents were recorded. Only [`record_with_contents`] guarantees
    /// that contents are recorded.
    #[must_use]
    pub fn content(&self, pos: usize) -> Option<&RecordContent> {
        let i = self.record_contents.binary_search_by_key(&pos, |content| content.record).ok()?;
        self.record_contents.get(i)
    }

    /// Returns the log position that the message handled in `step` states, if the system exposes it.
    pub(crate) fn log_position(&self, step: u32) -> Option<(Index, Term)> {
        let (_, index, term) =
            self.log_positions[self.log_positions.binary_search_by_key(&step, |position| position.0).ok()?];
        Some((index, term))
    }

    /// Returns the leaderCommit or the acknowledged index of the message handled in `step`, if the system exposes it.
    pub(crate) fn stated_index(&self, step: u32) -> Option<Index> {
        let position = self.stated_indexes.binary_search_by_key(&step, |stated| stated.0).ok()?;
        Some(self.stated_indexes[position].1.into())
    }

    /// Returns the diagnostic log output of the nodes. Only [`record_until`] and
    /// [`record_with_contents`] guarantee that this output is recorded.
    #[must_use]
    pub fn log(&self) -> &NodeLog {
        &self.node_log_output
    }

    /// Returns the metadata bytes of `node`'s snapshot at `index`, or `None` if that snapshot never
    /// became durable.
    pub(crate) fn snapshot_metadata(&self, node: NodeId, index: Index) -> Option<&[u8]> {
        self.snapshot_metadata_by_index.get(&(node, index)).map(Vec::as_slice)
    }

    /// Returns every change, up to `end_frame`, of `leader`'s matchIndex for `peer`.
    pub(crate) fn match_index_changes(
        &self,
        leader: NodeId,
        peer: NodeId,
        end_frame: FrameIndex,
    ) -> &[(FrameIndex, Index)] {
        let changes = self.match_index_changes[leader.slot()].get(&peer).map_or(&[][..], Vec::as_slice);
        &changes[..changes.partition_point(|(frame, _)| *frame <= end_frame)]
    }

    /// Returns `node`'s local clock reading during `step`, or `None` if the node did not begin the step
    /// as leader.
    pub(crate) fn leader_clock_reading(&self, node: NodeId, step: u32) -> Option<Nanos> {
        let clock_readings = &self.leader_clock_readings[node.slot()];
        clock_readings.binary_search_by_key(&step, |(step, _)| *step).ok().map(|i| clock_readings[i].1)
    }

    /// Returns every change, up to `end_frame`, to the number of events queued in `node`'s inbox.
    pub(crate) fn inbox_length_changes(&self, node: NodeId, end_frame: FrameIndex) -> &[(FrameIndex, usize)] {
        let length_changes = &self.inbox_length_changes[node.slot()];
        &length_changes[..length_changes.partition_point(|(frame, _)| *frame <= end_frame)]
    }

    /// Looks up an unmet expectation by its key, and returns when the expectation's condition became
    /// true or false during the run.
    pub(crate) fn condition_history(&self, key: &ExpectationKey) -> Option<&ConditionHistory> {
        let ExpectationKind::Condition(quantifier) = key.kind() else {
            return None;
        };
        self.condition_histories.iter().find(|history| {
            history.quantifier == quantifier && history.condition.to_string() == key.argument()
        })
    }

    /// Returns the deadlines of `node`'s election and interval timers at `frame`.
    #[must_use]
    pub fn timers(&self, node: NodeId, frame: FrameIndex) -> Timers {
        let timer_changes = &self.timer_changes[node.slot()];
        let change_count = timer_changes.partition_point(|(change_frame, _)| *change_frame <= frame);
        change_count.checked_sub(1).map_or_else(Timers::default, |i| timer_changes[i].1)
    }

    /// Returns the minimum election timeout that the run was configured with, in nanoseconds.
    #[must_use]
    pub fn election_timeout_min(&self) -> Nanos {
        self.election_timeout_min
    }

    /// Returns the faults that still affect `node` at the end of the run, or `None` if the cluster was
    /// not observed then.
    #[must_use]
    pub fn final_faults(&self, node: NodeId) -> Option<NodeFaults> {
        self.final_faults.get(node.slot()).copied()
    }

    /// Returns the state of `node` at the given point of the run.
    #[must_use]
    pub fn state(&self, node: NodeId, frame: FrameIndex) -> NodeState {
        self.history(node).state(frame)
    }

    /// Returns the entry at `index` in `node`'s in-memory log at `frame`. Returns `None` if there is
    /// no such entry or the node is down.
    #[must_use]
    pub fn entry(&self, node: NodeId, index: Index, frame: FrameIndex) -> Option<Entry> {
        self.history(node).memory.entry(index, frame).filter(|_| self.state(node, frame).up)
    }

    /// Returns the term of the entry at `index` in `node`'s in-memory log at `frame`, or `None` if
    /// there is no such entry.
    #[must_use]
    pub fn term_at(&self, node: NodeId, index: Index, frame: FrameIndex) -> Option<Term> {
        self.entry(node, index, frame).map(|entry| entry.term)
    }

    /// Returns the entry at `index` in `node`'s durable log at `frame`, or `None` if there is no such
    /// entry.
    #[must_use]
    pub fn stored_entry(&self, node: NodeId, index: Index, frame: FrameIndex) -> Option<Entry> {
        self.history(node).disk.entry(index, frame)
    }

    /// The index and the term of the last entry in a node's log in memory. Zeros if the log is empty.
    #[must_use]
    pub fn last_log_id(&self, node: NodeId, frame: FrameIndex) -> (Index, Term) {
        let index = self.state(node, frame).last_index;
        (index, self.entry(node, index, frame).map_or(0, |entry| entry.term))
    }

    /// Returns the frame at which `node` finished `step`. If the step never finished, for example
    /// because the node crashed, returns the first frame after the step began.
    #[must_use]
    pub fn step_end(&self, step: u32, node: NodeId) -> FrameIndex {
        let ended_step = |frame: &u32| self.frames[*frame as usize].ended;
        let i = self.step_ends.partition_point(|frame| ended_step(frame) < Some((step, node)));
        let step_end = self.step_ends.get(i).filter(|frame| ended_step(frame) == Some((step, node)));
        step_end.map(|frame| *frame as FrameIndex).unwrap_or_else(|| {
            let pos = self.trace.step_records(step).map(|(pos, _)| pos).next();
            pos.map_or(0, |pos| self.frame_after(pos))
        })
    }

    /// Returns the first frame recorded after the trace record at position `pos` was written. Falls
    /// back to the last frame of the run.
    #[must_use]
    pub fn frame_after(&self, pos: usize) -> FrameIndex {
        let frame = self.frames.partition_point(|frame_info| frame_info.noted <= pos);
        frame.min(self.frames.len().saturating_sub(1))
    }

    /// Returns the last frame recorded before the trace record at position `pos` was written. Falls
    /// back to the first frame of the run.
    #[must_use]
    pub fn frame_before(&self, pos: usize) -> FrameIndex {
        self.frames.partition_point(|frame_info| frame_info.noted <= pos).saturating_sub(1)
    }

    /// Returns the number of trace records that had been written by `frame`.
    #[must_use]
    pub fn trace_len(&self, frame: FrameIndex) -> usize {
        self.frames.get(frame).map_or(0, |frame_info| frame_info.noted)
    }

    /// If `node` finished a step at `frame`, returns the trace position and the record of the event
    /// that triggered the step. Otherwise returns `None`.
    #[must_use]
    pub fn step_event(&self, node: NodeId, frame: FrameIndex) -> Option<(usize, &Record)> {
        let (step, step_node) = self.frames.get(frame)?.ended?;
        (step_node == node).then(|| self.trace.step_start(step)).flatten()
    }

    /// Returns the virtual time of `frame`, together with `node` and the number of the latest step
    /// that the node had begun by then.
    #[must_use]
    pub fn location(&self, node: NodeId, frame: FrameIndex) -> At {
        let Some(frame_info) = self.frames.get(frame) else { return At { node, ..At::default() } };
        let ended_step = frame_info.ended.filter(|(_, step_node)| *step_node == node).map(|(step, _)| step);
        let latest_started_step = || self.trace.last_step(node, frame_info.noted);
        At { time: frame_info.time, step: ended_step.unwrap_or_else(latest_started_step), node }
    }

    /// The lags and queues of a run with `capacity`.
    #[must_use]
    pub fn capacity_samples(&self) -> &[CapacitySample] {
        &self.capacity_samples
    }

    /// The outages and faults of a run.
    #[must_use]
    pub fn periods(&self) -> &Periods {
        &self.periods
    }

    /// What the recording of a long run leaves out. `None` if it has the whole run.
    #[must_use]
    pub fn omitted(&self) -> Option<&window::Omitted> {
        self.omitted.as_ref()
    }
}
