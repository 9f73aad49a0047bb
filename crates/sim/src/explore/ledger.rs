//! The history that all nodes share: client operations, first commits and applications, and snapshots.
//!
//! What a step does, and whether it violates a property, can depend on this history as well as on the node.
//! So its fingerprint is part of every state, and of the key under which a step is cached.

use crate::environment::Environment;
use crate::explore::fingerprint;
use crate::record::decoded::TraceEvent;
use crate::record::trace::Record;
use whitewater_check::observe::Role;

/// How far schedules got. Each field is the maximum over single schedules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reached {
    /// The number of elections that were won.
    pub elections: u64,
    /// The number of committed entries.
    pub commits: u64,
    /// The number of writes that were acknowledged to the client.
    pub acknowledged: u64,
}

impl Reached {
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
pub(super) struct Ledger {
    pub reached: Reached,
    /// Invocations and responses in order. They decide the next command, and linearizability.
    client: u64,
    /// The term in which each index was first committed, which Leader Completeness depends on.
    commits: u64,
    /// The step that captured each snapshot, for systems without fingerprints.
    captures: Vec<u64>,
    pub print: u64,
}

impl Ledger {
    /// Adds the step that is in the trace. `cause` identifies it if the system has no fingerprints.
    pub(super) fn record(&mut self, environment: &Environment, cause: Option<u64>) {
        let Environment { trace, checks, states, .. } = environment;
        for event in trace.records().iter().map(Record::event) {
            self.reached.elections +=
                u64::from(matches!(event, TraceEvent::Became { role: Role::Leader, .. }));
            self.reached.acknowledged += u64::from(matches!(event, TraceEvent::Answered { .. }));
            if let TraceEvent::Asked { request } | TraceEvent::Answered { request } = event {
                self.client = fingerprint(&(self.client, request));
            } else if let TraceEvent::Committed { term, commit_index, .. } = event
                && u64::from(commit_index) > self.reached.commits
            {
                // A sum, so that committing two entries at once equals committing them one by one.
                let weight = |index: u64| fingerprint(&(term, index));
                let added = weight(u64::from(commit_index)).wrapping_sub(weight(self.reached.commits));
                self.commits = self.commits.wrapping_add(added);
                self.reached.commits = u64::from(commit_index);
            }
        }
        let answers = checks.history().operations().filter_map(|operation| operation.answer);
        let mut print = answers.fold(self.client, |print, answer| fingerprint(&(print, answer.result)));
        for first in (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)) {
            print = fingerprint(&(print, first.command, first.result, first.state_hash));
        }
        for (number, name) in states.names().enumerate() {
            self.captures.extend(cause.filter(|_| number == self.captures.len()));
            // A program attaches its own name for the snapshot, which may differ from run to run.
            let content = self.captures.get(number).copied();
            let content = content.unwrap_or_else(|| fingerprint(&states.attached(name)));
            let state = states.state_named(name);
            print = fingerprint(&(print, state.applied, state.hash, content));
        }
        print = states.ignoring_no_ops.iter().fold(print, |print, name| fingerprint(&(print, name)));
        self.print = fingerprint(&(print, self.commits));
    }
}
