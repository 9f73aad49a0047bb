//! Records when the requests of timeline entries with an `id` complete, for `completed(ID)`.

use crate::replica::System;
use crate::world::World;
use crate::world::requests::AdminRequestLog;
use std::ops::Range;
use whitewater_check::types::{Command, Nanos};
use whitewater_scenario::internal::{DecodedAction, timeline_actions};
use whitewater_scenario::plan::{Action, AdminRequest, Plan, Target};
use whitewater_scenario::predicate::Aspects;

/// A transfer is abandoned after one election timeout (thesis §3.10), and its election may take another.
/// A target that wins later than that was not elected because of the transfer.
const TRANSFER_TIMEOUTS: u64 = 2;

/// The timeline entries that have an ID.
#[derive(Debug)]
pub(crate) struct Completions {
    entries: Vec<TrackedEntry>,
    /// How many of them have run and not completed.
    pending: usize,
    /// The commands of `request` actions, each with whether its client has had any response.
    commands: Vec<(Command, bool)>,
}

#[derive(Debug)]
struct TrackedEntry {
    /// The position in the timeline.
    timeline_index: usize,
    id: String,
    state: CompletionState,
    /// How long it took until each of its requests had a response, which may be a refusal.
    response_time: Option<Nanos>,
}

#[derive(Debug)]
enum CompletionState {
    /// The entry has not run, or reached no node.
    NotRequested,
    /// The entry has made these requests, as positions in the list of their kind.
    Pending {
        kind: RequestKind,
        requests: Range<usize>,
        since: Nanos,
    },
    Completed {
        elapsed: Nanos,
    },
}

#[derive(Clone, Copy, Debug)]
enum RequestKind {
    Replacement,
    Change,
    Transfer,
    Command,
}

/// The number of requests of each kind so far. A replacement comes before the changes that it consists of.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestCounts([(RequestKind, usize); 4]);

