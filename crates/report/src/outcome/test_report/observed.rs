//! Determines which Raft features and properties `whitewater test` actually tested. A check counts
//! as run only if the system under test reported the events that the check examines.

use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::{Suite, TestReport};
use crate::sections::checks::{
    CORE_RAFT_CHECKS, FIGURE_2_CHECKS, RAFT_FEATURES, RaftFeature, check_not_run_in_kit_message,
    check_not_run_message,
};
use crate::text::format::{format_number, pluralize, printable};
use std::collections::BTreeSet;
use whitewater_campaign::fuzz::CauseOccurrences;
use whitewater_campaign::shard::Shard;
use whitewater_check::departures::Departure;
use whitewater_check::exercised::OptionalCheck;
use whitewater_check::property::Property;

/// The properties that apply only when an optional Raft feature, such as PreVote, is enabled. They
/// are reported as untested through their feature, not individually.
const OPTIONAL_FEATURE_PROPERTIES: [Property; 10] = [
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
    /// Returns true if this report covers a complete, unsharded suite. Only such a report can conclude
    /// that a property which no run exercised is untested.
    pub(super) fn is_whole_suite(&self) -> bool {
        self.suite.is_some()
            && self.assigned_shard == Shard::WHOLE
            && self.executed_scenarios().next().is_some()
            && self.unfinished_runs().all(|runs| runs == 0)
    }

    /// Returns true if no run reported the events that `check` examines. Always false for reports from
    /// earlier releases, which do not record which checks ran.
    pub(super) fn check_never_ran(&self, check: OptionalCheck) -> bool {
        self.causes.exercised.is_some_and(|exercised_checks| !exercised_checks.contains(check))
    }

    /// Returns true if `check` never ran, unless every scenario waives its property. Waived properties
    /// are reported in a separate note.
    fn unwaived_check_never_ran(&self, check: OptionalCheck) -> bool {
        self.check_never_ran(check)
            && !self.executed_scenarios().all(|(_, summary)| summary.waived.contains(&check.property()))
    }

    /// Returns the optional Raft features that at least one run enabled.
    fn enabled_features(&self) -> impl Iterator<Item = RaftFeature> {
        let option_ranges = Suite::options(self.executed_scenarios().map(|(subject, _)| subject));
        let has_transfers =
            self.executed_scenarios().any(|(_, summary)| summary.admin_counts.transfers.asked > 0);
        RAFT_FEATURES.into_iter().filter(move |feature| match feature.enabling_option {
            // Chunked snapshot transfer is exercised only if a snapshot has more than one chunk.
            Some(option @ "snapshot_pieces") => option_ranges.get(option).is_some_and(|(_, max)| *max > 1),
            Some(option) => option_ranges.get(option).is_some_and(|(_, max)| *max > 0),
            None => has_transfers,
        })
    }

    /// Returns the enabled Raft features for which at least one required check never ran.
    pub(super) fn unchecked_features(&self) -> impl Iterator<Item = RaftFeature> {
        self.enabled_features().filter(|feature| {
            feature.required_checks.iter().any(|check| self.unwaived_check_never_ran(*check))
        })
    }

    /// One item for each feature that the system declares and the runs enabled. Only a whole suite tries them all.
    pub(super) fn feature_items(&self) -> Vec<Item> {
        let Some(suite) = self.suite.as_ref().filter(|suite| self.is_whole_suite() && !suite.is_filtered())
        else {
            return Vec::new();
        };
        // A failure ends runs early, and so may be why a check never ran.
        let has_failed = self.record.summaries.iter().any(|summary| summary.violated + summary.unmet > 0);
        let describe = if suite.is_kit { check_not_run_in_kit_message } else { check_not_run_message };
        let to_item = |feature: RaftFeature| {
            let request = ItemKind::Feature.named(format!("feature {}", feature.name));
            let checks = || feature.required_checks.iter().copied();
            let missing = Vec::from_iter(checks().filter(|check| self.unwaived_check_never_ran(*check)));
            if missing.is_empty() && checks().any(|check| self.check_never_ran(check)) {
                return Some(request.set_aside("its property is waived"));
            }
            if missing.is_empty() {
                return Some(request.passed("its checks ran"));
            }
            if suite.omitted.iter().any(|omission| omission == feature.name) {
                return Some(request.set_aside("the adapter declares it as untested"));
            }
            // A waiver also turns off the other checks of its property, but a kit's adapter is not the user's to edit.
            let way_out = if suite.is_kit {
                let properties = BTreeSet::from_iter(missing.iter().map(|check| check.property().name()));
                format!("waive {}", Vec::from_iter(properties).join(" and "))
            } else {
                format!("declare \"{}\" as `untested` in the adapter", feature.name)
            };
            let reason = format!(
                "no run checked {}. Report that, raise the budget if it is small, or {way_out}",
                Vec::from_iter(missing.into_iter().map(describe)).join(". Nor "),
            );
            (!has_failed).then(|| request.undecided(reason, None))
        };
        self.enabled_features().filter_map(to_item).collect()
    }

    /// Returns the names of the enabled Raft features whose required checks all ran.
    pub(super) fn checked_features(&self) -> Vec<String> {
        let check_has_run = |check: &OptionalCheck| {
            self.causes.exercised.is_some_and(|exercised_checks| exercised_checks.contains(*check))
        };
        let features =
            self.enabled_features().filter(|feature| feature.required_checks.iter().all(check_has_run));
        features.map(|feature| feature.name.to_owned()).collect()
    }

    /// Names each departure from figure 2 that failed no run.
    pub(super) fn departure_notes(&self) -> impl Iterator<Item = String> {
        Departure::all().filter_map(|departure| {
            let occurrences = self.causes.departures.get(departure.name())?;
            // The reports of earlier releases have no place.
            let place = occurrences
                .place
                .map_or_else(String::new, |(node, step)| format!(" ({node}, step {})", format_number(step)));
            Some(format!(
                "a node {}, which departs from figure 2 but is safe; in {}, such as {}{place}",
                departure.behaviour(),
                pluralize(occurrences.runs, "run"),
                self.example_run(occurrences)?
            ))
        })
    }

    pub(super) fn uncaught_error_note(&self) -> Option<String> {
        let errors = self.causes.uncaught_errors.as_ref()?;
        let occurrences = CauseOccurrences::new(errors.runs, Some((errors.seed, errors.scenario.clone())));
        Some(format!(
            "the nodes survived {} in {}, such as {}; the first there: {}",
            pluralize(errors.count, "uncaught exception"),
            pluralize(errors.runs, "run"),
            self.example_run(&occurrences)?,
            printable(&errors.first)
        ))
    }

    /// Outside the suite, names the rules of figure 2 that a system replicated entries without exposing.
    pub(super) fn unchecked_rule_notes(&self) -> impl Iterator<Item = String> {
        let has_replicated = self.suite.is_none()
            && self.executed_scenarios().any(|(subject, summary)| {
                let plan = subject.scenario.plan(subject.seeds.first());
                summary.totals.commits > 0 && plan.nodes > 1 && plan.initial_members().is_none()
            });
        FIGURE_2_CHECKS
            .into_iter()
            .filter(move |check| has_replicated && self.unwaived_check_never_ran(*check))
            .map(|check| format!("not checked: {}", check_not_run_message(check)))
    }

    /// Returns one note for each applicable check that never ran, plus one note that lists the
    /// remaining properties that no run exercised.
    pub(super) fn unexercised_check_notes(&self) -> Vec<String> {
        let feature_checks = self
            .enabled_features()
            .flat_map(|feature| feature.required_checks.iter().chain(feature.optional_checks).copied());
        let checks: Vec<OptionalCheck> = CORE_RAFT_CHECKS
            .into_iter()
            .chain(FIGURE_2_CHECKS)
            .chain(feature_checks)
            .filter(|check| self.unwaived_check_never_ran(*check))
            .collect();
        let is_unexercised = |property: &Property| {
            !OPTIONAL_FEATURE_PROPERTIES.contains(property)
                && checks.iter().all(|check| check.property() != *property)
                && self.executed_scenarios().all(|(_, summary)| summary.not_observed.contains(property))
        };
        let unexercised_property_names: Vec<&str> =
            Property::ALL.into_iter().filter(is_unexercised).map(Property::name).collect();
        let unexercised_properties_note = (!unexercised_property_names.is_empty())
            .then(|| format!("{}; no run had anything to check", unexercised_property_names.join(", ")));
        let is_kit = self.suite.as_ref().is_some_and(|suite| suite.is_kit);
        let describe = if is_kit { check_not_run_in_kit_message } else { check_not_run_message };
        checks.iter().copied().map(describe).chain(unexercised_properties_note).collect()
    }
}
