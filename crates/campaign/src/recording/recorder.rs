//! The observer that records a run.
//!
//! It compares each node with its previous state and stores the difference. It reads only the part
//! of a log that the node reports as changed. It reads a disk only if its log length, last entry,
//! snapshot or number of unsynced writes has changed, or if the node has just changed its log or
//! gone down, which may leave all of those unchanged. Entries that a snapshot replaces stay in the
//! recording.

use crate::recording::indexed_trace::IndexedTrace;
use crate::recording::node_history::{LogChange, LogHistory, NodeFaults, NodeHistory, NodeState, Timers};
use crate::recording::{Moment, MomentInfo, Recording};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::finding::Findings;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{At, Entry, Index, Nanos, NodeId};
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::predicate::Condition;
use whitewater_sim::contents::Content;
use whitewater_sim::scene::{ClusterState, DiskContents, Leases, RunObserver};
use whitewater_sim::trace::{NodeLog, Record};

/// Feeds cluster states to the recorder, and stops the run after a given step.
#[derive(Debug)]
pub(super) struct RecordingObserver {
    pub(super) recorder: Rc<RefCell<Recorder>>,
    pub(super) last_step: u32,
    pub(super) detail: Detail,
}

/// What is recorded besides the trace and the states of the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Detail {
    /// The lines that the nodes log.
    pub(super) log: bool,
    /// The contents of the trace's records.
    pub(super) contents: bool,
    /// The expectations whose conditions are evaluated at every moment.
    pub(super) conditions: Vec<(Quantifier, Condition)>,
}

/// The condition of an expectation, and the moments at which its value changed. It is false before the first.
#[derive(Clone, Debug)]
pub(crate) struct ConditionHistory {
    pub(crate) quantifier: Quantifier,
    pub(crate) condition: Condition,
    pub(crate) changes: Vec<(Moment, bool)>,
}

impl RunObserver for RecordingObserver {
    fn sees(&mut self, cluster: &dyn ClusterState) -> ControlFlow<()> {
        self.recorder.borrow_mut().record_moment(cluster);
        if cluster.step() < self.last_step { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn wants_contents(&self) -> bool {
        self.detail.contents
    }

    fn wants_log(&self) -> bool {
        self.detail.log
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        let mut recorder = self.recorder.borrow_mut();
        recorder.findings = cluster.findings().cloned().unwrap_or_default();
        recorder.bug_steps = cluster.mistakes().to_vec();
        recorder.quorum_sizes = cluster.quorum_sizes();
        recorder.leases = cluster.leases();
        recorder.contents = cluster.contents().to_vec();
        recorder.log = cluster.log().cloned().unwrap_or_default();
        recorder.final_faults = node_ids(cluster).map(|node| node_faults(cluster, node)).collect();
    }
}

fn node_ids(cluster: &dyn ClusterState) -> impl Iterator<Item = NodeId> + use<> {
    (0..cluster.nodes()).map(NodeId)
}

fn node_faults(cluster: &dyn ClusterState, node: NodeId) -> NodeFaults {
    let blocked = node_ids(cluster).filter(|other| *other != node && !cluster.reaches(*other, node));
    NodeFaults {
        unheard: blocked.fold(0, |set, other| set | other.bit()),
        paused: cluster.server(node).paused,
        disk: cluster.stored(node).state,
    }
}

/// A recording in progress.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    moments: Vec<MomentInfo>,
    nodes: Vec<NodeRecorder>,
    snapshots: BTreeMap<(NodeId, Index), Vec<u8>>,
    final_faults: Vec<NodeFaults>,
    findings: Findings,
    bug_steps: Vec<At>,
    leases: Leases,
    quorum_sizes: QuorumSizes,
    contents: Vec<Content>,
    log: NodeLog,
    conditions: Vec<ConditionHistory>,
}

/// Records one node: its history so far, and its last observed state for computing differences.
#[derive(Debug, Default)]
struct NodeRecorder {
    history: NodeHistory,
    timers: Vec<(Moment, Timers)>,
    queue_lengths: Vec<(Moment, usize)>,
    leader_clock: Vec<(u32, Nanos)>,
    match_indexes: BTreeMap<NodeId, (Moment, Index)>,
    state: NodeState,
    step: u32,
    /// Whether the last observed step had ended.
    step_ended: bool,
    memory_log: Vec<Entry>,
    disk_log: Vec<Entry>,
    disk_snapshot_index: Index,
    unsynced: usize,
}

impl Recorder {
    pub(super) fn new(nodes: u8, detail: &Detail) -> Self {
        let nodes = (0..nodes).map(|_| NodeRecorder::default()).collect();
        let new_history =
            |(quantifier, condition)| ConditionHistory { quantifier, condition, changes: Vec::new() };
        Self {
            nodes,
            conditions: detail.conditions.iter().cloned().map(new_history).collect(),
            ..Self::default()
        }
    }

