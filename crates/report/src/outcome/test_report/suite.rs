//! The coverage section of `whitewater test`: what was tested, what was not, and whether that is
//! enough to pass.

use crate::outcome::test_report::TestReport;
use crate::sections::headline::Severity;
use crate::sections::totals::sum;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::internal::exercised::Check;
use whitewater_check::markers::Marker;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::internal::ExpectationKind;

/// The scenario whose clients only read.
const READS_SCENARIO: &str = "suite/reads";

/// The settings of a `whitewater test` run: profile, step budget, first seed and coverage gaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suite {
    profile: String,
    budget: u64,
    /// A decimal string, like every seed in JSON.
    first_seed: String,
    not_tested: Vec<CoverageGap>,
    /// Whether `--only` left scenarios out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    filtered: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct CoverageGap {
    what: String,
    remedy: String,
}

impl Suite {
    /// A suite that omits nothing. The budget is in steps.
    #[must_use]
    pub fn new(profile: &str, budget: u64, first_seed: u64) -> Self {
        let (profile, first_seed) = (profile.to_owned(), first_seed.to_string());
        Self { profile, budget, first_seed, not_tested: Vec::new(), filtered: false }
    }

    pub(super) fn budget(&self) -> u64 {
        self.budget
    }

    pub(super) fn is_filtered(&self) -> bool {
        self.filtered
    }

    /// Records a coverage gap: what is not tested, and how to get it tested.
    pub fn omit(&mut self, feature: impl Into<String>, remedy: impl Into<String>) {
        self.not_tested.push(CoverageGap { what: feature.into(), remedy: remedy.into() });
    }

    /// Returns the indexes of the failure groups to explain: the shortest run for each property, worst
    /// first.
    #[must_use]
    pub fn example_indexes(groups: &[FailureGroup]) -> Vec<usize> {
        let mut ranked: Vec<_> =
            groups.iter().zip(0..).filter(|pair| !pair.0.is_unmet_expectation()).collect();
        ranked.sort_by_key(|(group, _)| {
            (Reverse(Severity::from_property(group.property)), group.step, &group.scenario, group.seed)
        });
        let mut properties = BTreeSet::new();
        ranked
            .into_iter()
            .filter(|(group, _)| properties.insert(group.property))
            .map(|(_, index)| index)
            .collect()
    }

    /// The lowest and highest value of each option that these scenarios give to their system.
    #[must_use]
    pub fn options<'a>(subjects: impl Iterator<Item = &'a Subject>) -> BTreeMap<String, (u64, u64)> {
        let mut ranges = BTreeMap::new();
        for subject in subjects {
            for choice in subject.scenario.system_configs() {
                let other = subject.asked.overrides.system.as_ref().filter(|name| **name != choice.name);
                for (name, value) in other.map(|name| choice.for_system(name)).unwrap_or(choice).options {
                    let name = name.rsplit('.').next().unwrap_or_default().to_owned();
                    let (min, max) = ranges.entry(name).or_insert((value, value));
                    (*min, *max) = (value.min(*min), value.max(*max));
                }
            }
        }
        ranges
    }
}

/// The methods of a [`Suite`] that only the command uses.
pub trait SuiteExt {
    /// Records that `--only` left out this many scenarios.
    fn filter(&mut self, scenarios: u64);
}

impl SuiteExt for Suite {
    fn filter(&mut self, scenarios: u64) {
        self.filtered = true;
        self.omit(pluralize(scenarios, "other scenario"), "run without --only");
    }
}

impl TestReport {
    /// Makes this the report of a suite. The budget decides how many seeds run, so a `sometimes` that no seed
    /// meets is reported as not reached instead of failing.
    pub fn set_suite(&mut self, suite: Suite) {
        self.suite = Some(suite);
        for Summary { expectations, bounds, .. } in &mut self.record.summaries {
            for ((index, _), counts) in expectations {
                counts.over_seeds &= bounds.contains_key(index);
            }
        }
    }

    /// After a merge, drops the explanations that a suite on a single machine would not have.
    pub(crate) fn keep_suite_examples(&mut self) {
        let examples = Suite::example_indexes(&self.record.groups);
        for (index, group) in self.record.groups.iter_mut().enumerate() {
            if self.suite.is_some() && !examples.contains(&index) && group.shrunk.is_none() {
                group.story.lines.clear();
            }
        }
    }

