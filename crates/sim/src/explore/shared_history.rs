//! The cluster-wide history: client operations, the first commit and first apply of each index, and
//! snapshots.
//!
//! A step's result, and whether the step violates a property, can depend on this history as well as
//! on the node's state. The history's fingerprint is therefore part of every explorer state and of
//! every step cache key.

use crate::environment::Environment;
use crate::explore::fingerprint;
use crate::record::decoded::TraceEvent;
use crate::record::trace::Record;
use whitewater_check::observe::Role;

/// Counts of elections, commits and acknowledged writes in a schedule. For several schedules, each
/// field is the maximum over the schedules.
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
    /// Sets each field to the maximum of its values in `self` and `other`.
    pub fn merge(&mut self, other: Self) {
        self.elections = self.elections.max(other.elections);
        self.commits = self.commits.max(other.commits);
        self.acknowledged = self.acknowledged.max(other.acknowledged);
    }
}

/// The cluster-wide history of one schedule. Each kind of event is hashed separately, so that the
/// order of unrelated events does not affect the fingerprint.
#[derive(Debug, Default)]
pub(super) struct SharedHistory {
    pub progress: ScheduleProgress,
    /// Hash of all client invocations and responses, in order. The next command's ID and the
    /// linearizability check both depend on that sequence.
    client_history_hash: u64,
    /// Hash of the term in which each index was first committed, which Leader Completeness depends on.
    first_commit_terms_hash: u64,
    /// For each snapshot, the hash of the step that took the snapshot. Used only for systems without
    /// fingerprints.
    snapshot_step_hashes: Vec<u64>,
    pub fingerprint: u64,
}

impl SharedHistory {
    /// Adds the latest step to the history, reading the step's events from the trace. `step_hash`
    /// identifies the step if the system has no fingerprints.
    pub(super) fn record_step(&mut self, environment: &Environment, step_hash: Option<u64>) {
        let Environment { trace, checks, state_machines, .. } = environment;
        for event in trace.records().iter().map(Record::event) {
            self.progress.elections +=
                u64::from(matches!(event, TraceEvent::Became { role: Role::Leader, .. }));
            self.progress.acknowledged += u64::from(matches!(event, TraceEvent::Answered { .. }));
            if let TraceEvent::Asked { request } | TraceEvent::Answered { request } = event {
                self.client_history_hash = fingerprint(&(self.client_history_hash, request));
            } else if let TraceEvent::Committed { term, commit_index, .. } = event
                && u64::from(commit_index) > self.progress.commits
            {
                // Add the new commit index's hash and subtract the old one's, so that committing two entries at
                // once gives the same total as committing them one by one.
                let commit_hash_at = |index: u64| fingerprint(&(term, index));
                let hash_delta = commit_hash_at(u64::from(commit_index))
                    .wrapping_sub(commit_hash_at(self.progress.commits));
                self.first_commit_terms_hash = self.first_commit_terms_hash.wrapping_add(hash_delta);
                self.progress.commits = u64::from(commit_index);
            }
        }
        let responses = checks.history().operations().filter_map(|operation| operation.answer);
        let mut hash =
            responses.fold(self.client_history_hash, |hash, response| fingerprint(&(hash, response.result)));
        for applied_entry in (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)) {
            hash =
                fingerprint(&(hash, applied_entry.command, applied_entry.result, applied_entry.state_hash));
        }
        for (snapshot_number, handle) in state_machines.state_handles().enumerate() {
            self.snapshot_step_hashes
                .extend(step_hash.filter(|_| snapshot_number == self.snapshot_step_hashes.len()));
            // Prefer the hash of the step that took the snapshot: an external program attaches its own snapshot
            // name, which may differ between runs.
            let content_hash = self.snapshot_step_hashes.get(snapshot_number).copied();
            let content_hash =
                content_hash.unwrap_or_else(|| fingerprint(&state_machines.snapshot_metadata(handle)));
            let state = state_machines.captured_state(handle);
            hash = fingerprint(&(hash, state.applied, state.hash, content_hash));
        }
        hash = state_machines
            .handles_ignoring_no_ops
            .iter()
            .fold(hash, |hash, handle| fingerprint(&(hash, handle)));
        self.fingerprint = fingerprint(&(hash, self.first_commit_terms_hash));
    }
}
