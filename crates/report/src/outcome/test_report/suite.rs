//! The coverage section of `whitewater test`: what was tested, what was not, and whether that is
//! enough to pass.

use crate::baseline::Baseline;
use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::TestReport;
use crate::sections::headline::Severity;
use crate::sections::totals::sum_totals;
use crate::subject::{Subject, describe_option_ranges, option_ranges};
use crate::text::format::{format_number, pluralize};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::ActionPlace;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::exercised::OptionalCheck;
use whitewater_check::markers::all_markers;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::NoEffect;
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::verdict::ExpectationKind;

/// The built-in scenario whose workload is reads only, after one initial write.
const READ_ONLY_SCENARIO: &str = "suite/reads";

/// The settings of a `whitewater test` run: profile, step budget, first seed and coverage gaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suite {
    profile: String,
    budget: u64,
    /// The suite's first seed, stored as a decimal string like every seed in the JSON output.
    first_seed: String,
    not_tested: Vec<CoverageGap>,
    /// Whether `--only` left scenarios out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    filtered: bool,
    /// The scenarios that the profile's `skip` left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) skipped: Vec<String>,
    /// What the adapter declares as `untested`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) omitted: Vec<String>,
    /// With `--for`: the runs that the budget would have given each scenario, by the name in its file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) budgeted_runs: BTreeMap<String, u64>,
    /// Whether a kit hosts the Raft, so that the user cannot change what it reports.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_kit: bool,
    /// Every shard has a copy, so `merge` cannot miss it or use another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) baseline: Option<Baseline>,
    /// The scenarios of the baseline that `--only` or `skip` leaves out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) left_out_of_baseline: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CoverageGap {
    pub(super) what: String,
    pub(super) remedy: String,
}

impl CoverageGap {
    pub(super) fn line(&self) -> (&'static str, String) {
        ("not tested", format!("{}; {}", self.what, self.remedy))
    }
}

impl Suite {
    /// Creates the settings of a suite with no coverage gaps. `budget` is in simulation steps.
    #[must_use]
    pub fn new(profile: &str, budget: u64, first_seed: u64) -> Self {
        let (profile, first_seed) = (profile.to_owned(), first_seed.to_string());
        Self {
            profile,
            budget,
            first_seed,
            not_tested: Vec::new(),
            filtered: false,
            skipped: Vec::new(),
            omitted: Vec::new(),
            budgeted_runs: BTreeMap::new(),
            is_kit: false,
            baseline: None,
            left_out_of_baseline: Vec::new(),
        }
    }

    pub(super) fn profile(&self) -> &str {
        &self.profile
    }

    /// Records that the profile's `skip` leaves out these scenarios.
    pub fn skip(&mut self, names: Vec<String>) {
        if !names.is_empty() {
            self.add_coverage_gap(
                names.join(", "),
                format!("remove from `skip` in [profile.{}]", self.profile),
            );
        }
        self.skipped = names;
    }

    /// Records what the adapter declares as `untested`.
    pub fn omit(&mut self, omissions: Vec<String>) {
        if !omissions.is_empty() {
            self.add_coverage_gap(omissions.join(", "), "the adapter leaves these out");
        }
        self.omitted = omissions;
    }

    /// Records the runs that the budget pays for, in a scenario that runs for a time instead.
    pub fn set_budgeted_runs(&mut self, scenario: &str, runs: u64) {
        self.budgeted_runs.insert(scenario.to_owned(), runs);
    }

    pub(super) fn budget(&self) -> u64 {
        self.budget
    }

    pub(super) fn is_filtered(&self) -> bool {
        self.filtered
    }

    /// Records a coverage gap: `feature` is not tested, and `remedy` tells the user how to test it.
    pub fn add_coverage_gap(&mut self, feature: impl Into<String>, remedy: impl Into<String>) {
        self.not_tested.push(CoverageGap { what: feature.into(), remedy: remedy.into() });
    }

    /// Chooses the failures that `whitewater test` explains. Returns indexes into `groups`: for each
    /// violated property, the group with the shortest run, most severe property first.
    #[must_use]
    pub fn example_indexes(groups: &[FailureGroup]) -> Vec<usize> {
        let mut groups_by_severity: Vec<_> =
            groups.iter().zip(0..).filter(|pair| !pair.0.is_unmet_expectation()).collect();
        groups_by_severity.sort_by_key(|(group, _)| {
            (Reverse(Severity::from_property(group.property)), group.step, &group.scenario, group.seed)
        });
        let mut seen_properties = BTreeSet::new();
        groups_by_severity
            .into_iter()
            .filter(|(group, _)| seen_properties.insert(group.property))
            .map(|(_, index)| index)
            .collect()
    }

