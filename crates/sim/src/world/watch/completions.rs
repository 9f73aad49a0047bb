//! Records when the requests sent by a timeline action complete, so that a scenario can refer to
//! the action by its ID in a `completed(ID)` condition.

use crate::record::request_outcomes::{AdminRequestLog, TransferOutcome};
use crate::replica::System;
use crate::world::World;
use std::ops::Range;
use whitewater_check::types::{Command, Nanos};
use whitewater_scenario::plan::{Action, AdminRequest, Plan, Target, TimelineEntry};
use whitewater_scenario::predicate::StateDependencies;

/// Tracks the completion of the timeline actions that have an ID.
#[derive(Debug)]
pub(crate) struct CompletionTracker {
    tracked_actions: Vec<TrackedAction>,
    /// The number of tracked actions that have run but not completed.
    pending_count: usize,
    /// The client commands that timeline actions have sent, each with a flag that says whether the
    /// client has received any response.
    client_commands: Vec<(Command, bool)>,
}

#[derive(Debug)]
struct TrackedAction {
    /// The action's position in the scenario's timeline.
    timeline_index: usize,
    id: String,
    state: CompletionState,
    /// The time, in nanoseconds, until every request of the action had a response. A refusal counts
    /// as a response.
    response_time: Option<Nanos>,
}

#[derive(Debug)]
enum CompletionState {
    /// The action has not run, or its request reached no node.
    NotRequested,
    /// The action has sent requests that are not all complete. `request_range` gives their positions
    /// among the run's requests of the same `kind`.
    Pending {
        kind: RequestKind,
        request_range: Range<usize>,
        requested_at: Nanos,
    },
    Completed {
        elapsed: Nanos,
    },
}

#[derive(Clone, Copy, Debug)]
enum RequestKind {
    DiskReplacement,
    MembershipChange,
    LeadershipTransfer,
    ClientCommand,
}

/// The number of requests of each kind sent so far. Disk replacements are listed before membership
/// changes, because a replacement also sends membership changes and must take precedence.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestCounts([(RequestKind, usize); 4]);

