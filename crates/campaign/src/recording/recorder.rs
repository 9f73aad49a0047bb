//! The observer that records a run.
//!
//! After every step, the recorder compares each node with the node's previous state and stores only
//! what changed. It reads only the part of a log that the node or its disk reports as changed, so the
//! cost of a step does not depend on the length of the log. Entries that are compacted into a
//! snapshot stay in the recording.

use crate::recording::indexed_trace::IndexedTrace;
use crate::recording::mirrored_log::MirroredLog;
use crate::recording::node_history::{NodeFaults, NodeHistory, NodeState, Timers};
use crate::recording::{Footprint, Frame, FrameIndex, Recording};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::contents::RecordContent;
use whitewater_sim::scene::{ClusterState, DiskContents, LeaseStatus, RunObserver};
use whitewater_sim::trace::{NodeLog, Record};
use whitewater_sim::{CapacitySample, Periods};

/// How many of the entries in a snapshot a lean recording removes at a crash and adds again at the restart.
/// An explanation can follow these entries through the restart.
const COMPACTED_ENTRIES_PER_RESTART: Index = 256;

/// How many entries a window has before the end of the shortest log. A long run forgets only much older ones.
const ENTRIES_BEFORE_WINDOW: Index = 1_024;

/// Feeds cluster states to the recorder, and stops the run after a given step.
#[derive(Debug)]
pub(super) struct RecordingObserver {
    pub(super) recorder: Rc<RefCell<Recorder>>,
    pub(super) last_step: u32,
    pub(super) detail_level: OptionalDetail,
}

/// Selects the optional, costly data to record in addition to the trace and the node states.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OptionalDetail {
    /// Whether to record the nodes' diagnostic log output.
    pub(super) include_node_log: bool,
    /// Whether to record the full contents of trace records, such as the entries in a message.
    pub(super) include_record_contents: bool,
    /// The conditions of scenario expectations to evaluate after every step and action.
    pub(super) tracked_conditions: Vec<(Quantifier, Condition)>,
}

/// Tracks when the condition of a scenario expectation became true or false during a run. The
/// condition counts as false until the first recorded change.
#[derive(Clone, Debug)]
pub(crate) struct ConditionHistory {
    pub(crate) quantifier: Quantifier,
    pub(crate) condition: Condition,
    /// For `always`, what must never hold.
    negation: Option<Condition>,
    pub(crate) truth_changes: Vec<(FrameIndex, bool)>,
}

impl RunObserver for RecordingObserver {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        self.recorder.borrow_mut().record_cluster_changes(cluster);
        if cluster.step() < self.last_step { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn wants_contents(&self) -> bool {
        self.detail_level.include_record_contents
    }

    fn wants_log(&self) -> bool {
        self.detail_level.include_node_log
    }

    fn stalls(&mut self, stacks: Vec<Vec<String>>) {
        self.recorder.borrow_mut().stacks = stacks;
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        let mut recorder = self.recorder.borrow_mut();
        recorder.checker_violations = cluster.findings().cloned().unwrap_or_default();
        recorder.bug_affected_steps = cluster.mistakes().to_vec();
        recorder.quorum_sizes = cluster.quorum_sizes();
        recorder.lease_status = cluster.leases();
        recorder.log_positions = cluster.log_positions().to_vec();
        recorder.stated_indexes = cluster.stated_indexes().to_vec();
        recorder.capacity_samples = cluster.capacity_samples().to_vec();
        recorder.periods = cluster.periods();
        recorder.record_contents = cluster.contents().to_vec();
        recorder.node_log_output = cluster.log().cloned().unwrap_or_default();
        recorder.final_faults = node_ids(cluster).map(|node| node_faults(cluster, node)).collect();
    }
}

fn node_ids(cluster: &dyn ClusterState) -> impl Iterator<Item = NodeId> + use<> {
    (0..cluster.nodes()).map(NodeId)
}

fn node_faults(cluster: &dyn ClusterState, node: NodeId) -> NodeFaults {
    let unreachable_senders = node_ids(cluster).filter(|peer| *peer != node && !cluster.reaches(*peer, node));
    NodeFaults {
        unheard: unreachable_senders.fold(0, |node_mask, peer| node_mask | peer.bit()),
        paused: cluster.server(node).paused,
        disk: cluster.stored(node).state,
    }
}

/// Collects the changes to every node's state during a run, from which a `Recording` is built.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    frames: Vec<Frame>,
    node_recorders: Vec<NodeRecorder>,
    snapshot_metadata_by_index: BTreeMap<(NodeId, Index), Vec<u8>>,
    final_faults: Vec<NodeFaults>,
    checker_violations: Findings,
    bug_affected_steps: Vec<At>,
    lease_status: LeaseStatus,
    quorum_sizes: QuorumSizes,
    record_contents: Vec<RecordContent>,
    log_positions: Vec<(u32, Index, Term)>,
    stated_indexes: Vec<(u32, u32)>,
    stacks: Vec<Vec<String>>,
    capacity_samples: Vec<CapacitySample>,
    periods: Periods,
    node_log_output: NodeLog,
    condition_histories: Vec<ConditionHistory>,
}

