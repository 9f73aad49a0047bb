//! Reads and edits the annotations of a plan: triggers, IDs and expectations in their general form.

use crate::model::plan::{Action, Chaos, ChaosTrigger, Expect, FaultChoice, Plan, Quantifier, TimelineEntry};
use crate::predicate::{Aspects, Condition};

/// An entry of a plan's timeline, with its annotations decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodedEntry<'a> {
    /// An action.
    Action(DecodedAction<'a>),
    /// An expectation that [`Expect`] cannot represent.
    Expectation(Quantifier, &'a Condition),
}

/// An action of a plan's timeline, with its annotations decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodedAction<'a> {
    /// The index in [`Plan::timeline`].
    pub index: usize,
    /// The action, without annotations.
    pub action: &'a Action,
    /// The name by which conditions refer to the action.
    pub id: Option<&'a str>,
    /// The stored entry, for its time, duration and note.
    pub entry: &'a TimelineEntry,
}

impl DecodedAction<'_> {
    /// The condition that the action waits for; `None` if it is due at a fixed time.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        self.entry.trigger()
    }
}

/// Decodes every entry of the timeline, in order.
pub fn timeline_entries(plan: &Plan) -> impl Iterator<Item = DecodedEntry<'_>> {
    plan.timeline.iter().enumerate().map(|(index, entry)| match entry.expectation() {
        Some((quantifier, condition)) => DecodedEntry::Expectation(*quantifier, condition),
        None => DecodedEntry::Action(DecodedAction {
            index,
            action: entry.act.unannotated(),
            id: entry.id(),
            entry,
        }),
    })
}

/// Decodes the actions of the timeline, in the order in which traces number them.
pub fn timeline_actions(plan: &Plan) -> impl Iterator<Item = DecodedAction<'_>> {
    timeline_entries(plan).filter_map(|entry| match entry {
        DecodedEntry::Action(action) => Some(action),
        DecodedEntry::Expectation(..) => None,
    })
}

/// Every choice of `chaos`, including those of weight 0, with its action without annotations.
pub fn chaos_actions(plan: &Plan) -> impl Iterator<Item = (&FaultChoice, &Action)> {
    plan.chaos.iter().flat_map(|chaos| &chaos.pick).map(|pick| (pick, pick.act.unannotated()))
}

impl Plan {
    /// The entries of the timeline that are actions. Traces number them in this order.
    pub fn actions(&self) -> impl Iterator<Item = &TimelineEntry> {
        self.timeline.iter().filter(|entry| entry.expectation().is_none())
    }

    /// The expectations that [`Expect`] cannot represent. They follow `expect` in a verdict.
    pub fn expected_conditions(&self) -> impl Iterator<Item = &(Quantifier, Condition)> {
        self.timeline.iter().filter_map(TimelineEntry::expectation)
    }

    /// Returns true if the plan has an expectation of any form.
    #[must_use]
    pub fn has_expectations(&self) -> bool {
        !self.expect.is_empty() || self.expected_conditions().next().is_some()
    }

    /// Removes all expectations.
    #[must_use]
    pub fn without_expectations(mut self) -> Self {
        self.expect.clear();
        self.timeline.retain(|entry| entry.expectation().is_none());
        self
    }

    /// Removes the expectations that are evaluated over all seeds together.
    #[must_use]
    pub fn without_pooled_expectations(mut self) -> Self {
        if self.free {
            self.expect
                .retain(|expectation| !matches!(expectation, Expect::Sometimes(_) | Expect::Measured { .. }));
            self.timeline.retain(|entry| !matches!(entry.expectation(), Some((Quantifier::Sometimes, _))));
        }
        self
    }

    /// Strips all annotations, for code that has already read them or does not run the plan.
    #[must_use]
    pub fn without_annotations(mut self) -> Self {
        self.timeline.retain(|entry| entry.expectation().is_none());
        self.actions_mut()
            .filter(|action| action.annotated().is_some())
            .for_each(|action| *action = action.unannotated().clone());
        self
    }

    /// Returns true if any action waits for a marker.
    #[must_use]
    pub fn waits_for_marker(&self) -> bool {
        let timeline = self.timeline.iter().filter_map(TimelineEntry::trigger);
        let mut triggers = timeline.chain(self.chaos.iter().filter_map(Chaos::trigger));
        triggers.any(|when| when.dependencies().intersects(Aspects::MARKERS))
    }

