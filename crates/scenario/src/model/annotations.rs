//! Reads and edits the annotations of a plan: triggers, IDs and expectations in their general form.

use crate::model::plan::{Act, Chaos, Expect, Order, Plan, Quantifier, Strikes, TimelineAct};
use crate::predicate::{Aspects, Condition};

impl Plan {
    /// The entries of the timeline that are actions. Traces number them in this order.
    pub fn actions(&self) -> impl Iterator<Item = &TimelineAct> {
        self.timeline.iter().filter(|entry| entry.expectation().is_none())
    }

    /// The expectations that [`Expect`] cannot represent. They follow `expect` in a verdict.
    pub fn expected_conditions(&self) -> impl Iterator<Item = &(Quantifier, Condition)> {
        self.timeline.iter().filter_map(TimelineAct::expectation)
    }

    /// Returns true if the plan has an expectation of any form.
    #[must_use]
    pub fn has_expectations(&self) -> bool {
        !self.expect.is_empty() || self.expected_conditions().next().is_some()
    }

    /// The plan without any expectations.
    #[must_use]
    pub fn without_expectations(mut self) -> Self {
        self.expect.clear();
        self.timeline.retain(|entry| entry.expectation().is_none());
        self
    }

    /// The plan without the expectations that apply to many seeds together.
    #[must_use]
    pub fn without_pooled_expectations(mut self) -> Self {
        if self.free {
            self.expect.retain(|one| !matches!(one, Expect::Sometimes(_) | Expect::Measured { .. }));
            self.timeline.retain(|entry| !matches!(entry.expectation(), Some((Quantifier::Sometimes, _))));
        }
        self
    }

    /// The plan with bare actions, for code that has read the annotations or does not run the plan.
    #[must_use]
    pub fn without_annotations(mut self) -> Self {
        self.timeline.retain(|entry| entry.expectation().is_none());
        self.acts_mut().filter(|act| act.annotated().is_some()).for_each(|act| *act = act.bare().clone());
        self
    }

    /// Returns true if any action waits for a marker.
    #[must_use]
    pub fn waits_for_marker(&self) -> bool {
        let timeline = self.timeline.iter().filter_map(TimelineAct::trigger);
        let mut triggers = timeline.chain(self.chaos.iter().filter_map(Chaos::trigger));
        triggers.any(|when| when.reads().meets(Aspects::MARKERS))
    }

    /// An equivalent plan that does not refer to removed timeline entries, which a file may not do.
    pub(crate) fn without_unknown_ids(&self) -> Self {
        let ids: Vec<&str> = self.timeline.iter().filter_map(TimelineAct::id).collect();
        let mut plan = self.clone();
        for act in plan.acts_mut() {
            if let Act::Administer(_, Order::Annotated(annotated)) = act {
                annotated.when.iter_mut().for_each(|when| when.restrict_to(&ids));
                annotated.expect.iter_mut().for_each(|(_, expected)| expected.restrict_to(&ids));
            }
        }
        plan
    }

    fn acts_mut(&mut self) -> impl Iterator<Item = &mut Act> {
        let picks = self.chaos.iter_mut().flat_map(|chaos| &mut chaos.pick).map(|pick| &mut pick.act);
        self.timeline.iter_mut().map(|entry| &mut entry.act).chain(picks)
    }
}

impl TimelineAct {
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
        let Strikes::When(predicate, _) = &self.pace else { return None };
        let annotated = self.pick.iter().find_map(|pick| annotated_trigger(&pick.act));
        annotated.or_else(|| Some(predicate.clone().into()))
    }
}

fn annotated_trigger(act: &Act) -> Option<Condition> {
    act.annotated()?.when.clone()
}