    /// Returns the minimum and maximum value that these scenarios use for each option of the system
    /// under test, keyed by option name.
    #[must_use]
    pub fn options<'a>(subjects: impl Iterator<Item = &'a Subject>) -> BTreeMap<String, (u64, u64)> {
        option_ranges(subjects)
    }
}

impl Suite {
    /// Records that `--only` left out this many scenarios.
    pub fn filter(&mut self, scenario_count: u64) {
        self.filtered = true;
        self.add_coverage_gap(pluralize(scenario_count, "other scenario"), "run without --only");
    }

    /// Records that a kit hosts the Raft.
    pub fn mark_as_kit(&mut self) {
        self.is_kit = true;
    }

    /// Makes the suite fail if it is clearly worse than `baseline`, whose scenarios must run unless they are `left_out`.
    pub fn compare_with(&mut self, baseline: Baseline, left_out: Vec<String>) {
        self.baseline = Some(baseline);
        self.left_out_of_baseline = left_out;
    }
}

impl TestReport {
    /// Marks this report as the result of `whitewater test`. The step budget limits the seeds of a built-in scenario, so
    /// a `sometimes` of it that no seed meets is reported as "not reached" instead of failing the command.
    pub fn set_suite(&mut self, suite: Suite) {
        self.suite = Some(suite);
        let scenarios = self.record.subjects.iter().zip(&mut self.record.summaries);
        for (_, Summary { expectations, bounds, .. }) in
            scenarios.filter(|(subject, _)| !subject.requires_expectations())
        {
            for ((expectation_index, _), counts) in expectations {
                counts.over_seeds &= bounds.contains_key(expectation_index);
            }
        }
    }

    pub(super) fn skipped_scenario_items(&self) -> impl Iterator<Item = Item> {
        self.suite.iter().flat_map(|suite| {
            let reason = format!("`skip` in [profile.{}] names it", suite.profile);
            suite.skipped.iter().map(move |name| ItemKind::Scenario.named(name).set_aside(&reason))
        })
    }

    /// Drops the failure explanations that an unsharded suite would not have produced, so that a report
    /// merged from shards matches the unsharded report.
    pub(crate) fn drop_extra_explanations(&mut self) {
        let example_indexes = Suite::example_indexes(&self.record.groups);
        for (index, group) in self.record.groups.iter_mut().enumerate() {
            if self.suite.is_some() && !example_indexes.contains(&index) && group.shrunk.is_none() {
                group.explanation.lines.clear();
            }
        }
    }

    /// Returns the reason why an unsharded suite without failures still tested too little to pass (for
    /// example, no client operation completed), or `None` if it tested enough.
    pub(super) fn insufficient_coverage_reason(&self) -> Option<String> {
        let summaries = &self.record.summaries;
        let has_failed = summaries.iter().any(|summary| summary.violated > 0 || summary.unmet > 0);
        self.suite.as_ref().filter(|_| self.assigned_shard == Shard::WHOLE && !has_failed)?;
        let totals = sum_totals(summaries);
        if totals.runs > 0
            && self.runs_ended_by_known_failures().map(|(_, runs)| runs).sum::<u64>() >= totals.runs
        {
            return Some("a known failure ended every run".to_owned());
        }
        if totals.commits == 0 {
            return Some("no client operation completed".to_owned());
        }
        let passed_liveness = |(subject, summary): (&Subject, &Summary)| {
            subject.scenario.plan(subject.seeds.first()).settles
                && summary.totals.runs > summary.totals.impossible + summary.totals.stalled
        };
        // The run totals alone are not enough: a run that a known failure terminated counts as neither
        // stalled nor skipped, although it never reached the liveness check.
        if !self.executed_scenarios().any(passed_liveness) || self.check_never_ran(OptionalCheck::Recovery) {
            return Some("no run passed the recovery check".to_owned());
        }
        let (subject, summary) =
            self.executed_scenarios().find(|(subject, _)| subject.file == READ_ONLY_SCENARIO)?;
        // The read-only scenario performs a single write, which alone rounds down to a throughput of 0.
        // A higher throughput therefore means that reads completed.
        let max_throughput =
            summary.measures.histograms.get(&Measure::Throughput).and_then(Histogram::max).unwrap_or(0);
        let command = subject.reproduce_command(subject.seeds.first());
        (max_throughput == 0).then(|| format!("reads do not complete, even without faults: {command}"))
    }