impl Completions {
    pub(super) fn new(plan: &Plan) -> Self {
        let tracked = |(timeline_index, entry): (usize, DecodedAction<'_>)| {
            Some(TrackedEntry {
                timeline_index,
                id: entry.id?.to_owned(),
                state: CompletionState::NotRequested,
                response_time: None,
            })
        };
        Self {
            entries: timeline_actions(plan).enumerate().filter_map(tracked).collect(),
            pending: 0,
            commands: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn any_pending(&self) -> bool {
        self.pending > 0
    }

    /// Notes that a `request` action sends this command.
    pub(crate) fn record_sent(&mut self, command: Command) {
        // Most scenarios have no entry with an ID, and need not keep their commands.
        if !self.entries.is_empty() {
            self.commands.push((command, false));
        }
    }

    pub(super) fn response_time_of(&self, id: &str) -> Option<Nanos> {
        self.entries
            .iter()
            .find(|entry| entry.id == id)?
            .response_time
            .or_else(|| self.completion_time_of(id))
    }

    pub(super) fn obstacle_of(&self, id: &str, request_log: &AdminRequestLog) -> Option<String> {
        let entry = self.entries.iter().find(|entry| entry.id == id)?;
        let CompletionState::Pending { kind, requests, .. } = &entry.state else { return None };
        requests.clone().find_map(|request| match kind {
            RequestKind::Replacement => {
                let replacement = &request_log.replacements[request];
                (!replacement.completed).then(|| replacement.obstacle())
            }
            RequestKind::Transfer => {
                request_log.transfers[request].aborted.then(|| "the leader aborted it".to_owned())
            }
            RequestKind::Change | RequestKind::Command => None,
        })
    }

    pub(super) fn completion_time_of(&self, id: &str) -> Option<Nanos> {
        let entry = self.entries.iter().find(|entry| entry.id == id)?;
        if let CompletionState::Completed { elapsed } = entry.state { Some(elapsed) } else { None }
    }
}

impl<S: System> World<S> {
    pub(crate) fn request_counts(&self) -> RequestCounts {
        RequestCounts([
            (RequestKind::Replacement, self.requests.replacements.len()),
            (RequestKind::Change, self.requests.changes.len()),
            (RequestKind::Transfer, self.requests.transfers.len()),
            (RequestKind::Command, self.watch.completions.commands.len()),
        ])
    }

    /// Attributes the requests since `before` to the timeline entry `timeline_index`, which has just run.
    pub(crate) fn track_completion(&mut self, timeline_index: usize, before: RequestCounts) {
        let entries = &self.watch.completions.entries;
        let Some(index) = entries.iter().position(|entry| entry.timeline_index == timeline_index) else {
            return;
        };
        let mut counts = before.0.into_iter().zip(self.request_counts().0);
        // The first kind that grew wins, so a replacement is tracked instead of its changes.
        let state = match counts.find(|(before, now)| now.1 > before.1) {
            Some(((kind, start), (_, end))) => {
                self.watch.completions.pending += 1;
                CompletionState::Pending { kind, requests: start..end, since: self.environment.now }
            }
            None if self.transfers_to_leader(&self.plan.timeline[timeline_index].act) => {
                // No request was sent, but the transfer's goal already holds.
                CompletionState::Completed { elapsed: 0 }
            }
            None => CompletionState::NotRequested,
        };
        self.watch.completions.entries[index].state = state;
    }

    /// Returns true for a transfer whose only possible target already leads.
    fn transfers_to_leader(&self, action: &Action) -> bool {
        let Action::Administer(_, AdminRequest::Transfer(to)) = action else { return false };
        self.leader().is_some_and(|leader| [Target::Leader, Target::node(leader)].contains(to))
    }

    /// Notes a response to `command`. Returns true if an entry now has responses to all of its commands.
    #[cold]
    pub(super) fn record_response(&mut self, command: Command) -> bool {
        let Completions { entries, commands, .. } = &mut self.watch.completions;
        commands.iter_mut().for_each(|(sent, has_response)| *has_response |= *sent == command);
        let mut is_new = false;
        for entry in entries.iter_mut().filter(|entry| entry.response_time.is_none()) {
            if let CompletionState::Pending { kind: RequestKind::Command, requests, since } = &entry.state
                && commands[requests.clone()].iter().all(|(_, has_response)| *has_response)
            {
                entry.response_time = Some(self.environment.now - since);
                is_new = true;
            }
        }
        if is_new {
            self.wake_conditions();
        }
        is_new
    }

    fn wake_conditions(&mut self) {
        // Recovery also reads the change flags, and adding an ID must not change the run.
        if self.recovery.is_none() {
            self.environment.changed_aspects |= Aspects::NUMBERS;
        }
    }

    /// Notes the entries whose requests have all completed. Returns true if there is a new one.
    #[cold]
    pub(super) fn poll_completions(&mut self) -> bool {
        self.record_admin_responses();
        let pending = self.watch.completions.pending;
        for index in 0..self.watch.completions.entries.len() {
            let TrackedEntry { state, response_time, .. } = &self.watch.completions.entries[index];
            let CompletionState::Pending { kind, requests, since } = state else { continue };
            let elapsed = self.environment.now - since;
            if requests.clone().all(|request| self.is_request_complete(*kind, request, elapsed)) {
                self.watch.completions.entries[index].state = CompletionState::Completed { elapsed };
                self.watch.completions.pending -= 1;
                self.wake_conditions();
            } else if response_time.is_none()
                && requests.clone().all(|request| {
                    self.is_declined(*kind, request) || self.is_request_complete(*kind, request, elapsed)
                })
            {
                // A refusal counts as a response, but the entry stays pending because a retry may complete it.
                self.watch.completions.entries[index].response_time = Some(elapsed);
                self.wake_conditions();
            }
        }
        self.watch.completions.pending < pending
    }

    /// Returns true for an admin request that was refused or aborted.
    fn is_declined(&self, kind: RequestKind, request: usize) -> bool {
        match kind {
            RequestKind::Change => self.requests.changes[request].refused,
            RequestKind::Transfer => {
                self.requests.transfers[request].refused || self.requests.transfers[request].aborted
            }
            RequestKind::Replacement | RequestKind::Command => false,
        }
    }

    fn is_request_complete(&self, kind: RequestKind, request: usize, elapsed: Nanos) -> bool {
        match kind {
            RequestKind::Replacement => self.requests.replacements[request].completed,
            RequestKind::Change => self.requests.changes[request].completed,
            RequestKind::Transfer => {
                self.requests.transfers[request].completed
                    && !self.requests.transfers[request].refused
                    && elapsed <= TRANSFER_TIMEOUTS * self.plan.timing.election_timeout_max
            }
            RequestKind::Command => {
                self.environment.clients.is_answered(self.watch.completions.commands[request].0)
            }
        }
    }
}
