//! The timeline: a scenario's scripted actions, each due at a time or when a condition becomes
//! true.
//!
//! An action's condition is watched once the previous action has run, or from the start of the run
//! for a `Whenever` trigger. An action that targets a role waits until a node has that role.

use crate::action_reports::{NoEffect, Origin};
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::message_triggers::MessageTriggers;
use crate::world::faults::traffic::is_delivery;
use crate::world::named_nodes::{self, NamedNodes, Place};
use crate::world::watch::deadline;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, KeyGenerator, KeyPurpose};
use whitewater_scenario::plan::{Action, Awaited, Plan, Trigger};
use whitewater_scenario::predicate::{Condition, StateDependencies};
use whitewater_scenario::scenario::is_terminal_control;
use whitewater_scenario::text::format_duration;

/// How often the nodes of a link are drawn again. At least every second draw succeeds, if any does.
const MAX_REDRAWS: u64 = 32;

/// The execution state of a timeline action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ActionState {
    /// The action is not yet due, or the previous action has not run.
    Pending,
    /// The action waits for its trigger condition to become true.
    AwaitingCondition,
    /// The action is due, but no node matches its target yet.
    AwaitingTarget,
    /// The action has run.
    Done,
}

/// Tracks the progress of a scenario's scripted actions during a run.
#[derive(Debug)]
pub(crate) struct Timeline {
    pub key: Key,
    pub names: NamedNodes,
    pub message_triggers: MessageTriggers,
    /// When the first action ran.
    pub began_at: Option<Nanos>,
    /// Whether a `deliver` or a `deliver_copy` may be waiting for a message.
    pub has_waiting_delivery: bool,
    action_states: Vec<ActionState>,
    /// For each action that sends an admin request or has names, the reason why its last attempt failed.
    blocked_reasons: Vec<Option<&'static str>>,
    /// The number of actions that wait for a condition or a target, and so are polled after each step.
    waiting_action_count: usize,
}

impl Timeline {
    pub(crate) fn new(plan: &Plan, keys: &mut KeyGenerator) -> Self {
        let key = keys.key(KeyPurpose::Timeline, 0);
        let action_states = vec![ActionState::Pending; plan.timeline.len()];
        let blocked_reasons = vec![None; plan.timeline.len()];
        let mut timeline = Self {
            key,
            names: NamedNodes::new(plan),
            message_triggers: MessageTriggers::new(plan),
            began_at: None,
            has_waiting_delivery: false,
            action_states,
            blocked_reasons,
            waiting_action_count: 0,
        };
        for (action_index, timeline_entry) in plan.timeline.iter().enumerate() {
            // Watch the condition from the start if the action is the first, or has a `Whenever` trigger,
            // which does not wait for the previous action.
            if action_index == 0 || matches!(timeline_entry.trigger, Trigger::Whenever(..)) {
                timeline.watch_condition(plan, action_index, 0);
            }
        }
        timeline
    }

    /// The index and due time of each action that has a fixed time.
    pub(crate) fn fixed_time_actions(&self, plan: &Plan) -> Vec<(u32, Nanos)> {
        let fixed_due_time =
            |(action_index, timeline_entry): (usize, &whitewater_scenario::plan::TimelineEntry)| {
                match timeline_entry.trigger {
                    Trigger::At(time) => Some((action_index as u32, time)),
                    Trigger::When(..) | Trigger::Whenever(..) => None,
                }
            };
        plan.timeline.iter().enumerate().filter_map(fixed_due_time).collect()
    }

    /// Describes each action that never ran: its 1-based number, its comment in the scenario, and the
    /// reason why it did not run. The actions that only waited for such a one are listed with it.
    pub(crate) fn describe_actions_not_run(&self, plan: &Plan) -> Vec<String> {
        let is_undone = |index: usize| self.action_states[index] != ActionState::Done;
        let waits_for_previous = |index: &usize| {
            *index > 0 && is_undone(index - 1) && matches!(plan.timeline[*index].trigger, Trigger::When(..))
        };
        let describe_action = |index: usize| {
            let comment = plan.timeline[index].note.as_ref();
            let comment = comment.map_or_else(String::new, |comment| {
                format!(" (\"{}\")", comment.replace(is_terminal_control, " "))
            });
            let number = index + 1;
            let blocked = match (index + 1..plan.timeline.len()).take_while(waits_for_previous).count() {
                0 => String::new(),
                1 => format!("; action {} was waiting for it", number + 1),
                count => format!("; actions {} to {} were waiting for it", number + 1, number + count),
            };
            format!(
                "timeline action {number}{comment} never ran: {}{blocked}",
                self.reason_not_run(plan, index)
            )
        };
        let blockers =
            (0..plan.timeline.len()).filter(|index| is_undone(*index) && !waits_for_previous(index));
        blockers.map(describe_action).collect()
    }

