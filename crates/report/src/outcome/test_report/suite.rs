//! What `whitewater test` adds to a report: what was tested, what was not, and whether that supports a pass.

use crate::outcome::test_report::TestReport;
use crate::sections::headline::Severity;
use crate::sections::totals::sum;
use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::group::Group;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::internal::exercised::Check;
use whitewater_check::markers::Marker;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::administered::Orders;
use whitewater_sim::internal::ExpectationKind;

/// The scenario whose clients only read.
const READS: &str = "suite/reads";

/// How `whitewater test` chose its runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suite {
    profile: String,
    budget: u64,
    /// A decimal string, like every seed in JSON.
    first_seed: String,
    not_tested: Vec<Gap>,
    /// Whether `--only` left scenarios out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    filtered: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Gap {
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

    /// Records something that is not tested, and how to get it tested.
    pub fn omit(&mut self, what: impl Into<String>, remedy: impl Into<String>) {
        self.not_tested.push(Gap { what: what.into(), remedy: remedy.into() });
    }

    /// The positions of the groups that a suite explains: the shortest run of each property, worst first.
    #[must_use]
    pub fn examples(groups: &[Group]) -> Vec<usize> {
        let mut ranked: Vec<_> = groups.iter().zip(0..).filter(|one| !one.0.is_unmet_expectation()).collect();
        ranked
            .sort_by_key(|(one, _)| (Reverse(Severity::of(one.property)), one.step, &one.scenario, one.seed));
        let mut seen = BTreeSet::new();
        ranked.into_iter().filter(|(one, _)| seen.insert(one.property)).map(|(_, place)| place).collect()
    }

    /// The lowest and highest value of each option that these scenarios give to their system.
    #[must_use]
    pub fn options<'a>(subjects: impl Iterator<Item = &'a Subject>) -> BTreeMap<String, (u64, u64)> {
        let mut ranges = BTreeMap::new();
        for subject in subjects {
            for choice in subject.scenario.choices() {
                let other = subject.asked.overrides.system.as_ref().filter(|name| **name != choice.name);
                for (name, value) in other.map(|name| choice.moved_to(name)).unwrap_or(choice).options {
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
        self.omit(counted(scenarios, "other scenario"), "run without --only");
    }
}

impl TestReport {
    /// Makes this the report of a suite. The budget decides how many seeds run, so a `sometimes` that no seed
    /// meets is reported as not reached instead of failing.
    pub fn set_suite(&mut self, suite: Suite) {
        self.suite = Some(suite);
        for Summary { expectations, bounds, .. } in &mut self.record.summaries {
            for ((place, _), counts) in expectations {
                counts.over_seeds &= bounds.contains_key(place);
            }
        }
    }

    /// After a merge, drops the explanations that a suite on a single machine would not have.
    pub(crate) fn keep_suite_examples(&mut self) {
        let examples = Suite::examples(&self.record.groups);
        for (place, group) in self.record.groups.iter_mut().enumerate() {
            if self.suite.is_some() && !examples.contains(&place) && group.shrunk.is_none() {
                group.story.lines.clear();
            }
        }
    }

    /// Why a whole suite without failures proves too little to pass.
    pub(super) fn missing_evidence(&self) -> Option<String> {
        let summaries = &self.record.summaries;
        let has_failed = summaries.iter().any(|one| one.violated > 0 || one.unmet > 0);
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
        // A run that a known failure ended is neither stalled nor excused, but it did not recover either.
        if !self.ran().any(recovered) || self.never_ran(Check::Recovery) {
            return Some("no run passed the liveness check".to_owned());
        }
        let (subject, summary) = self.ran().find(|(subject, _)| subject.file == READS)?;
        // The scenario's single write rounds down to a throughput of 0.
        let best = summary.measures.get(&Measure::Throughput).and_then(Histogram::greatest).unwrap_or(0);
        let command = subject.again(subject.seeds.first());
        (best == 0).then(|| format!("reads do not complete, even without faults: {command}"))
    }

    /// The closing lines of a suite, each with its label.
    pub(super) fn coverage(&self) -> Vec<(&'static str, String)> {
        let Some(suite) = &self.suite else { return Vec::new() };
        let mut lines = vec![("tested", self.extent(suite))];
        let mut list = |label, before: &str, items: Vec<String>, after: &str| {
            lines
                .extend((!items.is_empty()).then(|| (label, format!("{before}{}{after}", items.join(", ")))));
        };
        let range = |(name, (min, max))| match min == max {
            true => format!("{name}={min}"),
            false => format!("{name}={min}..{max}"),
        };
        list("tested", "", self.checked_features(), "");
        let mut options = Suite::options(self.ran().map(|(subject, _)| subject));
        self.unchecked_features()
            .filter_map(|feature| feature.option)
            .for_each(|name| _ = options.remove(name));
        list("tested", "options drawn from ", options.into_iter().map(range).collect(), "");
        if self.is_whole_suite() {
            list("not reached", "", self.not_reached(), "");
            lines.extend(self.unchecked().into_iter().map(|line| ("not tested", line)));
        }
        lines.extend(
            suite.not_tested.iter().map(|gap| ("not tested", format!("{}; {}", gap.what, gap.remedy))),
        );
        lines
    }

    pub(super) fn ran(&self) -> impl Iterator<Item = (&Subject, &Summary)> {
        self.record.results().into_iter().filter(|(_, summary)| summary.totals.runs > 0)
    }

    fn extent(&self, suite: &Suite) -> String {
        let totals = sum(&self.record.summaries);
        let own = self.ran().filter(|(subject, _)| !subject.scenario.name().starts_with("suite-")).count();
        let own =
            if own == 0 { String::new() } else { format!(" ({} from the project)", grouped(own as u64)) };
        let seed = match suite.first_seed.as_str() {
            "1" => String::new(),
            seed => format!(", --first-seed {seed}"),
        };
        format!(
            "{}{own}, {}, {}, {} (profile {}{seed})",
            counted(self.ran().count() as u64, "scenario"),
            counted(totals.steps, "step"),
            counted(totals.faults, "fault"),
            counted(totals.commits, "client command"),
            suite.profile,
        )
    }

    /// The coverage markers, administrative requests and `sometimes` goals that no run reached.
    fn not_reached(&self) -> Vec<String> {
        let markers = sum(&self.record.summaries).markers;
        let missed = Marker::ALL.into_iter().filter(|marker| markers.count(*marker) == 0);
        let mut goals: Vec<String> = missed.map(|marker| marker.name().to_owned()).collect();
        let mut orders = Orders::default();
        self.ran().for_each(|(_, summary)| orders.merge(&summary.orders));
        for (what, counts) in
            [("leadership transfer", orders.transfers), ("membership change", orders.changes)]
        {
            goals.extend((counts.asked > 0 && counts.done == 0).then(|| format!("a completed {what}")));
        }
        for (subject, summary) in self.ran() {
            let unmet = summary.expectations.iter().filter(|(_, counts)| counts.met == 0);
            let unmet = unmet.map(|((_, what), _)| what).filter(|what| {
                matches!(ExpectationKind::of(what), ExpectationKind::Condition(Quantifier::Sometimes, _))
            });
            goals.extend(unmet.map(|what| format!("`{what}` in {}", subject.name)));
        }
        goals
    }
}