/// Records one node. Holds the node's history so far, and the last observed state, against which
/// the next observation is compared.
#[derive(Debug, Default)]
struct NodeRecorder {
    footprint: Footprint,
    history: NodeHistory,
    timer_changes: Vec<(FrameIndex, Timers)>,
    inbox_length_changes: Vec<(FrameIndex, usize)>,
    leader_clock_readings: Vec<(u32, Nanos)>,
    match_index_changes: BTreeMap<NodeId, Vec<(FrameIndex, Index)>>,
    last_state: NodeState,
    last_seen_step: u32,
    /// Whether the node had finished its current step when it was last observed.
    was_step_finished: bool,
    memory_log: MirroredLog,
    disk_log: MirroredLog,
    disk_snapshot_index: Index,
    /// Whether `disk_log` has every compacted entry. With the safety checks disabled, it may not.
    is_disk_log_complete: bool,
}

impl Recorder {
    pub(super) fn new(node_count: u8, detail_level: &OptionalDetail, footprint: Footprint) -> Self {
        let node_recorders =
            (0..node_count).map(|_| NodeRecorder { footprint, ..NodeRecorder::default() }).collect();
        let empty_history = |(quantifier, condition): (Quantifier, Condition)| ConditionHistory {
            quantifier,
            negation: (quantifier == Quantifier::Always).then(|| condition.negation()),
            condition,
            truth_changes: Vec::new(),
        };
        Self {
            node_recorders,
            condition_histories: detail_level.tracked_conditions.iter().cloned().map(empty_history).collect(),
            ..Self::default()
        }
    }

    /// Observes the cluster once, and appends whatever changed since the previous observation.
    pub(super) fn record_cluster_changes(&mut self, cluster: &dyn ClusterState) {
        let frame = self.frames.len();
        let mut ended_step = None;
        for (node, node_recorder) in (0..).map(NodeId).zip(&mut self.node_recorders) {
            if frame == 0 && node_recorder.footprint == Footprint::Window {
                let stored_logs = node_ids(cluster).map(|node| cluster.stored(node));
                let shortest_len =
                    stored_logs.map(|disk| disk.covered + disk.log.len() as Index).min().unwrap_or(0);
                node_recorder.memory_log.base = shortest_len.saturating_sub(ENTRIES_BEFORE_WINDOW);
                node_recorder.disk_log.base = node_recorder.memory_log.base;
            }
            let old_snapshot_index = node_recorder.disk_snapshot_index;
            if let Some(step) = node_recorder.record_node_changes(cluster, node, frame) {
                ended_step = Some((step, node));
            }
            if node_recorder.disk_snapshot_index != old_snapshot_index {
                self.snapshot_metadata_by_index.insert(
                    (node, node_recorder.disk_snapshot_index),
                    cluster.snapshot_metadata(node).to_vec(),
                );
            }
        }
        for history in &mut self.condition_histories {
            // A condition on a name that no node has yet is not false either.
            let is_true = cluster.holds(&history.condition)
                || history.negation.as_ref().is_some_and(|negation| !cluster.holds(negation));
            if is_true != history.truth_changes.last().is_some_and(|(_, was_true)| *was_true) {
                history.truth_changes.push((frame, is_true));
            }
        }
        self.frames.push(Frame { time: cluster.time(), ended: ended_step, noted: cluster.noted() });
    }

