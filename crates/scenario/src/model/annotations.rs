//! Reads and edits a plan's annotations: the trigger conditions, IDs, expectations and settings that
//! are attached to actions because the plan's own fields cannot represent them.

use crate::family::Family;
use crate::model::action::message_trigger::MessageTrigger;
use crate::model::action::node_names::NodeNames;
use crate::model::capacity::CapacityPlan;
use crate::model::client_settings::ClientSettings;
use crate::model::geography::Geography;
use crate::model::plan::{
    Action, AdminRequest, AnnotatedAction, Chaos, ChaosTrigger, FaultChoice, Plan, Quantifier, TimelineEntry,
    TrafficAction, Trigger,
};
use crate::predicate::{Condition, StateDependencies};
use std::collections::BTreeMap;

/// What a timeline entry holds: an action to run, or an expectation or setting that is only stored there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodedEntry<'a> {
    /// A scripted action, such as a fault or a client request.
    Action(DecodedAction<'a>),
    /// An expectation that is stored in the timeline because [`Expect`](crate::plan::Expect) cannot represent its condition.
    Expectation(Quantifier, &'a Condition),
    /// A setting such as `capacity`, which is stored in the timeline because [`Plan`] has no field for it.
    Setting,
}

/// A scripted action from a plan's timeline, separated from its annotations (ID and trigger
/// condition).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodedAction<'a> {
    /// The position of the action's entry in [`Plan::timeline`].
    pub index: usize,
    /// The action itself, without the wrapper that holds its ID and trigger condition.
    pub action: &'a Action,
    /// The ID by which conditions refer to the action, as in `completed(ID)`.
    pub id: Option<&'a str>,
    /// The original timeline entry, which has the action's trigger, duration and trace comment.
    pub entry: &'a TimelineEntry,
}

impl DecodedAction<'_> {
    /// The condition that triggers the action, or `None` if the action runs at a fixed time.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        self.entry.trigger()
    }
}

/// Decodes every entry of the timeline, in order.
pub fn timeline_entries(plan: &Plan) -> impl Iterator<Item = DecodedEntry<'_>> {
    plan.timeline.iter().enumerate().map(|(index, timeline_entry)| match timeline_entry.expectation() {
        Some((quantifier, condition)) => DecodedEntry::Expectation(*quantifier, condition),
        None if !timeline_entry.runs_action() => DecodedEntry::Setting,
        None => DecodedEntry::Action(DecodedAction {
            index,
            action: timeline_entry.act.unannotated(),
            id: timeline_entry.id(),
            entry: timeline_entry,
        }),
    })
}

/// Decodes the actions of the timeline, in the order in which traces number them.
pub fn timeline_actions(plan: &Plan) -> impl Iterator<Item = DecodedAction<'_>> {
    timeline_entries(plan).filter_map(|timeline_entry| match timeline_entry {
        DecodedEntry::Action(action) => Some(action),
        DecodedEntry::Expectation(..) | DecodedEntry::Setting => None,
    })
}

/// Iterates over the plan's random fault choices, including disabled ones (weight 0). Each choice
/// is paired with its action, without the wrapper that may hold a trigger condition.
pub fn chaos_actions(plan: &Plan) -> impl Iterator<Item = (&FaultChoice, &Action)> {
    plan.chaos
        .iter()
        .flat_map(|chaos| &chaos.pick)
        .map(|fault_choice| (fault_choice, fault_choice.act.unannotated()))
}

/// The names of nodes that an action gives or uses, if any.
#[must_use]
pub fn node_names_of(action: &Action) -> Option<&NodeNames> {
    Some(&action.as_annotated_action()?.names).filter(|names| !names.is_empty())
}

/// The message that an entry waits for, if any.
#[must_use]
pub fn message_trigger_of(entry: &TimelineEntry) -> Option<&MessageTrigger> {
    // The shrinker may have given the entry a fixed time.
    entry.due.condition()?;
    entry.act.as_annotated_action()?.trigger_message.as_ref()
}

/// Decodes the action of an entry of [`described_timeline`].
#[must_use]
pub fn action_of(entry: &TimelineEntry) -> &Action {
    entry.act.unannotated()
}

/// The timeline as reports describe it. Only the actions that have names of nodes keep their annotations.
#[must_use]
pub fn described_timeline(plan: &Plan) -> Vec<TimelineEntry> {
    let describable = |entry: &TimelineEntry| {
        let act = if node_names_of(&entry.act).is_some() { &entry.act } else { entry.act.unannotated() };
        TimelineEntry { act: act.clone(), ..entry.clone() }
    };
    plan.actions().map(describable).collect()
}

/// Iterates over the options that the plan's `restart` actions set, with their values.
pub fn restart_options_mut(plan: &mut Plan) -> impl Iterator<Item = (&String, &mut u64)> {
    fn options_of(action: &mut Action) -> Option<&mut BTreeMap<String, u64>> {
        if let Action::Administer(_, request) = action {
            if let AdminRequest::Annotated(annotated_action) = request {
                return options_of(&mut annotated_action.action);
            } else if let AdminRequest::RestartWith(options) = request {
                return Some(options);
            }
        }
        None
    }
    plan.actions_mut().filter_map(options_of).flatten()
}