impl CompletionTracker {
    pub(super) fn new(plan: &Plan) -> Self {
        let to_tracked_action = |(timeline_index, action): (usize, &TimelineEntry)| {
            Some(TrackedAction {
                timeline_index,
                id: action.id.clone()?,
                state: CompletionState::NotRequested,
                response_time: None,
            })
        };
        Self {
            tracked_actions: plan.timeline.iter().enumerate().filter_map(to_tracked_action).collect(),
            pending_count: 0,
            client_commands: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn has_pending_actions(&self) -> bool {
        self.pending_count > 0
    }

    /// Records a client command that a timeline action has sent.
    pub(crate) fn record_command_sent(&mut self, command: Command) {
        // Store the command only if some timeline action has an ID. In most scenarios none does.
        if !self.tracked_actions.is_empty() {
            self.client_commands.push((command, false));
        }
    }

    pub(super) fn response_time_of(&self, id: &str) -> Option<Nanos> {
        self.tracked_actions
            .iter()
            .find(|action| action.id == id)?
            .response_time
            .or_else(|| self.completion_time_of(id))
    }

    pub(super) fn explain_incomplete_action(
        &self,
        id: &str,
        request_log: &AdminRequestLog,
    ) -> Option<String> {
        let action = self.tracked_actions.iter().find(|action| action.id == id)?;
        let CompletionState::Pending { kind, request_range, .. } = &action.state else { return None };
        request_range.clone().find_map(|request_index| match kind {
            RequestKind::DiskReplacement => {
                let replacement = &request_log.disk_replacements[request_index];
                (!replacement.completed).then(|| replacement.describe_unfinished_stage())
            }
            RequestKind::LeadershipTransfer => {
                request_log.transfers[request_index].aborted.then(|| "the leader aborted it".to_owned())
            }
            RequestKind::MembershipChange | RequestKind::ClientCommand => None,
        })
    }

    pub(super) fn completion_time_of(&self, id: &str) -> Option<Nanos> {
        let action = self.tracked_actions.iter().find(|action| action.id == id)?;
        if let CompletionState::Completed { elapsed } = action.state { Some(elapsed) } else { None }
    }
}

impl<S: System> World<S> {
    pub(crate) fn request_counts(&self) -> RequestCounts {
        RequestCounts([
            (RequestKind::DiskReplacement, self.admin_requests.disk_replacements.len()),
            (RequestKind::MembershipChange, self.admin_requests.membership_changes.len()),
            (RequestKind::LeadershipTransfer, self.admin_requests.transfers.len()),
            (RequestKind::ClientCommand, self.expectation_watcher.completions.client_commands.len()),
        ])
    }

    /// Starts tracking the timeline action at `timeline_index`, which has just run. The action's
    /// requests are those sent since the counts in `counts_before` were taken.
    pub(crate) fn track_completion(&mut self, timeline_index: usize, counts_before: RequestCounts) {
        let tracked_actions = &self.expectation_watcher.completions.tracked_actions;
        let Some(tracked_action_index) =
            tracked_actions.iter().position(|action| action.timeline_index == timeline_index)
        else {
            return;
        };
        let mut old_and_new_counts = counts_before.0.into_iter().zip(self.request_counts().0);
        // Track the first request kind whose count grew. A disk replacement is thus tracked as a whole,
        // rather than as its membership changes.
        let state = match old_and_new_counts.find(|(old_count, new_count)| new_count.1 > old_count.1) {
            Some(((kind, start), (_, end))) => {
                self.expectation_watcher.completions.pending_count += 1;
                CompletionState::Pending {
                    kind,
                    request_range: start..end,
                    requested_at: self.environment.now,
                }
            }
            None if self.is_transfer_to_current_leader(&self.plan.timeline[timeline_index].action) => {
                // No request was sent because the transfer target is already the leader, so the action is complete.
                CompletionState::Completed { elapsed: 0 }
            }
            None => CompletionState::NotRequested,
        };
        self.expectation_watcher.completions.tracked_actions[tracked_action_index].state = state;
    }

    /// Returns true if `action` is a leadership transfer to the node that is already the leader.
    fn is_transfer_to_current_leader(&self, action: &Action) -> bool {
        let Action::Administer(_, AdminRequest::Transfer(to)) = action else { return false };
        self.view().leader().is_some_and(|leader| [Target::Leader, Target::node(leader)].contains(to))
    }

    /// Records a response to `command`. Returns true if that was the last outstanding response for some
    /// tracked action.
    #[cold]
    pub(super) fn record_response(&mut self, command: Command) -> bool {
        let CompletionTracker { tracked_actions, client_commands, .. } =
            &mut self.expectation_watcher.completions;
        client_commands
            .iter_mut()
            .for_each(|(sent_command, has_response)| *has_response |= *sent_command == command);
        let mut is_any_action_answered = false;
        for action in tracked_actions.iter_mut().filter(|action| action.response_time.is_none()) {
            if let CompletionState::Pending { kind: RequestKind::ClientCommand, request_range, requested_at } =
                &action.state
                && client_commands[request_range.clone()].iter().all(|(_, has_response)| *has_response)
            {
                action.response_time = Some(self.environment.now - requested_at);
                is_any_action_answered = true;
            }
        }
        if is_any_action_answered {
            self.mark_conditions_stale();
        }
        is_any_action_answered
    }

    fn mark_conditions_stale(&mut self) {
        // During recovery, the flags that mark cluster state as changed also drive the liveness check. Leave
        // them alone then, so that giving an action an ID cannot change the run.
        if self.recovery.is_none() {
            self.environment.changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
        }
    }

    /// Marks each tracked action as completed once all its requests have completed. Returns true if any
    /// action was newly marked.
    #[cold]
    pub(super) fn poll_completions(&mut self) -> bool {
        self.record_admin_responses();
        let old_pending_count = self.expectation_watcher.completions.pending_count;
        for i in 0..self.expectation_watcher.completions.tracked_actions.len() {
            let TrackedAction { state, response_time, .. } =
                &self.expectation_watcher.completions.tracked_actions[i];
            let CompletionState::Pending { kind, request_range, requested_at } = state else { continue };
            let elapsed = self.environment.now - requested_at;
            if request_range.clone().all(|request_index| self.is_request_complete(*kind, request_index)) {
                self.expectation_watcher.completions.tracked_actions[i].state =
                    CompletionState::Completed { elapsed };
                self.expectation_watcher.completions.pending_count -= 1;
                self.mark_conditions_stale();
            } else if response_time.is_none()
                && request_range.clone().all(|request_index| {
                    self.is_refused_or_aborted(*kind, request_index)
                        || self.is_request_complete(*kind, request_index)
                })
            {
                // A refusal counts as a response, but the action stays pending because a retry may still succeed.
                self.expectation_watcher.completions.tracked_actions[i].response_time = Some(elapsed);
                self.mark_conditions_stale();
            }
        }
        self.expectation_watcher.completions.pending_count < old_pending_count
    }

    /// Returns true for an admin request that was refused or aborted.
    fn is_refused_or_aborted(&self, kind: RequestKind, request_index: usize) -> bool {
        match kind {
            RequestKind::MembershipChange => self.admin_requests.membership_changes[request_index].refused,
            RequestKind::LeadershipTransfer => {
                self.admin_requests.transfers[request_index].refused
                    || self.admin_requests.transfers[request_index].aborted
            }
            RequestKind::DiskReplacement | RequestKind::ClientCommand => false,
        }
    }

    fn is_request_complete(&self, kind: RequestKind, request_index: usize) -> bool {
        match kind {
            RequestKind::DiskReplacement => self.admin_requests.disk_replacements[request_index].completed,
            RequestKind::MembershipChange => {
                self.admin_requests.membership_changes[request_index].completed_at.is_some()
            }
            RequestKind::LeadershipTransfer => {
                let transfer = &self.admin_requests.transfers[request_index];
                let outcome = transfer.outcome(self.plan.timing.election_timeout_max, self.environment.now);
                matches!(outcome, TransferOutcome::Succeeded(_))
            }
            RequestKind::ClientCommand => self
                .environment
                .clients
                .is_no_longer_pending(self.expectation_watcher.completions.client_commands[request_index].0),
        }
    }
}