    /// Combines the recorded node states with the run's trace `records` into a finished recording.
    pub(super) fn into_recording(self, records: Vec<Record>) -> Recording {
        let (frames, mut node_recorders) = (self.frames, self.node_recorders);
        let inbox_length_changes =
            node_recorders.iter_mut().map(|node| std::mem::take(&mut node.inbox_length_changes)).collect();
        let leader_clock_readings =
            node_recorders.iter_mut().map(|node| std::mem::take(&mut node.leader_clock_readings)).collect();
        let match_index_changes =
            node_recorders.iter_mut().map(|node| std::mem::take(&mut node.match_index_changes)).collect();
        let (node_histories, timer_changes) =
            node_recorders.into_iter().map(|node| (node.history, node.timer_changes)).unzip();
        let trace = IndexedTrace::new(records);
        let ended_step = |frame: &u32| frames[*frame as usize].ended;
        let mut step_ends: Vec<u32> =
            (0..frames.len() as u32).filter(|frame| ended_step(frame).is_some()).collect();
        step_ends.sort_by_key(ended_step);
        Recording {
            frames,
            step_ends,
            node_histories,
            trace,
            timer_changes,
            snapshot_metadata_by_index: self.snapshot_metadata_by_index,
            match_index_changes,
            election_timeout_min: 0,
            election_timeout_max: 0,
            unsynced_writes_survive: false,
            heartbeat: 0,
            has_tick_timer: false,
            has_persistence: true,
            crash_keeps_write_order: true,
            wipe_recovery_node_mask: 0,
            kit_choices: Vec::new(),
            is_of_program: false,
            final_faults: self.final_faults,
            checker_violations: self.checker_violations,
            bug_affected_steps: self.bug_affected_steps,
            lease_status: self.lease_status,
            quorum_sizes: self.quorum_sizes,
            record_contents: self.record_contents,
            log_positions: self.log_positions,
            stated_indexes: self.stated_indexes,
            stacks: self.stacks,
            silent_leader_stacks: Vec::new(),
            capacity_samples: self.capacity_samples,
            periods: self.periods,
            node_log_output: self.node_log_output,
            inbox_length_changes,
            leader_clock_readings,
            condition_histories: self.condition_histories,
            omitted: None,
        }
    }
}

impl NodeRecorder {
    /// Records the changes to one node's state and logs. Returns the number of the step that the node
    /// has finished since the previous observation, if any.
    fn record_node_changes(
        &mut self,
        cluster: &dyn ClusterState,
        node: NodeId,
        frame: FrameIndex,
    ) -> Option<u32> {
        let (process, disk_contents) = (cluster.server(node), cluster.stored(node));
        let is_step_finished = !process.blocked && process.up;
        let step_just_ended =
            is_step_finished && (process.step != self.last_seen_step || !self.was_step_finished);
        if process.step != self.last_seen_step && self.last_state.role == Role::Leader {
            self.leader_clock_readings.push((process.step, process.clock));
        }
        (self.last_seen_step, self.was_step_finished) = (process.step, is_step_finished);
        let timers = Timers { election: process.election, interval: process.interval };
        if self.timer_changes.last().is_none_or(|(_, previous_timers)| *previous_timers != timers) {
            self.timer_changes.push((frame, timers));
        }
        if self.inbox_length_changes.last().map_or(0, |(_, length)| *length) != process.inbox {
            self.inbox_length_changes.push((frame, process.inbox));
        }
        let observation = cluster.look(node);
        let snapshot_index = match (process.up, step_just_ended) {
            (true, true) => cluster.covered(node),
            (true, false) => self.last_state.covered,
            (false, _) => disk_contents.covered,
        };
        let state = NodeState {
            up: process.up,
            life: process.life,
            role: observation.role,
            term: observation.term,
            commit_index: observation.commit_index,
            last_applied: observation.last_applied,
            last_index: observation.last_index,
            covered: snapshot_index,
            stored_term: disk_contents.hard_state.term,
            stored_vote: disk_contents.hard_state.vote,
            members: cluster.membership(node),
        };
        if state != self.last_state {
            self.history.frames.push((frame, state));
        }
        let previous_state = std::mem::replace(&mut self.last_state, state);
        if step_just_ended {
            self.record_memory_log(cluster, node, &observation, &previous_state, frame);
            self.record_match_indexes(cluster, node, frame);
        } else if !process.up {
            self.memory_log.replace_suffix(
                self.entries_kept_in_crash(),
                &[],
                frame,
                &mut self.history.memory,
            );
        }
        self.record_disk_log(cluster, node, &disk_contents, frame);
        step_just_ended.then_some(process.step)
    }