/// Returns true if a crash may leave part of a disk record (`disk.partial_writes`).
#[must_use]
pub fn has_partial_writes(plan: &Plan) -> bool {
    plan.timeline.iter().any(TimelineEntry::enables_partial_writes)
}

/// The plan's sizes and rates, if it has any.
#[must_use]
pub fn capacity_of(plan: &Plan) -> Option<&CapacityPlan> {
    plan.timeline.iter().find_map(TimelineEntry::capacity)
}

/// The settings of the plan's clients and their measures.
#[must_use]
pub fn client_settings_of(plan: &Plan) -> ClientSettings {
    let mut settings =
        plan.timeline.iter().find_map(TimelineEntry::client_settings).cloned().unwrap_or_default();
    // The shrinker removes nodes, links and clients.
    if !settings.geography.describes(plan) {
        settings.geography = Geography::default();
    }
    settings
}

/// Returns true if the plan records a measure, as it does for each bound.
#[must_use]
pub fn measures_something(plan: &Plan) -> bool {
    !plan.measures.is_empty()
        || !client_settings_of(plan).measures.is_empty()
        || capacity_of(plan).is_some_and(|capacity| !capacity.measures.is_empty())
}

/// Returns false if the end of a fault also ends the similar faults of its nodes (`compose_faults`).
#[must_use]
pub fn composes_faults(plan: &Plan) -> bool {
    !plan.timeline.iter().any(TimelineEntry::ends_faults_together)
}

/// Returns true if reads may be stale once a clock has broken the assumption of leases (`allow_stale_reads`).
#[must_use]
pub fn allows_stale_reads(plan: &Plan) -> bool {
    plan.timeline
        .iter()
        .filter_map(|entry| entry.act.as_annotated_action())
        .any(|action| action.allows_stale_reads)
}

/// Returns true if the plan has a fault to which `compose_faults` applies.
pub(crate) fn has_node_faults(plan: &Plan) -> bool {
    use Family::{Crash, CrashMidStep, Drift, FailDisk, FillDisk, Pause, StallDisk, Wipe};
    let scripted_actions = timeline_actions(plan).map(|entry| entry.action);
    scripted_actions.chain(chaos_actions(plan).map(|(_, action)| action)).any(|action| {
        matches!(
            action.fault_kind(),
            Some(Crash | CrashMidStep | Drift | FailDisk | FillDisk | Pause | StallDisk | Wipe)
        ) || *action == Action::Traffic(TrafficAction::ElectAfterRareEvent)
    })
}

/// The settings that [`Plan`] has no field for. Its timeline stores them, so code that replaces a timeline must store
/// them again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanSettings {
    /// How the clients look for the leader, and what they measure.
    pub clients: ClientSettings,
    /// The sizes and rates.
    pub capacity: Option<CapacityPlan>,
    /// Whether a crash may leave part of a disk record.
    pub has_partial_writes: bool,
    /// False if the end of a fault also ends the similar faults of its nodes.
    pub composes_faults: bool,
    /// Whether reads may be stale once a clock has broken the assumption of leases.
    pub allows_stale_reads: bool,
}

impl Default for PlanSettings {
    fn default() -> Self {
        Self {
            clients: ClientSettings::default(),
            capacity: None,
            has_partial_writes: false,
            composes_faults: true,
            allows_stale_reads: false,
        }
    }
}

impl PlanSettings {
    /// Changes some of the plan's settings.
    pub fn update(plan: &mut Plan, change: impl FnOnce(&mut Self)) {
        let mut settings = Self {
            clients: plan
                .timeline
                .iter()
                .find_map(TimelineEntry::client_settings)
                .cloned()
                .unwrap_or_default(),
            capacity: capacity_of(plan).cloned(),
            has_partial_writes: has_partial_writes(plan),
            composes_faults: composes_faults(plan),
            allows_stale_reads: allows_stale_reads(plan),
        };
        change(&mut settings);
        settings.store_in(plan);
    }

    /// Replaces all of the plan's settings. They go last, so that the actions keep their positions.
    pub fn store_in(mut self, plan: &mut Plan) {
        plan.timeline.retain(|entry| entry.runs_action() || entry.expectation().is_some());
        // A setting that applies to nothing is left out, so that plans which run alike are equal.
        if plan.clients.is_empty() {
            self.clients.retries = ClientSettings::default().retries;
        }
        let ends_faults_together = !self.composes_faults && has_node_faults(plan);
        let empty = || AnnotatedAction::new(Action::Nothing);
        // Checkpoints hash the plan's `Debug` text, which has one entry for each setting, in this order.
        let settings = [
            (self.clients != ClientSettings::default())
                .then(|| AnnotatedAction { clients: Some(self.clients), ..empty() }),
            self.capacity.map(|capacity| AnnotatedAction { capacity: Some(capacity), ..empty() }),
            self.has_partial_writes.then(|| AnnotatedAction { enables_partial_writes: true, ..empty() }),
            ends_faults_together.then(|| AnnotatedAction { ends_faults_together, ..empty() }),
            self.allows_stale_reads.then(|| AnnotatedAction { allows_stale_reads: true, ..empty() }),
        ];
        plan.timeline.extend(settings.into_iter().flatten().map(|setting| TimelineEntry {
            due: Trigger::At(0),
            act: setting.into_action(),
            lasts: None,
            standing: false,
            note: None,
        }));
    }
}

