//! The timeline: a scenario's scripted actions, each due at a time or when a predicate becomes true.
//!
//! An action with a predicate is armed once the previous action has run, or from the start if the
//! scenario says so. An action that targets a role waits until a node has that role.

use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::replica::System;
use crate::world::World;
use crate::world::expectations::format_duration;
use crate::world::faults::FollowUp;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, Keys, Purpose};
use whitewater_scenario::internal::timeline_actions;
use whitewater_scenario::plan::{Action, Plan, TrafficAction, Trigger};
use whitewater_scenario::predicate::{Aspects, Condition};
use whitewater_scenario::scenario::is_terminal_control;

/// The execution state of a timeline action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ActionState {
    /// It is not yet due, or the previous action has not run.
    Pending,
    /// It waits for its predicate.
    Armed,
    /// It is due, but no node matches its target yet.
    AwaitingTarget,
    /// It has run.
    Done,
}

/// The state of a plan's timeline.
#[derive(Debug)]
pub(crate) struct Timeline {
    key: Key,
    states: Vec<ActionState>,
    /// The condition that each action waits for.
    triggers: Vec<Option<Condition>>,
    /// Why each admin action could not run when it was last tried.
    obstacles: Vec<Option<&'static str>>,
    /// How many actions are armed or waiting for a target, and so must be polled after each step.
    watched_count: usize,
    /// The follow-ups of the faults that stay active during recovery.
    pub permanent: Vec<FollowUp>,
}

impl Timeline {
    pub(crate) fn new(plan: &Plan, keys: &Keys) -> Self {
        let key = keys.key(Purpose::Timeline, 0);
        let triggers: Vec<_> = timeline_actions(plan).map(|action| action.trigger()).collect();
        let states = vec![ActionState::Pending; triggers.len()];
        let obstacles = vec![None; triggers.len()];
        let mut timeline = Self { key, states, triggers, obstacles, watched_count: 0, permanent: Vec::new() };
        for (index, entry) in plan.actions().enumerate() {
            // The first action has no predecessor to wait for, and `Whenever` does not wait for one.
            if index == 0 || matches!(entry.due, Trigger::Whenever(..)) {
                timeline.arm(index);
            }
        }
        timeline
    }

    /// The index and due time of each action that has a fixed time.
    pub(crate) fn fixed_time_actions(&self, plan: &Plan) -> Vec<(u32, Nanos)> {
        let due = |(index, entry): (usize, &whitewater_scenario::plan::TimelineEntry)| match entry.due {
            Trigger::At(time) => Some((index as u32, time)),
            Trigger::When(..) | Trigger::Whenever(..) => None,
        };
        plan.timeline.iter().enumerate().filter_map(due).collect()
    }

    /// Describes each action that never ran: its 1-based number, its note, and the reason.
    pub(crate) fn describe_unexecuted(&self, plan: &Plan) -> Vec<String> {
        let unexecuted = (0..plan.timeline.len()).filter(|&index| self.states[index] != ActionState::Done);
        let describe = |index: usize| {
            let note = plan.timeline[index].note.as_ref();
            let note = note.map_or_else(String::new, |note| {
                format!(" (\"{}\")", note.replace(is_terminal_control, " "))
            });
            format!("timeline action {}{note} never ran: {}", index + 1, self.reason_not_run(plan, index))
        };
        unexecuted.map(describe).collect()
    }

    /// Explains why an action never ran.
    fn reason_not_run(&self, plan: &Plan, index: usize) -> String {
        let is_next = index == 0 || self.states[index - 1] == ActionState::Done;
        let predicate = self.triggers[index].as_ref().map(Condition::to_string).unwrap_or_default();
        match (&plan.timeline[index].due, self.states[index]) {
            (_, ActionState::AwaitingTarget) => {
                self.obstacles[index].unwrap_or("no node or message matched its target").to_owned()
            }
            (Trigger::When(..) | Trigger::Whenever(..), ActionState::Armed) => {
                format!("it was still waiting for `{predicate}` at the end of `run_for`")
            }
            (Trigger::When(..), _) if !is_next => format!("it was waiting for action {index}"),
            (Trigger::When(_, delay) | Trigger::Whenever(_, delay), _) => {
                format!(
                    "it was due {} after `{predicate}`, past the end of `run_for`",
                    format_duration(*delay)
                )
            }
            (Trigger::At(time), _) => {
                format!("it was due at {}, past the end of `run_for`", format_duration(*time))
            }
        }
    }

