//! Adds Raft state to the events of a JSON trace: a node's state after each step that changed that
//! state, the votes and log entries that a node writes, and the entries that messages carry. These
//! fields let a program track the term, vote, log, commit index and role of every node.

use crate::timeline::append_fields::AppendFields;
use crate::timeline::trace::is_cluster_wide;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::recording::{FrameIndex, Recording};
use whitewater_campaign::role_name;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contents::RecordContent;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::trace::{Record, RecordKind};

/// The Raft state (term, vote, log and commit index) added to one event of a JSON trace. Fields
/// that the system under test did not report are omitted.
#[derive(Debug, Default, Serialize)]
pub(crate) struct StateFields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    current_term: Option<Term>,
    #[serde(skip_serializing_if = "Option::is_none")]
    voted_for: Option<Option<String>>,
    /// The commit index that a message carries.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log_from: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<LogEntryJson>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<&'a Vec<LogEntryJson>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<&'a NodeStateJson>,
}

/// The state of a node after a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct NodeStateJson {
    role: &'static str,
    term: Term,
    voted_for: Option<String>,
    commit_index: Index,
    last_index: Index,
    snapshot_index: Index,
    /// The log index of the first entry in `log`. Those entries replace the node's log from this index on.
    #[serde(skip_serializing_if = "Option::is_none")]
    log_from: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<LogEntryJson>>,
}

/// The JSON form of a Raft log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct LogEntryJson {
    term: Term,
    #[serde(flatten)]
    command: Option<CommandJson>,
}

/// The command in a log entry: a client request or a cluster configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
enum CommandJson {
    Request { client: u32, serial: u64 },
    Members { voters: Vec<String>, outgoing: Vec<String>, learners: Vec<String> },
}

impl LogEntryJson {
    fn from_entry(entry: &Entry) -> Self {
        let node_names = |node_mask| nodes_in_mask(node_mask).map(|node| node.to_string()).collect();
        let command = entry.command.map(|command| match Membership::from_command(command) {
            None => CommandJson::Request { client: command.client() + 1, serial: command.serial() },
            Some(Membership { voters, outgoing, learners }) => CommandJson::Members {
                voters: node_names(voters),
                outgoing: node_names(outgoing),
                learners: node_names(learners),
            },
        });
        Self { term: entry.term, command }
    }

    fn from_entries(entries: &[Entry]) -> Vec<Self> {
        entries.iter().map(Self::from_entry).collect()
    }
}

/// Looks up the Raft state fields of any event of a run by the event's trace index.
#[derive(Debug)]
pub(crate) struct StateFieldLookup<'a> {
    recording: &'a Recording,
    /// The node's state after each step, keyed by the trace index of the step's last record.
    state_after_step: BTreeMap<usize, NodeStateJson>,
    /// The log entries removed by each truncation, keyed by its trace index.
    truncated_entries: BTreeMap<usize, Vec<LogEntryJson>>,
}

/// One node's term, vote and log, rebuilt by replaying the run's recorded changes in order.
#[derive(Clone, Default)]
struct ReconstructedNode {
    incarnation: u32,
    hard_state: HardState,
    /// The number of recorded log changes that have been applied to `log`.
    applied_log_changes: usize,
    log: Vec<Entry>,
    last_state: Option<NodeStateJson>,
}

impl<'a> StateFieldLookup<'a> {
    pub(crate) fn from_recording(recording: &'a Recording) -> Self {
        let mut state_index =
            Self { recording, state_after_step: BTreeMap::new(), truncated_entries: BTreeMap::new() };
        let mut reconstructed_nodes = vec![ReconstructedNode::default(); usize::from(recording.nodes())];
        let mut record_count = 0;
        for (frame, frame_info) in recording.frames().iter().enumerate() {
            for index in record_count..frame_info.noted {
                if let Some(RecordContent { hard_state: Some(hard_state), .. }) = recording.content(index) {
                    reconstructed_nodes[state_index.record_at(index).node.slot()].hard_state = *hard_state;
                }
            }
            // The recording does not say which node took the very first step of a run, and gives step 0
            // instead. In that case, take the step and node from the first trace record.
            let first_step =
                || state_index.recording.trace().records().first().map(|record| (record.step, record.node));
            let ended_step = frame_info.ended.and_then(|step_and_node| {
                if step_and_node.0 > 0 { Some(step_and_node) } else { first_step() }
            });
            if let Some((step, node)) = ended_step {
                state_index.add_state_after_step(
                    (step, node),
                    frame,
                    frame_info.noted,
                    &mut reconstructed_nodes[node.slot()],
                );
            }
            record_count = frame_info.noted;
        }
        state_index
    }

    fn record_at(&self, index: usize) -> &Record {
        &self.recording.trace().records()[index]
    }