impl Plan {
    /// Iterates over the timeline entries that run an action, skipping those that only store an
    /// expectation or a setting. Traces number the actions in this order.
    pub fn actions(&self) -> impl Iterator<Item = &TimelineEntry> {
        self.timeline.iter().filter(|timeline_entry| timeline_entry.runs_action())
    }

    /// Iterates over the expectations that [`Expect`](crate::plan::Expect) cannot represent. A run's verdict lists their
    /// results after the results of [`Plan::expect`].
    pub fn expected_conditions(&self) -> impl Iterator<Item = &(Quantifier, Condition)> {
        self.timeline.iter().filter_map(TimelineEntry::expectation)
    }

    /// Keeps only the scripted actions for which `keep` returns true. Unlike `timeline.retain`, this leaves the
    /// expectations and settings that the timeline stores.
    pub fn retain_actions(&mut self, mut keep: impl FnMut(&TimelineEntry) -> bool) {
        self.timeline.retain(|timeline_entry| !timeline_entry.runs_action() || keep(timeline_entry));
    }

    /// Removes all annotations (IDs, extended trigger conditions, and expectations and settings in the
    /// timeline). This changes how the plan runs, so use it only after reading the annotations, or if the
    /// plan is not run.
    #[must_use]
    pub fn without_annotations(mut self) -> Self {
        self.timeline.retain(TimelineEntry::runs_action);
        self.actions_mut()
            .filter(|action| action.as_annotated_action().is_some())
            .for_each(|action| *action = action.unannotated().clone());
        self
    }

    /// Returns true if any action or its trigger depends on a coverage marker (an event counted during a run).
    #[must_use]
    pub fn waits_for_coverage_marker(&self) -> bool {
        let timeline_triggers = self.timeline.iter().filter_map(TimelineEntry::trigger);
        let mut triggers = timeline_triggers.chain(self.chaos.iter().filter_map(Chaos::trigger));
        let scripted_actions = timeline_actions(self).map(|entry| entry.action);
        let mut actions = scripted_actions.chain(chaos_actions(self).map(|(_, action)| action));
        triggers.any(|condition| condition.dependencies().intersects(StateDependencies::COVERAGE_MARKERS))
            || actions.any(|action| *action == Action::Traffic(TrafficAction::ElectAfterRareEvent))
    }

    pub(crate) fn actions_mut(&mut self) -> impl Iterator<Item = &mut Action> {
        let random_actions =
            self.chaos.iter_mut().flat_map(|chaos| &mut chaos.pick).map(|fault_choice| &mut fault_choice.act);
        self.timeline.iter_mut().map(|timeline_entry| &mut timeline_entry.act).chain(random_actions)
    }
}

impl TimelineEntry {
    /// The ID by which conditions refer to this timeline entry, as in `completed(ID)`.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.act.as_annotated_action()?.id.as_deref()
    }

    /// The condition that triggers the timeline entry, or `None` if the entry runs at a fixed time.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        let (predicate, _) = self.due.condition()?;
        attached_trigger_condition(&self.act).or_else(|| Some(predicate.clone().into()))
    }

    fn runs_action(&self) -> bool {
        !self.act.as_annotated_action().is_some_and(AnnotatedAction::is_placeholder)
    }

    fn capacity(&self) -> Option<&CapacityPlan> {
        self.act.as_annotated_action()?.capacity.as_ref()
    }

    fn client_settings(&self) -> Option<&ClientSettings> {
        self.act.as_annotated_action()?.clients.as_ref()
    }

    fn enables_partial_writes(&self) -> bool {
        self.act.as_annotated_action().is_some_and(|annotated_action| annotated_action.enables_partial_writes)
    }

    fn ends_faults_together(&self) -> bool {
        self.act.as_annotated_action().is_some_and(|annotated_action| annotated_action.ends_faults_together)
    }

    fn expectation(&self) -> Option<&(Quantifier, Condition)> {
        self.act.as_annotated_action()?.expectation.as_ref()
    }
}

impl Chaos {
    /// The condition that triggers the random faults, or `None` if the faults are injected at intervals.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        let ChaosTrigger::When(predicate, _) = &self.pace else { return None };
        let attached_condition =
            self.pick.iter().find_map(|fault_choice| attached_trigger_condition(&fault_choice.act));
        attached_condition.or_else(|| Some(predicate.clone().into()))
    }
}

fn attached_trigger_condition(action: &Action) -> Option<Condition> {
    action.as_annotated_action()?.trigger_condition.clone()
}
