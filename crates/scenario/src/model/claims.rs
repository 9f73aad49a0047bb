//! Reads and removes a plan's expectations. `Plan` is frozen, so they are stored in four places: [`Plan::expect`], entries
//! of the timeline, the clients' settings and the capacity.

use crate::model::annotations::{
    DecodedEntry, PlanSettings, capacity_of, client_settings_of, timeline_entries,
};
use crate::model::measure::catalog::{MeasureBound, MeasureName};
use crate::model::plan::{Expect, Plan, Quantifier};
use crate::predicate::Condition;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;

/// What an expectation says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The run violates this property.
    Violates(Property),
    /// A leader is elected by this time.
    LeaderWithin(Nanos),
    /// At least this many client commands are committed.
    CommittedAtLeast(u64),
    /// The condition is true when the quantifier says.
    Condition(Quantifier, Condition),
    /// A percentile of a measure is within a bound.
    Bound(MeasureBound),
}

impl Claim {
    /// Returns true if the claim is about all seeds of a scenario together, rather than about each run.
    #[must_use]
    pub fn spans_seeds(&self) -> bool {
        match self {
            Self::Condition(quantifier, _) => *quantifier == Quantifier::Sometimes,
            Self::Bound(bound) => bound.measure.of_capacity().is_none(),
            Self::Violates(_) | Self::LeaderWithin(_) | Self::CommittedAtLeast(_) => false,
        }
    }
}

impl From<&Expect> for Claim {
    fn from(expectation: &Expect) -> Self {
        match expectation {
            Expect::Violates(property) => Self::Violates(*property),
            Expect::LeaderWithin(time) => Self::LeaderWithin(*time),
            Expect::CommittedAtLeast(count) => Self::CommittedAtLeast(*count),
            Expect::Finally(predicate) => Self::Condition(Quantifier::Finally, predicate.clone().into()),
            Expect::Sometimes(predicate) => Self::Condition(Quantifier::Sometimes, predicate.clone().into()),
            Expect::Never(predicate) => Self::Condition(Quantifier::Never, predicate.clone().into()),
            &Expect::Measured { measure, percent, bound } => {
                Self::Bound(MeasureBound { measure: MeasureName::Basic(measure), percent, bound })
            }
        }
    }
}

/// Every expectation of the plan, in the order in which a run lists their results.
pub fn claims_of(plan: &Plan) -> impl Iterator<Item = Claim> {
    let conditions = plan
        .expected_conditions()
        .map(|(quantifier, condition)| Claim::Condition(*quantifier, condition.clone()));
    let capacity_bounds = capacity_of(plan).into_iter().flat_map(|capacity| &capacity.bounds).map(
        |&(measure, percent, bound)| MeasureBound { measure: MeasureName::Capacity(measure), percent, bound },
    );
    let bounds = client_settings_of(plan).bounds.into_iter().chain(capacity_bounds);
    plan.expect.iter().map(Claim::from).chain(conditions).chain(bounds.map(Claim::Bound))
}

/// Removes the expectations for which `keep` returns false.
pub fn retain_claims(plan: &mut Plan, keep: impl Fn(&Claim) -> bool) {
    plan.expect.retain(|expectation| keep(&expectation.into()));
    let is_entry_kept = |entry| match entry {
        DecodedEntry::Expectation(quantifier, condition) => {
            keep(&Claim::Condition(quantifier, condition.clone()))
        }
        DecodedEntry::Action(_) | DecodedEntry::Setting => true,
    };
    let mut kept_entries = Vec::from_iter(timeline_entries(plan).map(is_entry_kept)).into_iter();
    plan.timeline.retain(|_| kept_entries.next() == Some(true));
    for capacity in
        plan.actions_mut().filter_map(|action| action.as_annotated_action_mut()?.capacity.as_mut())
    {
        capacity.bounds.retain(|&(measure, percent, bound)| {
            keep(&Claim::Bound(MeasureBound { measure: MeasureName::Capacity(measure), percent, bound }))
        });
    }
    let mut settings = client_settings_of(plan);
    if !settings.bounds.is_empty() {
        settings.bounds.retain(|bound| keep(&Claim::Bound(*bound)));
        PlanSettings::update(plan, |stored| stored.clients = settings);
    }
}

impl Plan {
    /// Returns true if the plan has any expectation, either in [`Plan::expect`] or stored in the timeline.
    #[must_use]
    pub fn has_expectations(&self) -> bool {
        claims_of(self).next().is_some()
    }

    /// Removes all expectations.
    #[must_use]
    pub fn without_expectations(mut self) -> Self {
        retain_claims(&mut self, |_| false);
        self
    }

    /// Removes the `sometimes` and `measured` expectations of a multi-seed plan, which are evaluated over
    /// all runs together. A plan with a fixed seed is unchanged.
    #[must_use]
    pub fn without_cross_seed_expectations(mut self) -> Self {
        if self.free {
            retain_claims(&mut self, |claim| !claim.spans_seeds());
        }
        self
    }
}
