//! Adds state to trace events: a node's state after each step that changed it, the votes and entries
//! that it writes, and the entries that messages carry. With these, a program can track the term,
//! vote, log, commit index and role of every node.

use crate::timeline::event_fields::role_name;
use crate::timeline::trace::is_cluster_wide;
use crate::timeline::trace::is_heartbeat;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::recording::{Moment, Recording};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contents::Content;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::trace::{Record, RecordKind};

/// The state fields of an event. Fields that were not observed are omitted.
#[derive(Debug, Default, Serialize)]
pub(crate) struct StateFields {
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
    log: Option<Vec<EntryJson>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<Vec<EntryJson>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<NodeStateJson>,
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
    /// The index from which `log` replaces the whole suffix of the node's log.
    #[serde(skip_serializing_if = "Option::is_none")]
    log_from: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<EntryJson>>,
}

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct EntryJson {
    term: Term,
    #[serde(flatten)]
    command: Option<Command>,
}

/// The command in a log entry: a client request or a cluster configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
enum Command {
    Request { client: u32, serial: u64 },
    Members { voters: Vec<String>, outgoing: Vec<String>, learners: Vec<String> },
}

impl EntryJson {
    fn from_entry(entry: &Entry) -> Self {
        let names = |set| nodes_in_mask(set).map(|node| node.to_string()).collect();
        let command = entry.command.map(|command| match Membership::from_command(command) {
            None => Command::Request { client: command.client() + 1, serial: command.serial() },
            Some(Membership { voters, outgoing, learners }) => Command::Members {
                voters: names(voters),
                outgoing: names(outgoing),
                learners: names(learners),
            },
        });
        Self { term: entry.term, command }
    }

    fn from_entries(entries: &[Entry]) -> Vec<Self> {
        entries.iter().map(Self::from_entry).collect()
    }
}

/// The state fields of all events of a run.
#[derive(Debug)]
pub(crate) struct StateIndex<'a> {
    recording: &'a Recording,
    /// The node's state after each step, keyed by the trace index of the step's last record.
    after: BTreeMap<usize, NodeStateJson>,
    /// The log entries removed by each truncation, keyed by its trace index.
    removed: BTreeMap<usize, Vec<EntryJson>>,
}

/// A node's state as reconstructed so far from the recording.
#[derive(Clone, Default)]
struct NodeTracker {
    incarnation: u32,
    hard_state: HardState,
    /// The number of recorded log changes that have been applied to `log`.
    applied_changes: usize,
    log: Vec<Entry>,
    last_state: Option<NodeStateJson>,
}

impl<'a> StateIndex<'a> {
    pub(crate) fn from_recording(recording: &'a Recording) -> Self {
        let mut states = Self { recording, after: BTreeMap::new(), removed: BTreeMap::new() };
        let mut nodes = vec![NodeTracker::default(); usize::from(recording.nodes())];
        let mut record_count = 0;
        for (moment, instant) in recording.moments().iter().enumerate() {
            for index in record_count..instant.noted {
                if let Some(Content { hard_state: Some(hard_state), .. }) = recording.content(index) {
                    nodes[states.record(index).node.slot()].hard_state = *hard_state;
                }
            }
            // All nodes count as up before the first starts, so the recording omits who took that step.
            let first =
                || states.recording.trace().records().first().map(|record| (record.step, record.node));
            let ended = instant.ended.and_then(|ended| if ended.0 > 0 { Some(ended) } else { first() });
            if let Some((step, node)) = ended {
                states.add_state((step, node), moment, instant.noted, &mut nodes[node.slot()]);
            }
            record_count = instant.noted;
        }
        states
    }

    fn record(&self, index: usize) -> &Record {
        &self.recording.trace().records()[index]
    }