    /// Explains why an action never ran, although it did not have to wait for the previous one.
    fn reason_not_run(&self, plan: &Plan, action_index: usize) -> String {
        match (&plan.timeline[action_index].trigger, self.action_states[action_index]) {
            (_, ActionState::AwaitingTarget)
                if self.blocked_reasons[action_index].is_none()
                    && matches!(plan.timeline[action_index].action, Action::PartitionByRole(_)) =>
            {
                "no node had one of its roles, or that node is named in another group".to_owned()
            }
            (_, ActionState::AwaitingTarget)
                if self.blocked_reasons[action_index].is_none()
                    && matches!(plan.timeline[action_index].action, Action::Partition(_)) =>
            {
                "it would cut no link, because all nodes are in one group".to_owned()
            }
            (_, ActionState::AwaitingTarget) => self.blocked_reasons[action_index]
                .unwrap_or("no node or message matched its target")
                .to_owned(),
            (Trigger::When(awaited, _) | Trigger::Whenever(awaited, _), ActionState::AwaitingCondition) => {
                format!("it was still waiting for `{awaited}` at the end of `run_for`")
            }
            (Trigger::When(Awaited::Condition(condition), delay), _) if *condition == Condition::ALWAYS => {
                format!(
                    "it was due {} after the previous entry, past the end of `run_for`",
                    format_duration(*delay)
                )
            }
            (Trigger::When(awaited, delay) | Trigger::Whenever(awaited, delay), _) => {
                format!("it was due {} after `{awaited}`, past the end of `run_for`", format_duration(*delay))
            }
            (Trigger::At(time), _) => {
                format!("it was due at {}, past the end of `run_for`", format_duration(*time))
            }
        }
    }

    /// Starts watching an action's trigger condition, if the action has one.
    fn watch_condition(&mut self, plan: &Plan, action_index: usize, now: Nanos) {
        self.message_triggers.arm(action_index, now);
        if plan.timeline[action_index].trigger.awaited().is_some() {
            self.set_state(action_index, ActionState::AwaitingCondition);
        }
    }

    /// Marks an action as done, and starts watching the next action's condition if that action has a
    /// `When` trigger.
    fn mark_done(&mut self, plan: &Plan, action_index: usize, now: Nanos) {
        self.set_state(action_index, ActionState::Done);
        if plan
            .timeline
            .get(action_index + 1)
            .is_some_and(|timeline_entry| matches!(timeline_entry.trigger, Trigger::When(..)))
        {
            self.watch_condition(plan, action_index + 1, now);
        }
    }

    fn set_state(&mut self, action_index: usize, state: ActionState) {
        let needs_polling =
            |state| matches!(state, ActionState::AwaitingCondition | ActionState::AwaitingTarget);
        self.waiting_action_count -= usize::from(needs_polling(self.action_states[action_index]));
        self.waiting_action_count += usize::from(needs_polling(state));
        self.action_states[action_index] = state;
    }
}

impl<S: System> World<S> {
    /// Runs a timeline action that is due, unless recovery has begun.
    pub(crate) fn run_timeline_action(&mut self, action_index: u32) {
        if self.recovery.is_some() {
            return;
        }
        let action_index = action_index as usize;
        let (key, missing_nodes) = self.choose_nodes(action_index);
        let timeline_entry = self.plan.timeline[action_index].clone();
        let origin = Origin::Timeline(action_index);
        // The scenario allows this action to be left out, so later actions must not wait for it.
        if missing_nodes.is_none() && self.is_skipped_as_undetected(&timeline_entry.action) {
            self.environment.action_reports.record_no_effect(origin, NoEffect::Disabled);
            return self.finish_timeline_action(action_index);
        }
        deadline::prepare(self, action_index);
        let earlier_markers = *self.environment.checks.markers();
        let request_counts_before = self.request_counts();
        if missing_nodes.is_some()
            || self.perform_action(&timeline_entry.action, timeline_entry.duration, key, origin).is_none()
        {
            self.environment.action_reports.timeline[action_index]
                .waited_since
                .get_or_insert(self.environment.now);
            // The action cannot run yet. Mark all state as changed, so that the next poll retries the action.
            self.environment.changed_condition_inputs = StateDependencies::ALL;
            self.timeline.blocked_reasons[action_index] =
                missing_nodes.or_else(|| self.admin_request_blocked_reason(&timeline_entry.action, key));
            self.timeline.has_waiting_delivery |= is_delivery(&timeline_entry.action);
            return self.timeline.set_state(action_index, ActionState::AwaitingTarget);
        }
        self.track_completion(action_index, request_counts_before);
        self.timeline.began_at.get_or_insert(self.environment.now);
        deadline::start(self, action_index);
        self.environment.trace_cluster_event(RecordKind::Act, action_index as u64 + 1, 0);
        if let Some(next) = self.plan.timeline.get(action_index + 1)
            && let Trigger::When(Awaited::Condition(condition), _) = &next.trigger
        {
            self.environment.action_reports.timeline[action_index + 1].has_stale_marker =
                self.cluster_view().holds_only_through(condition, &earlier_markers);
        }
        self.finish_timeline_action(action_index);
    }