    /// How many entries at the start of the recorded in-memory log are unaffected by a crash and a restart.
    fn entries_kept_in_crash(&self) -> Index {
        match self.footprint {
            Footprint::Full => 0,
            Footprint::Lean | Footprint::Window => {
                let old_entry_count = self.last_state.covered.saturating_sub(COMPACTED_ENTRIES_PER_RESTART);
                old_entry_count.min(self.memory_log.last_index())
            }
        }
    }

    fn record_match_indexes(&mut self, cluster: &dyn ClusterState, node: NodeId, frame: FrameIndex) {
        let is_leader = self.last_state.role == Role::Leader;
        for peer in node_ids(cluster).filter(|peer| *peer != node) {
            let progress = if is_leader { cluster.progress(node, peer) } else { None };
            let index = progress.map_or(0, |progress| progress.match_index);
            let changes = self.match_index_changes.entry(peer).or_default();
            if changes.last().map_or(0, |(_, last_index)| *last_index) != index {
                changes.push((frame, index));
            }
        }
    }

    fn record_memory_log(
        &mut self,
        cluster: &dyn ClusterState,
        node: NodeId,
        observation: &Observation,
        previous_state: &NodeState,
        frame: FrameIndex,
    ) {
        let (old_len, new_len) = (self.memory_log.last_index(), observation.last_index);
        let changed_from = observation.changed_from.unwrap_or(u64::MAX).max(1);
        let (has_restarted, snapshot_changed) =
            (self.last_state.life != previous_state.life, self.last_state.covered != previous_state.covered);
        if !has_restarted && !snapshot_changed && changed_from == u64::MAX && old_len == new_len {
            return;
        }
        let changed_from = if has_restarted { self.entries_kept_in_crash() + 1 } else { changed_from };
        let from_index = changed_from.min(old_len.min(new_len) + 1).max(self.memory_log.base + 1);
        let from_index = if snapshot_changed || has_restarted {
            self.memory_log.first_differing_index(from_index, |index| cluster.entry(node, index))
        } else {
            from_index
        };
        let new_entries: Vec<Entry> =
            (from_index..=new_len).map_while(|index| cluster.entry(node, index)).collect();
        self.memory_log.replace_suffix(from_index - 1, &new_entries, frame, &mut self.history.memory);
    }

    fn record_disk_log(
        &mut self,
        cluster: &dyn ClusterState,
        node: NodeId,
        disk_contents: &DiskContents<'_>,
        frame: FrameIndex,
    ) {
        let DiskContents { covered: snapshot_index, log, .. } = *disk_contents;
        let snapshot_changed =
            std::mem::replace(&mut self.disk_snapshot_index, snapshot_index) != snapshot_index;
        if self.is_disk_log_complete && !snapshot_changed {
            let unchanged_count = cluster.unchanged_stored_entries(node);
            let (prefix_len, new_entries) =
                (snapshot_index + unchanged_count as Index, &log[unchanged_count..]);
            return self.disk_log.replace_suffix(prefix_len, new_entries, frame, &mut self.history.disk);
        }
        let entry_at = |index| cluster.stored_entry(node, index);
        let from_index = snapshot_index.min(self.disk_log.last_index()) + 1;
        let from_index = if snapshot_changed {
            self.disk_log.first_differing_index(from_index, entry_at)
        } else {
            from_index
        };
        let new_entries: Vec<Entry> =
            (from_index..=snapshot_index).map_while(entry_at).chain(log.iter().copied()).collect();
        self.disk_log.replace_suffix(from_index - 1, &new_entries, frame, &mut self.history.disk);
        self.is_disk_log_complete = self.disk_log.last_index() == snapshot_index + log.len() as Index;
    }
}