    /// Adds the state of a node after a step, if the step changed it.
    fn add_state(
        &mut self,
        (step, node): (u32, NodeId),
        moment: Moment,
        record_count: usize,
        tracker: &mut NodeTracker,
    ) {
        let is_in_step = |&index: &usize| {
            let record = self.record(index);
            record.step == step && record.node == node && !is_cluster_wide(record.what)
        };
        let Some(index) = (0..record_count).rev().find(is_in_step) else { return };
        let frame = self.recording.state(node, moment);
        let has_restarted = std::mem::replace(&mut tracker.incarnation, frame.life) != frame.life;
        let (changed, removed) = tracker.advance_log(self.recording, node, moment);
        let log_from = if has_restarted { Some(1) } else { changed };
        let log_from = log_from.map(|from| from.max(frame.covered + 1));
        let vote = tracker.hard_state.vote.filter(|_| tracker.hard_state.term == frame.term);
        let after = NodeStateJson {
            role: role_name(frame.role),
            term: frame.term,
            voted_for: vote.map(|node| node.to_string()),
            commit_index: frame.commit_index,
            last_index: frame.last_index,
            snapshot_index: frame.covered,
            log_from,
            log: log_from.map(|from| {
                EntryJson::from_entries(tracker.log.get(from as usize - 1..).unwrap_or_default())
            }),
        };
        let state = NodeStateJson { log_from: None, log: None, ..after.clone() };
        if tracker.last_state.as_ref() != Some(&state) || log_from.is_some() {
            tracker.last_state = Some(state);
            self.after.insert(index, after);
        }
        // A truncation, if any, is among the last three records of the step.
        let mut last_records = (index.saturating_sub(2)..=index).rev();
        let truncated = last_records.find(|&index| {
            let record = self.record(index);
            record.what == RecordKind::Truncated && record.node == node && record.step == step
        });
        if let Some(index) = truncated {
            self.removed.insert(index, removed);
        }
    }

    /// Returns the state fields of the event at this trace index.
    pub(crate) fn fields_at(&self, index: usize) -> StateFields {
        let (record, content) = (self.record(index), self.recording.content(index));
        let hard_state = content.and_then(|content| content.hard_state);
        let suffix = content.and_then(|content| content.suffix.as_ref());
        let carried_entries = content.and_then(|content| content.carries.as_deref());
        StateFields {
            current_term: hard_state
                .filter(|_| record.what == RecordKind::WroteSnapshot)
                .map(|state| state.term),
            voted_for: hard_state.map(|state| state.vote.map(|node| node.to_string())),
            commit_index: content.and_then(|content| content.commit_index),
            log_from: suffix.map(|(from, _)| *from),
            log: suffix
                .map(|(_, entries)| entries.as_slice())
                .or(carried_entries)
                .map(EntryJson::from_entries),
            removed: self.removed.get(&index).cloned(),
            after: self.after.get(&index).cloned(),
        }
    }

    /// Returns the required message fields that this system does not report.
    pub(crate) fn not_observed(&self) -> Vec<&'static str> {
        let records = self.recording.trace().records().iter().enumerate();
        let is_append =
            |(_, record): &(usize, &Record)| record.what == RecordKind::Received(Kind::AppendEntries);
        let mut appends = records
            .filter(is_append)
            .map(|(index, record)| (self.recording.content(index), !is_heartbeat(record)));
        let mut missing = Vec::new();
        if appends.clone().any(|(content, has_entries)| {
            has_entries && content.is_none_or(|content| content.carries.is_none())
        }) {
            missing.push("log of append_entries");
        }
        if appends.any(|(content, _)| content.is_none_or(|content| content.commit_index.is_none())) {
            missing.push("commit_index of append_entries");
        }
        missing
    }
}

impl NodeTracker {
    /// Applies the node's log changes up to `moment`. Returns the first changed index and the entries
    /// that were previously stored from there on.
    fn advance_log(
        &mut self,
        recording: &Recording,
        node: NodeId,
        moment: Moment,
    ) -> (Option<Index>, Vec<EntryJson>) {
        let changes = &recording.history(node).memory.changes[self.applied_changes..];
        let until = changes.partition_point(|change| change.moment <= moment);
        let first = changes[..until].iter().map(|change| change.from).min();
        let removed = first.map_or(Vec::new(), |from| {
            EntryJson::from_entries(self.log.get(from as usize - 1..).unwrap_or_default())
        });
        for change in &changes[..until] {
            self.log.truncate(change.from as usize - 1);
            self.log.extend_from_slice(&change.entries);
        }
        self.applied_changes += until;
        (first, removed)
    }
}