    /// Fills in the named nodes of an action. Returns the key for its random choices, and why it cannot run, if a name has no node.
    fn choose_nodes(&mut self, action_index: usize) -> (Key, Option<&'static str>) {
        let key = self.timeline.key.subkey(action_index as u64);
        let place = Place::Timeline(action_index);
        let missing_nodes = named_nodes::fill_in(self, place, key).err();
        let action = &self.plan.timeline[action_index].action;
        let has_two_ends = matches!(
            action,
            Action::Intercept(..) | Action::Straggle(_) | Action::Throttle(_) | Action::Links(_)
        );
        if missing_nodes.is_some()
            || !has_two_ends
            || self.has_links_or_messages_for(action, key) == Some(true)
        {
            return (key, missing_nodes);
        }
        // A random end of a link may have drawn the other end, and the action would wait forever.
        let mut other_keys = (0..MAX_REDRAWS).map(|attempt| key.subkey(u64::MAX - attempt));
        match other_keys.find(|key| self.has_links_or_messages_for(action, *key) == Some(true)) {
            Some(key) => (key, named_nodes::fill_in(self, place, key).err()),
            None => (key, None),
        }
    }

    fn finish_timeline_action(&mut self, action_index: usize) {
        self.environment.action_reports.timeline[action_index].names =
            self.timeline.names.give_names(Place::Timeline(action_index));
        self.timeline.mark_done(&self.plan, action_index, self.environment.now);
        // The next action's trigger condition may already be true, so evaluate the conditions now.
        self.environment.changed_condition_inputs = StateDependencies::ALL;
        self.after_event();
    }

    /// Schedules the actions whose predicate became true, or whose target appeared, in the last step.
    pub(crate) fn poll_timeline(&mut self) {
        if self.timeline.waiting_action_count == 0 || self.recovery.is_some() {
            return;
        }
        for action_index in 0..self.plan.timeline.len() {
            match self.timeline.action_states[action_index] {
                ActionState::AwaitingCondition => self.poll_action_condition(action_index),
                ActionState::AwaitingTarget => self.poll_action_target(action_index),
                ActionState::Pending | ActionState::Done => {}
            }
        }
    }

    /// Schedules the deliveries whose message is now in flight. This must follow every event, because a heartbeat changes
    /// nothing that a condition reads, and a link finishes transmitting outside any step.
    #[cold]
    pub(crate) fn poll_deliveries(&mut self) {
        self.timeline.has_waiting_delivery = false;
        if self.recovery.is_some() {
            return;
        }
        for action_index in 0..self.plan.timeline.len() {
            if self.timeline.action_states[action_index] == ActionState::AwaitingTarget
                && is_delivery(&self.plan.timeline[action_index].action)
            {
                self.timeline.has_waiting_delivery = true;
                self.poll_action_target(action_index);
            }
        }
    }

    fn poll_action_condition(&mut self, action_index: usize) {
        if let Some((Awaited::Condition(condition), delay)) =
            self.plan.timeline[action_index].trigger.awaited()
            && condition.holds(&self.cluster_view())
        {
            self.schedule_timeline_action(action_index, delay);
        }
    }

    pub(super) fn schedule_timeline_action(&mut self, action_index: usize, delay: Nanos) {
        // Stop polling, or the action would be scheduled again after every step.
        self.timeline.set_state(action_index, ActionState::Pending);
        self.environment.schedule(delay, ScheduledEvent::TimelineAction(action_index as u32));
    }

    fn poll_action_target(&mut self, action_index: usize) {
        let (key, missing_nodes) = self.choose_nodes(action_index);
        if missing_nodes.is_some() {
            return;
        }
        let action = &self.plan.timeline[action_index].action;
        let is_runnable =
            self.has_links_or_messages_for(action, key).unwrap_or_else(|| match action.target() {
                Some(_) if action.is_operator_action() => self.resolve_target(action, key).is_some(),
                Some(target) => self.select_nodes(target, key).is_some() && self.admin_targets_exist(action),
                // Such an action can only have waited for the nodes that its entry names.
                None => self.timeline.blocked_reasons[action_index].is_some(),
            });
        if is_runnable {
            // Schedule the action instead of running it here, because a node's step is still finishing.
            self.schedule_timeline_action(action_index, 0);
        }
    }
}