    /// Records the cluster state as a new moment.
    pub(super) fn record_moment(&mut self, cluster: &dyn ClusterState) {
        let moment = self.moments.len();
        let mut ended_step = None;
        for (node, node_recorder) in (0..).map(NodeId).zip(&mut self.nodes) {
            let old_snapshot_index = node_recorder.disk_snapshot_index;
            if let Some(step) = node_recorder.record_node(cluster, node, moment) {
                ended_step = Some((step, node));
            }
            if node_recorder.disk_snapshot_index != old_snapshot_index {
                self.snapshots.insert(
                    (node, node_recorder.disk_snapshot_index),
                    cluster.snapshot_metadata(node).to_vec(),
                );
            }
        }
        for history in &mut self.conditions {
            let is_true = cluster.satisfies(&history.condition);
            if is_true != history.changes.last().is_some_and(|(_, was_true)| *was_true) {
                history.changes.push((moment, is_true));
            }
        }
        self.moments.push(MomentInfo { time: cluster.time(), ended: ended_step, noted: cluster.noted() });
    }

    /// Completes the recording with the trace of its run.
    pub(super) fn into_recording(self, records: Vec<Record>) -> Recording {
        let (moments, mut nodes) = (self.moments, self.nodes);
        let queue_lengths = nodes.iter_mut().map(|node| std::mem::take(&mut node.queue_lengths)).collect();
        let leader_clocks = nodes.iter_mut().map(|node| std::mem::take(&mut node.leader_clock)).collect();
        let match_indexes = nodes.iter().map(|node| node.match_indexes.clone()).collect();
        let (histories, timers) = nodes.into_iter().map(|node| (node.history, node.timers)).unzip();
        let trace = IndexedTrace::new(records);
        let ends = (0..).zip(&moments).filter_map(|(moment, info)| {
            let (step, node) = info.ended?;
            Some((step, node, moment))
        });
        let mut step_ends: Vec<_> = ends.collect();
        step_ends.sort_unstable();
        Recording {
            moments,
            step_ends,
            histories,
            trace,
            timers,
            snapshots: self.snapshots,
            match_indexes,
            election_timeout_min: 0,
            election_timeout_max: 0,
            keeps_writes: false,
            keeps_write_order: true,
            recovers_wiped: 0,
            final_faults: self.final_faults,
            findings: self.findings,
            bug_steps: self.bug_steps,
            leases: self.leases,
            quorum_sizes: self.quorum_sizes,
            contents: self.contents,
            log: self.log,
            queue_lengths,
            leader_clocks,
            conditions: self.conditions,
        }
    }
}

impl NodeRecorder {
    /// Records one node. Returns the node's step that ended since the previous moment, if any.
    fn record_node(&mut self, cluster: &dyn ClusterState, node: NodeId, moment: Moment) -> Option<u32> {
        let (process, stored) = (cluster.server(node), cluster.stored(node));
        let restarted = process.life != self.state.life;
        let went_down = self.state.up && (restarted || !process.up);
        let step_ended = !process.blocked && process.up;
        let just_ended = step_ended && (process.step != self.step || !self.step_ended);
        if process.step != self.step && self.state.role == Role::Leader {
            self.leader_clock.push((process.step, process.clock));
        }
        (self.step, self.step_ended) = (process.step, step_ended);
        let timers = Timers { election: process.election, interval: process.interval };
        if self.timers.last().is_none_or(|(_, previous)| *previous != timers) {
            self.timers.push((moment, timers));
        }
        if self.queue_lengths.last().map_or(0, |(_, length)| *length) != process.inbox {
            self.queue_lengths.push((moment, process.inbox));
        }
        let observed = cluster.look(node);
        let snapshot_index = match (process.up, just_ended) {
            (true, true) => cluster.covered(node),
            (true, false) => self.state.covered,
            (false, _) => stored.covered,
        };
        let state = NodeState {
            up: process.up,
            life: process.life,
            role: observed.role,
            term: observed.term,
            commit_index: observed.commit_index,
            last_applied: observed.last_applied,
            last_index: observed.last_index,
            covered: snapshot_index,
            stored_term: stored.hard_state.term,
            stored_vote: stored.hard_state.vote,
            members: cluster.membership(node),
        };
        if state != self.state {
            self.history.frames.push((moment, state));
        }
        let before = std::mem::replace(&mut self.state, state);
        if just_ended {
            self.record_memory_log(cluster, node, &observed, &before, moment);
            self.record_match_indexes(cluster, node, moment);
        } else if !process.up && !self.memory_log.is_empty() {
            self.memory_log.clear();
            self.history.memory.changes.push(LogChange { moment, from: 1, entries: Vec::new() });
        }
        self.record_disk_log(
            cluster,
            node,
            went_down || just_ended && observed.changed_from.is_some(),
            moment,
        );
        just_ended.then_some(process.step)
    }