    /// Stores a node's state after a step, unless the step left the state unchanged.
    fn add_state_after_step(
        &mut self,
        (step, node): (u32, NodeId),
        frame: FrameIndex,
        record_count: usize,
        reconstructed_node: &mut ReconstructedNode,
    ) {
        let is_in_step = |&index: &usize| {
            let record = self.record_at(index);
            record.step == step && record.node == node && !is_cluster_wide(record.what)
        };
        let Some(index) = (0..record_count).rev().find(is_in_step) else { return };
        let node_state = self.recording.state(node, frame);
        let has_restarted =
            std::mem::replace(&mut reconstructed_node.incarnation, node_state.life) != node_state.life;
        let (first_changed_index, removed_entries) =
            reconstructed_node.apply_log_changes(self.recording, node, frame);
        let log_from = if has_restarted { Some(1) } else { first_changed_index };
        let log_from = log_from.map(|first_index| first_index.max(node_state.covered + 1));
        let vote = reconstructed_node
            .hard_state
            .vote
            .filter(|_| reconstructed_node.hard_state.term == node_state.term);
        let state_without_log = NodeStateJson {
            role: role_name(node_state.role),
            term: node_state.term,
            voted_for: vote.map(|node| node.to_string()),
            commit_index: node_state.commit_index,
            last_index: node_state.last_index,
            snapshot_index: node_state.covered,
            log_from: None,
            log: None,
        };
        if reconstructed_node.last_state.as_ref() != Some(&state_without_log) || log_from.is_some() {
            let log = log_from.map(|first_index| {
                LogEntryJson::from_entries(
                    reconstructed_node.log.get(first_index as usize - 1..).unwrap_or_default(),
                )
            });
            self.state_after_step.insert(index, NodeStateJson { log_from, log, ..state_without_log.clone() });
            reconstructed_node.last_state = Some(state_without_log);
        }
        // If the step truncated the log, the `Truncated` record is among the step's last three records.
        let mut last_records = (index.saturating_sub(2)..=index).rev();
        let truncation_index = last_records.find(|&index| {
            let record = self.record_at(index);
            record.what == RecordKind::Truncated && record.node == node && record.step == step
        });
        if let Some(index) = truncation_index {
            self.truncated_entries.insert(index, removed_entries);
        }
    }

    /// Returns the state fields of the event at this trace index.
    pub(crate) fn fields_at(&self, index: usize) -> StateFields<'_> {
        let (record, content) = (self.record_at(index), self.recording.content(index));
        let hard_state = content.and_then(|content| content.hard_state);
        let written_suffix = content.and_then(|content| content.suffix.as_ref());
        let message_entries = content.and_then(|content| content.carries.as_deref());
        StateFields {
            current_term: hard_state
                .filter(|_| record.what == RecordKind::WroteSnapshot)
                .map(|state| state.term),
            voted_for: hard_state.map(|state| state.vote.map(|node| node.to_string())),
            commit_index: content.and_then(|content| content.commit_index),
            log_from: written_suffix.map(|(first_index, _)| *first_index),
            log: written_suffix
                .map(|(_, entries)| entries.as_slice())
                .or(message_entries)
                .map(LogEntryJson::from_entries),
            removed: self.truncated_entries.get(&index),
            after: self.state_after_step.get(&index),
        }
    }

    /// Returns the names of the AppendEntries fields that the system under test does not report.
    pub(crate) fn unreported_fields(&self, fields: AppendFields) -> Vec<&'static str> {
        let records = self.recording.trace().records().iter().enumerate();
        let is_append =
            |(_, record): &(usize, &Record)| record.what == RecordKind::Received(Kind::AppendEntries);
        let mut appends = records
            .filter(is_append)
            .map(|(index, record)| (self.recording.content(index), !fields.is_heartbeat(record)));
        let mut missing_fields = Vec::from_iter(fields.missing());
        if appends.clone().any(|(content, has_entries)| {
            has_entries && content.is_none_or(|content| content.carries.is_none())
        }) {
            missing_fields.push("log of append_entries");
        }
        if appends.any(|(content, _)| content.is_none_or(|content| content.commit_index.is_none())) {
            missing_fields.push("commit_index of append_entries");
        }
        missing_fields
    }
}

impl ReconstructedNode {
    /// Updates `log` with the node's recorded log changes up to the step boundary `frame`.
    /// Returns the lowest log index that changed, and the entries that the log held from that index on
    /// before the changes.
    fn apply_log_changes(
        &mut self,
        recording: &Recording,
        node: NodeId,
        frame: FrameIndex,
    ) -> (Option<Index>, Vec<LogEntryJson>) {
        let unapplied_changes = &recording.history(node).memory.changes[self.applied_log_changes..];
        let due_change_count = unapplied_changes.partition_point(|log_change| log_change.frame <= frame);
        let first_changed_index =
            unapplied_changes[..due_change_count].iter().map(|log_change| log_change.from).min();
        let removed_entries = first_changed_index.map_or(Vec::new(), |first_index| {
            LogEntryJson::from_entries(self.log.get(first_index as usize - 1..).unwrap_or_default())
        });
        for log_change in &unapplied_changes[..due_change_count] {
            self.log.truncate(log_change.from as usize - 1);
            self.log.extend_from_slice(&log_change.entries);
        }
        self.applied_log_changes += due_change_count;
        (first_changed_index, removed_entries)
    }
}