    /// Returns the coverage summary at the end of a suite's output, as pairs of label (`tested`,
    /// `not reached` or `not tested`) and text.
    pub(super) fn suite_coverage_lines(&self) -> Vec<(&'static str, String)> {
        let Some(suite) = &self.suite else { return Vec::new() };
        let mut lines = vec![("tested", self.describe_totals(suite))];
        lines.extend(self.upgrade_coverage_line());
        lines.extend(self.baseline_coverage_line());
        let mut add_line = |prefix: &str, items: Vec<String>| {
            lines.extend((!items.is_empty()).then(|| ("tested", format!("{prefix}{}", items.join(", ")))));
        };
        add_line("", self.checked_features());
        let mut option_ranges = Suite::options(self.executed_scenarios().map(|(subject, _)| subject));
        self.unchecked_features()
            .filter_map(|feature| feature.enabling_option)
            .for_each(|name| _ = option_ranges.remove(name));
        add_line("options drawn from ", describe_option_ranges(option_ranges).collect());
        if self.is_whole_suite() {
            lines.extend(self.unreached_coverage_targets().into_iter().map(|line| ("not reached", line)));
            lines.extend(self.unexercised_check_notes().into_iter().map(|line| ("not tested", line)));
        }
        lines.extend(suite.not_tested.iter().map(CoverageGap::line));
        lines
    }

    pub(super) fn executed_scenarios(&self) -> impl Iterator<Item = (&Subject, &Summary)> {
        self.record.results().into_iter().filter(|(_, summary)| summary.totals.runs > 0)
    }

    fn describe_totals(&self, suite: &Suite) -> String {
        let totals = sum_totals(&self.record.summaries);
        let project_scenarios = self
            .executed_scenarios()
            .filter(|(subject, _)| !subject.scenario.name().starts_with("suite-"))
            .count();
        let project_count_suffix = if project_scenarios == 0 {
            String::new()
        } else {
            format!(" ({} from the project)", format_number(project_scenarios as u64))
        };
        let seed_suffix = match suite.first_seed.as_str() {
            "1" => String::new(),
            seed => format!(", --first-seed {seed}"),
        };
        format!(
            "{}{project_count_suffix}, {}, {}, {} (profile {}{seed_suffix})",
            pluralize(self.executed_scenarios().count() as u64, "scenario"),
            pluralize(totals.steps, "step"),
            pluralize(totals.faults, "fault"),
            pluralize(totals.commits, "client command"),
            suite.profile,
        )
    }

    /// Lists the situations that no run produced: notable events such as a split vote (coverage
    /// markers), a completed leadership transfer or membership change, and `sometimes` conditions.
    fn unreached_coverage_targets(&self) -> Vec<String> {
        let coverage_marker_counts = sum_totals(&self.record.summaries).markers;
        let mut admin_request_counts = AdminCounts::default();
        self.executed_scenarios().for_each(|(_, summary)| admin_request_counts.merge(&summary.admin_counts));
        let mut targets = Vec::new();
        for ((name, description), (_, count)) in all_markers().zip(coverage_marker_counts.named_counts()) {
            // Without a membership change, no log has a configuration to remove.
            let is_possible = name != "configuration_truncated" || admin_request_counts.changes.asked > 0;
            if count == 0 && is_possible {
                let (first, rest) = description.trim_end_matches('.').split_at(1);
                targets.push(format!("a run in which {}{rest} ({name})", first.to_lowercase()));
            }
        }
        for (label, counts) in [
            ("leadership transfer", admin_request_counts.transfers),
            ("membership change", admin_request_counts.changes),
        ] {
            targets.extend((counts.asked > 0 && counts.done == 0).then(|| format!("a completed {label}")));
        }
        for (subject, summary) in
            self.executed_scenarios().filter(|(subject, _)| !subject.requires_expectations())
        {
            let unmet_expectations = summary.expectations.iter().filter(|(_, counts)| counts.met == 0);
            let unmet_expectations =
                unmet_expectations.map(|((_, expectation), _)| expectation).filter(|expectation| {
                    matches!(expectation.kind(), ExpectationKind::Condition(Quantifier::Sometimes))
                });
            targets
                .extend(unmet_expectations.map(|expectation| format!("`{expectation}` in {}", subject.name)));
            let mut idle_actions = summary.effects.iter().flat_map(|effects| &effects.no_effect);
            if idle_actions.any(|action| {
                matches!(action.place, ActionPlace::Timeline(_)) && action.reason == NoEffect::NeverDue
            }) && !subject.requires_faults()
            {
                targets.push(format!("the end of the timeline of {}", subject.name));
            }
        }
        targets
    }
}