    fn record_match_indexes(&mut self, cluster: &dyn ClusterState, node: NodeId, moment: Moment) {
        if self.state.role != Role::Leader {
            return self.match_indexes.clear();
        }
        for peer in node_ids(cluster).filter(|peer| *peer != node) {
            let index = cluster.progress(node, peer).map_or(0, |progress| progress.match_index);
            let last_match = self.match_indexes.entry(peer).or_default();
            if last_match.1 != index {
                *last_match = (moment, index);
            }
        }
    }

    fn record_memory_log(
        &mut self,
        cluster: &dyn ClusterState,
        node: NodeId,
        observed: &Observation,
        before: &NodeState,
        moment: Moment,
    ) {
        let (old_len, new_len) = (self.memory_log.len() as u64, observed.last_index);
        let changed_from = observed.changed_from.unwrap_or(u64::MAX).max(1);
        let (restarted, snapshot_changed) =
            (self.state.life != before.life, self.state.covered != before.covered);
        if !restarted && !snapshot_changed && changed_from == u64::MAX && old_len == new_len {
            return;
        }
        let from = if restarted { 1 } else { changed_from.min(old_len.min(new_len) + 1) };
        let from = if snapshot_changed {
            first_differing_index(&self.memory_log, from, |index| cluster.entry(node, index))
        } else {
            from
        };
        let new_entries: Vec<Entry> =
            (from..=new_len).map_while(|index| cluster.entry(node, index)).collect();
        replace_suffix(
            &mut self.memory_log,
            from as usize - 1,
            &new_entries,
            moment,
            &mut self.history.memory,
        );
    }

    fn record_disk_log(
        &mut self,
        cluster: &dyn ClusterState,
        node: NodeId,
        force_read: bool,
        moment: Moment,
    ) {
        let DiskContents { covered: snapshot_index, log, unsynced, .. } = cluster.stored(node);
        let same_length = snapshot_index.saturating_add(log.len() as Index) == self.disk_log.len() as Index;
        let same_end = same_length && (log.is_empty() || log.last() == self.disk_log.last());
        let snapshot_changed =
            std::mem::replace(&mut self.disk_snapshot_index, snapshot_index) != snapshot_index;
        if same_end && !snapshot_changed && unsynced == self.unsynced && !force_read {
            return;
        }
        self.unsynced = unsynced;
        let entry_at = |index| cluster.stored_entry(node, index);
        let from = snapshot_index.min(self.disk_log.len() as Index) + 1;
        let from =
            if snapshot_changed { first_differing_index(&self.disk_log, from, entry_at) } else { from };
        let new_entries: Vec<Entry> =
            (from..=snapshot_index).map_while(entry_at).chain(log.iter().copied()).collect();
        replace_suffix(&mut self.disk_log, from as usize - 1, &new_entries, moment, &mut self.history.disk);
    }
}

/// Scans backwards from index `from` while the entries of `log` differ from those that the lookup
/// function returns. Returns the lowest differing index, or `from` if the entry before it is equal.
fn first_differing_index(log: &[Entry], from: Index, entry_at: impl Fn(Index) -> Option<Entry>) -> Index {
    let differs = |index: &Index| entry_at(*index) != log.get(*index as usize - 1).copied();
    from - (1..from).rev().take_while(differs).count() as Index
}

/// Replaces the suffix of a log after its first `kept` entries, and records the change, if any.
fn replace_suffix(
    log: &mut Vec<Entry>,
    kept: usize,
    new_entries: &[Entry],
    moment: Moment,
    history: &mut LogHistory,
) {
    let unchanged = log[kept..].iter().zip(new_entries).take_while(|(old, new)| old == new).count();
    if unchanged == new_entries.len() && log.len() == kept + unchanged {
        return;
    }
    log.truncate(kept + unchanged);
    log.extend_from_slice(&new_entries[unchanged..]);
    history.changes.push(LogChange {
        moment,
        from: (kept + unchanged) as u64 + 1,
        entries: new_entries[unchanged..].to_vec(),
    });
}
