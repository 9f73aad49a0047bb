//! Determines from what the checkers observed which features and properties a suite has tested.

use crate::outcome::test_report::{Suite, TestReport};
use crate::sections::checks::{BASIC_CHECKS, FEATURES, Feature, not_run_message};
use whitewater_campaign::shard::Shard;
use whitewater_check::internal::exercised::Check;
use whitewater_check::property::Property;

/// The properties that are observed only with an optional feature. The feature's own line covers them.
const FEATURE_PROPERTIES: [Property; 10] = [
    Property::PreVoteChangesNothing,
    Property::PreVoteByTheRule,
    Property::StepsDownInTime,
    Property::StaysWithLeader,
    Property::TransferByTheRule,
    Property::FreshReads,
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
    Property::OnlyVotersLead,
    Property::MembersFromLog,
];

impl TestReport {
    /// Returns true if this is a complete, unsharded suite. Only then does "no run observed it" imply
    /// "not tested".
    pub(super) fn is_whole_suite(&self) -> bool {
        self.suite.is_some()
            && self.scope == Shard::WHOLE
            && self.scenarios_run().next().is_some()
            && self.unfinished_runs().all(|runs| runs == 0)
    }

    /// Returns true if no run provided the input for this check. Returns false for reports of earlier
    /// releases, which do not record this.
    pub(super) fn never_ran(&self, check: Check) -> bool {
        self.causes.exercised.is_some_and(|exercised| !exercised.contains(check))
    }

    /// Like [`TestReport::never_ran`], except for a waived check, which has a note of its own.
    fn lacks_input(&self, check: Check) -> bool {
        self.never_ran(check)
            && !self.scenarios_run().all(|(_, summary)| summary.waived.contains(&check.property()))
    }

    /// The features that at least one run enabled.
    fn enabled_features(&self) -> impl Iterator<Item = Feature> {
        let options = Suite::options(self.scenarios_run().map(|(subject, _)| subject));
        let has_transfers = self.scenarios_run().any(|(_, summary)| summary.orders.transfers.asked > 0);
        FEATURES.into_iter().filter(move |feature| match feature.option {
            // A snapshot of one chunk needs no assembly.
            Some(option @ "snapshot_pieces") => options.get(option).is_some_and(|(_, max)| *max > 1),
            Some(option) => options.get(option).is_some_and(|(_, max)| *max > 0),
            None => has_transfers,
        })
    }

    /// The enabled features with a check that never ran.
    pub(super) fn unchecked_features(&self) -> impl Iterator<Item = Feature> {
        self.enabled_features().filter(|feature| feature.checks.iter().any(|check| self.lacks_input(*check)))
    }

    /// The part of the result line about features that the system declares, and that were not checked.
    pub(super) fn unchecked_remark(&self) -> Option<String> {
        let names: Vec<&str> = self.unchecked_features().map(|feature| feature.name).collect();
        (self.is_whole_suite() && !names.is_empty()).then(|| format!("NOT CHECKED: {}", names.join(", ")))
    }

    /// The enabled features whose checks all ran.
    pub(super) fn checked_features(&self) -> Vec<String> {
        let has_run =
            |check: &Check| self.causes.exercised.is_some_and(|exercised| exercised.contains(*check));
        let checked = self.enabled_features().filter(|feature| feature.checks.iter().all(has_run));
        checked.map(|feature| feature.name.to_owned()).collect()
    }

    /// One sentence for each check that applies and never ran, and one for the other properties that no run observed.
    pub(super) fn unchecked_notes(&self) -> Vec<String> {
        let feature_checks = self
            .enabled_features()
            .flat_map(|feature| feature.checks.iter().chain(feature.optional_checks).copied());
        let checks: Vec<Check> =
            BASIC_CHECKS.into_iter().chain(feature_checks).filter(|check| self.lacks_input(*check)).collect();
        let is_unobserved = |property: &Property| {
            !FEATURE_PROPERTIES.contains(property)
                && checks.iter().all(|check| check.property() != *property)
                && self.scenarios_run().all(|(_, summary)| summary.not_observed.contains(property))
        };
        let unobserved: Vec<&str> =
            Property::ALL.into_iter().filter(is_unobserved).map(Property::name).collect();
        let unobserved = (!unobserved.is_empty())
            .then(|| format!("{}; no run had anything to check", unobserved.join(", ")));
        checks.iter().copied().map(not_run_message).chain(unobserved).collect()
    }
}