    /// Starts watching an action's predicate, if it has one.
    fn arm(&mut self, index: usize) {
        if self.triggers[index].is_some() {
            self.set_state(index, ActionState::Armed);
        }
    }

    /// Marks an action as done, and arms the next one if it was waiting for that.
    fn mark_done(&mut self, plan: &Plan, index: usize) {
        self.set_state(index, ActionState::Done);
        if plan.timeline.get(index + 1).is_some_and(|entry| matches!(entry.due, Trigger::When(..))) {
            self.arm(index + 1);
        }
    }

    fn set_state(&mut self, index: usize, state: ActionState) {
        let is_watched = |state| matches!(state, ActionState::Armed | ActionState::AwaitingTarget);
        self.watched_count -= usize::from(is_watched(self.states[index]));
        self.watched_count += usize::from(is_watched(state));
        self.states[index] = state;
    }
}

impl<S: System> World<S> {
    /// Runs a timeline action that is due, unless recovery has begun.
    pub(crate) fn run_timeline_action(&mut self, index: u32) {
        if self.recovery.is_some() {
            return;
        }
        let index = index as usize;
        let entry = self.plan.timeline[index].clone();
        let key = self.timeline.key.subkey(index as u64);
        let requests = self.request_counts();
        let Some(follow_up) = self.perform(&entry.act, entry.lasts, key) else {
            // The action cannot run yet. Force a poll, so that it is retried as soon as it can.
            self.environment.changed_aspects = Aspects::ALL;
            self.timeline.obstacles[index] = self.admin_obstacle(&entry.act, key);
            return self.timeline.set_state(index, ActionState::AwaitingTarget);
        };
        self.track_completion(index, requests);
        // The follow-up identifies the fault, so that the recovery phase can leave it active.
        if entry.standing {
            self.timeline.permanent.push(follow_up);
        }
        self.environment.record_cluster(RecordKind::Act, index as u64 + 1, 0);
        self.timeline.mark_done(&self.plan, index);
        // The action just armed may have a condition that is already true.
        self.environment.changed_aspects = Aspects::ALL;
        self.after_event();
    }

    /// Schedules the actions whose predicate became true, or whose target appeared, in the last step.
    pub(crate) fn poll_timeline(&mut self) {
        if self.timeline.watched_count == 0 || self.recovery.is_some() {
            return;
        }
        for index in 0..self.plan.timeline.len() {
            match self.timeline.states[index] {
                ActionState::Armed => self.poll_armed_action(index),
                ActionState::AwaitingTarget => self.poll_waiting_action(index),
                ActionState::Pending | ActionState::Done => {}
            }
        }
    }

    fn poll_armed_action(&mut self, index: usize) {
        let Some((_, delay)) = self.plan.timeline[index].due.condition() else { return };
        if self.timeline.triggers[index].as_ref().is_some_and(|trigger| trigger.holds(&self.view())) {
            // Stop polling, or the action would be scheduled again after every step.
            self.timeline.set_state(index, ActionState::Pending);
            self.environment.schedule(delay, ScheduledEvent::Action(index as u32));
        }
    }

    fn poll_waiting_action(&mut self, index: usize) {
        let key = self.timeline.key.subkey(index as u64);
        let action = &self.plan.timeline[index].act;
        let is_runnable = match action.target() {
            Some(_) if matches!(action, Action::Traffic(TrafficAction::CutQuorum(_))) => {
                self.can_apply_traffic_action(action, key)
            }
            Some(target) => self.select_nodes(target, key).is_some() && self.has_admin_targets(action),
            None => matches!(action, Action::Traffic(_)) && self.can_apply_traffic_action(action, key),
        };
        if is_runnable {
            self.timeline.set_state(index, ActionState::Pending);
            // Scheduled instead of run directly, because polling happens at the end of a node's step.
            self.environment.schedule(0, ScheduledEvent::Action(index as u32));
        }
    }
}