    /// Returns why an unsharded suite without failures is too vacuous to pass, or `None` if it is not.
    pub(super) fn vacuous_reason(&self) -> Option<String> {
        let summaries = &self.record.summaries;
        let has_failed = summaries.iter().any(|summary| summary.violated > 0 || summary.unmet > 0);
        self.suite.as_ref().filter(|_| self.scope == Shard::WHOLE && !has_failed)?;
        let totals = sum(summaries);
        if totals.runs > 0 && self.ended_by_known_failures().map(|(_, runs)| runs).sum::<u64>() >= totals.runs
        {
            return Some("a known failure ended every run".to_owned());
        }
        if totals.commits == 0 {
            return Some("no client operation completed".to_owned());
        }
        let recovered = |(subject, summary): (&Subject, &Summary)| {
            subject.scenario.plan(subject.seeds.first()).settles
                && summary.totals.runs > summary.totals.impossible + summary.totals.stalled
        };
        // A run ended by a known failure counts as neither stalled nor skipped, yet it did not recover.
        if !self.scenarios_run().any(recovered) || self.never_ran(Check::Recovery) {
            return Some("no run passed the liveness check".to_owned());
        }
        let (subject, summary) = self.scenarios_run().find(|(subject, _)| subject.file == READS_SCENARIO)?;
        // The scenario's single write rounds down to a throughput of 0.
        let max_throughput = summary.measures.get(&Measure::Throughput).and_then(Histogram::max).unwrap_or(0);
        let command = subject.reproduce_command(subject.seeds.first());
        (max_throughput == 0).then(|| format!("reads do not complete, even without faults: {command}"))
    }

    /// The closing lines of a suite, each with its label.
    pub(super) fn coverage_lines(&self) -> Vec<(&'static str, String)> {
        let Some(suite) = &self.suite else { return Vec::new() };
        let mut lines = vec![("tested", self.describe_totals(suite))];
        let mut add_line = |label, prefix: &str, items: Vec<String>, suffix: &str| {
            lines.extend(
                (!items.is_empty()).then(|| (label, format!("{prefix}{}{suffix}", items.join(", ")))),
            );
        };
        let range = |(name, (min, max))| match min == max {
            true => format!("{name}={min}"),
            false => format!("{name}={min}..{max}"),
        };
        add_line("tested", "", self.checked_features(), "");
        let mut options = Suite::options(self.scenarios_run().map(|(subject, _)| subject));
        self.unchecked_features()
            .filter_map(|feature| feature.option)
            .for_each(|name| _ = options.remove(name));
        add_line("tested", "options drawn from ", options.into_iter().map(range).collect(), "");
        if self.is_whole_suite() {
            add_line("not reached", "", self.not_reached(), "");
            lines.extend(self.unchecked_notes().into_iter().map(|line| ("not tested", line)));
        }
        lines.extend(
            suite.not_tested.iter().map(|gap| ("not tested", format!("{}; {}", gap.what, gap.remedy))),
        );
        lines
    }

    pub(super) fn scenarios_run(&self) -> impl Iterator<Item = (&Subject, &Summary)> {
        self.record.results().into_iter().filter(|(_, summary)| summary.totals.runs > 0)
    }

    fn describe_totals(&self, suite: &Suite) -> String {
        let totals = sum(&self.record.summaries);
        let project_count = self
            .scenarios_run()
            .filter(|(subject, _)| !subject.scenario.name().starts_with("suite-"))
            .count();
        let project_count = if project_count == 0 {
            String::new()
        } else {
            format!(" ({} from the project)", format_number(project_count as u64))
        };
        let seed = match suite.first_seed.as_str() {
            "1" => String::new(),
            seed => format!(", --first-seed {seed}"),
        };
        format!(
            "{}{project_count}, {}, {}, {} (profile {}{seed})",
            pluralize(self.scenarios_run().count() as u64, "scenario"),
            pluralize(totals.steps, "step"),
            pluralize(totals.faults, "fault"),
            pluralize(totals.commits, "client command"),
            suite.profile,
        )
    }

    /// The coverage markers, administrative requests and `sometimes` goals that no run reached.
    fn not_reached(&self) -> Vec<String> {
        let markers = sum(&self.record.summaries).markers;
        let unreached = Marker::ALL.into_iter().filter(|marker| markers.count(*marker) == 0);
        let mut goals: Vec<String> = unreached.map(|marker| marker.name().to_owned()).collect();
        let mut requests = AdminCounts::default();
        self.scenarios_run().for_each(|(_, summary)| requests.merge(&summary.orders));
        for (label, counts) in
            [("leadership transfer", requests.transfers), ("membership change", requests.changes)]
        {
            goals.extend((counts.asked > 0 && counts.done == 0).then(|| format!("a completed {label}")));
        }
        for (subject, summary) in self.scenarios_run() {
            let unmet = summary.expectations.iter().filter(|(_, counts)| counts.met == 0);
            let unmet = unmet.map(|((_, goal), _)| goal).filter(|goal| {
                matches!(ExpectationKind::of(goal), ExpectationKind::Condition(Quantifier::Sometimes, _))
            });
            goals.extend(unmet.map(|goal| format!("`{goal}` in {}", subject.name)));
        }
        goals
    }
}