    /// Returns an equivalent plan without references to removed timeline entries, which are invalid in
    /// a file.
    pub(crate) fn without_unknown_ids(&self) -> Self {
        let ids: Vec<&str> = self.timeline.iter().filter_map(TimelineEntry::id).collect();
        let mut plan = self.clone();
        for action in plan.actions_mut() {
            if let Some(annotated) = action.annotated_mut() {
                annotated.when.iter_mut().for_each(|when| when.restrict_to(&ids));
                annotated.expect.iter_mut().for_each(|(_, expected)| expected.restrict_to(&ids));
            }
        }
        plan
    }

    fn actions_mut(&mut self) -> impl Iterator<Item = &mut Action> {
        let choices = self.chaos.iter_mut().flat_map(|chaos| &mut chaos.pick).map(|choice| &mut choice.act);
        self.timeline.iter_mut().map(|entry| &mut entry.act).chain(choices)
    }
}

impl TimelineEntry {
    /// The name by which conditions refer to this entry.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.act.annotated()?.id.as_deref()
    }

    /// The condition that the entry waits for; `None` if it is due at a fixed time.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        let (predicate, _) = self.due.condition()?;
        annotated_trigger(&self.act).or_else(|| Some(predicate.clone().into()))
    }

    fn expectation(&self) -> Option<&(Quantifier, Condition)> {
        self.act.annotated()?.expect.as_ref()
    }
}

impl Chaos {
    /// The condition that the faults wait for; `None` if they are injected at intervals.
    #[must_use]
    pub fn trigger(&self) -> Option<Condition> {
        let ChaosTrigger::When(predicate, _) = &self.pace else { return None };
        let annotated = self.pick.iter().find_map(|choice| annotated_trigger(&choice.act));
        annotated.or_else(|| Some(predicate.clone().into()))
    }
}

fn annotated_trigger(action: &Action) -> Option<Condition> {
    action.annotated()?.when.clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::plan::Target;
    use crate::scenario::Scenario;

    fn annotated_plan() -> Plan {
        let text = r#"{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "5s",
            timeline: [{ at: "1s", do: "ring" },
                       { id: "write", at: "2s", do: { request: { node: "n3" } } },
                       { when: "n1.last > n2.last", do: "heal" }],
            chaos: [{ when: "n1.last > n3.last", pick: [{ do: "heal" }, { do: "ring", for: "1s" }] }],
            expect: [{ before_recovery: "logs equal" }] }"#;
        Scenario::parse("annotated.json", text).expect("the scenario is valid").plan(1)
    }

    #[test]
    fn timeline_actions_have_their_id_and_trigger() {
        let plan = annotated_plan();
        let fields = |one: DecodedAction<'_>| {
            (one.index, one.action.clone(), one.id.map(str::to_owned), one.trigger().map(|it| it.to_string()))
        };
        let expected = [
            (0, Action::Ring, None, None),
            (1, Action::Request(Target::Nodes(0b100), 1), Some("write".to_owned()), None),
            (2, Action::Heal, None, Some("n1.last > n2.last".to_owned())),
        ];
        assert_eq!(Vec::from_iter(timeline_actions(&plan).map(fields)), expected);
    }

    #[test]
    fn expectation_is_an_entry_but_not_an_action() {
        let mut plan = annotated_plan();
        plan.timeline.rotate_right(1);
        let entries = Vec::from_iter(timeline_entries(&plan));
        let [DecodedEntry::Expectation(Quantifier::BeforeRecovery, condition), ..] = entries[..] else {
            panic!("the first entry is not the expectation: {entries:?}");
        };
        assert_eq!(condition.to_string(), "logs equal");
        assert_eq!(Vec::from_iter(timeline_actions(&plan).map(|action| action.index)), [1, 2, 3]);
    }

    #[test]
    fn chaos_actions_have_no_annotations() {
        let plan = annotated_plan();
        assert!(chaos_actions(&plan).any(|(pick, action)| pick.act != *action));
        assert_eq!(
            Vec::from_iter(chaos_actions(&plan).map(|(_, action)| action)),
            [&Action::Heal, &Action::Ring]
        );
    }
}
