//! The history that all nodes share: client operations, first commits and applications, and snapshots.
//!
//! What a step does, and whether it violates a property, can depend on this history as well as on the node.
//! So its fingerprint is part of every state, and of the key under which a step is cached.

use crate::environment::Environment;
use crate::explore::fingerprint;
use crate::record::decoded::TraceEvent;
use crate::record::trace::Record;
use whitewater_check::observe::Role;

/// The progress that schedules made. Each field is the maximum over individual schedules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScheduleProgress {
    /// The number of elections that were won.
    pub elections: u64,
    /// The number of committed entries.
    pub commits: u64,
    /// The number of writes that were acknowledged to the client.
    pub acknowledged: u64,
}

impl ScheduleProgress {
    /// Raises each field to that of `other`.
    pub fn merge(&mut self, other: Self) {
        self.elections = self.elections.max(other.elections);
        self.commits = self.commits.max(other.commits);
        self.acknowledged = self.acknowledged.max(other.acknowledged);
    }
}

/// The shared history of one schedule. It has one hash chain for each kind of event, so that the order of
/// unrelated events does not count.
#[derive(Debug, Default)]
pub(super) struct SharedHistory {
    pub progress: ScheduleProgress,
    /// Hash of all invocations and responses in order. They determine the next command and
    /// linearizability.
    client_hash: u64,
    /// Hash of the term in which each index was first committed, which Leader Completeness depends on.
    commit_hash: u64,
    /// The step that captured each snapshot, for systems without fingerprints.
    capture_steps: Vec<u64>,
    pub fingerprint: u64,
}

impl SharedHistory {
    /// Adds the step currently in the trace. `step_hash` identifies it if the system has no fingerprints.
    pub(super) fn record(&mut self, environment: &Environment, step_hash: Option<u64>) {
        let Environment { trace, checks, states, .. } = environment;
        for event in trace.records().iter().map(Record::event) {
            self.progress.elections +=
                u64::from(matches!(event, TraceEvent::Became { role: Role::Leader, .. }));
            self.progress.acknowledged += u64::from(matches!(event, TraceEvent::Answered { .. }));
            if let TraceEvent::Asked { request } | TraceEvent::Answered { request } = event {
                self.client_hash = fingerprint(&(self.client_hash, request));
            } else if let TraceEvent::Committed { term, commit_index, .. } = event
                && u64::from(commit_index) > self.progress.commits
            {
                // A sum, so that committing two entries at once equals committing them one by one.
                let weight = |index: u64| fingerprint(&(term, index));
                let added = weight(u64::from(commit_index)).wrapping_sub(weight(self.progress.commits));
                self.commit_hash = self.commit_hash.wrapping_add(added);
                self.progress.commits = u64::from(commit_index);
            }
        }
        let answers = checks.history().operations().filter_map(|operation| operation.answer);
        let mut hash = answers.fold(self.client_hash, |hash, answer| fingerprint(&(hash, answer.result)));
        for applied in (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)) {
            hash = fingerprint(&(hash, applied.command, applied.result, applied.state_hash));
        }
        for (index, handle) in states.handles().enumerate() {
            self.capture_steps.extend(step_hash.filter(|_| index == self.capture_steps.len()));
            // A program attaches its own name for the snapshot, which may differ from run to run.
            let content = self.capture_steps.get(index).copied();
            let content = content.unwrap_or_else(|| fingerprint(&states.attached(handle)));
            let state = states.captured_state(handle);
            hash = fingerprint(&(hash, state.applied, state.hash, content));
        }
        hash = states.ignoring_no_ops.iter().fold(hash, |hash, handle| fingerprint(&(hash, handle)));
        self.fingerprint = fingerprint(&(hash, self.commit_hash));
    }
}
