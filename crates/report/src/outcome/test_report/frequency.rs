//! Compares how often each known failure occurs with the frequency recorded for it in `whitewater.toml`.
//!
//! A new bug can match an existing entry. Its only symptom is then a higher number of failing runs. And an entry that
//! outlives its bug would hide the return of that bug.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::suite_version::{SUITE_VERSION, counted_in_suite, first_suite_version};
use crate::outcome::test_report::{Regression, RegressionStatus, Status, TestReport};
use crate::sections::exemptions::describe_cause;
use crate::sections::headline::{Severity, detail_line, fail_line, replay_line};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::StyledText;
use whitewater_campaign::summary::Summary;
use whitewater_check::exemptions::{Cause, ExemptionSource, FailureFrequency, KnownFailure};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// The lower bound on the step budget (total simulation steps) in `max_matching_runs`. Every
/// required scenario runs at least once, so a smaller budget does not give proportionally fewer
/// runs.
const MIN_STEP_BUDGET: u64 = 900_000;

/// Before this version, the suite for external programs had fewer and longer runs, and so counted up to this many times
/// fewer failures.
const FIRST_VERSION_WITH_SHORT_RUNS: u64 = 3;
const OUTDATED_FREQUENCY_FACTOR: u64 = 10;

/// Returns the maximum number of runs that may match a known failure in a suite with this budget.
///
/// The expected count is the recorded count, scaled to the new budget. The recorded and the new
/// count are both random samples, so the limit adds a margin to the expected count: three standard
/// deviations of the difference between the two samples, plus two runs to cover very small counts.
/// The margin is at least 25% of the expected count, because different budgets weight the scenarios
/// slightly differently.
pub(super) fn max_matching_runs(recorded_frequency: FailureFrequency, step_budget: u64) -> u64 {
    /// The fixed-point scale: run counts in this function are in thousandths of a run.
    const MILLIRUNS_PER_RUN: u128 = 1_000;
    let (new_budget, recorded_budget) =
        (step_budget.max(MIN_STEP_BUDGET.min(recorded_frequency.budget)), recorded_frequency.budget.max(1));
    let (new_budget, recorded_budget) = (u128::from(new_budget), u128::from(recorded_budget));
    let scale_to_budget = |count: u128| count.saturating_mul(new_budget) / recorded_budget;
    let expected_count = scale_to_budget(u128::from(recorded_frequency.runs) * MILLIRUNS_PER_RUN);
    // Compute the variance from at least one run: a failure with zero recorded runs may still occur
    // a few times in a much larger suite.
    let nonzero_expected_count =
        scale_to_budget(u128::from(recorded_frequency.runs.max(1)) * MILLIRUNS_PER_RUN);
    let std_deviation = nonzero_expected_count
        .saturating_add(scale_to_budget(nonzero_expected_count))
        .saturating_mul(MILLIRUNS_PER_RUN)
        .isqrt();
    let limit =
        expected_count.saturating_add((3 * std_deviation + 2 * MILLIRUNS_PER_RUN).max(expected_count / 4));
    u64::try_from(limit / MILLIRUNS_PER_RUN).unwrap_or(u64::MAX)
}

/// Returns true if chance does not explain that a failure with this frequency is absent from a test with this budget.
#[must_use]
pub fn is_absence_significant(recorded: FailureFrequency, budget: u64) -> bool {
    const MAX_CHANCE: f64 = 0.001;
    // If the failure were still as frequent, each of its runs would have fallen into the recording with this probability.
    let share = recorded.budget as f64 / (recorded.budget as f64 + budget as f64);
    share.powf(recorded.runs as f64) < MAX_CHANCE
}

impl TestReport {
    pub(super) fn known_failure_items(&self) -> Vec<Item> {
        let to_item = |known: &KnownFailure| {
            let request =
                ItemKind::KnownFailure.named(format!("known failure `{}`", describe_cause(&known.cause)));
            if let Some(problem) = self.excess_of(known) {
                return request.with_problem(problem);
            }
            match self.known_failure_occurrences(known) {
                None if self.is_fixed(known) => request.undecided(
                    "it no longer occurs, so its entry would hide the bug's return; remove it with",
                    Some(self.record_command("--record-known-failures")),
                ),
                None if let Some(budget) = self.budget_that_missed_uncounted(known) => request.undecided(
                    format!(
                        "it did not occur, and its entry would hide any number of such failures. If it is rare, add \
                         `runs = 0` and `budget = {budget}` to the entry; if its bug is fixed, remove it with"
                    ),
                    Some(self.record_command("--record-known-failures")),
                ),
                None => request.set_aside("did not occur in these runs"),
                Some(count) if count.runs == 0 => request.set_aside("occurred in a saved failure"),
                Some(count) => request.set_aside(format!("occurred in {}", pluralize(count.runs, "run"))),
            }
        };
        self.known_failures().into_iter().map(to_item).collect()
    }

    /// The budget of this test, if it has run everything in which a known failure is expected.
    fn comparable_budget(&self, known: &KnownFailure) -> Option<u64> {
        let budget = self.frequency_of(&known.cause, 0)?.budget;
        // Another profile may skip the scenarios in which it occurs, and `--set` may rule out its faults.
        let skips_scenarios = self.suite.as_ref().is_some_and(|suite| !suite.skipped.is_empty());
        let is_comparable = self.has_counted_all_runs(&known.cause)
            && !(self.interrupted || self.exemptions.accepts_all_causes())
            && self.record.subjects.iter().all(|subject| subject.asked.settings.is_empty())
            && counted_in_suite(known).is_none_or(|version| version == SUITE_VERSION)
            && (known.recorded.is_none_or(|recorded| recorded.budget == budget) || !skips_scenarios);
        is_comparable.then_some(budget)
    }

    /// The budget of this test, if an absent entry of the project file has no counts and the test could have supplied them.
    fn budget_that_missed_uncounted(&self, known: &KnownFailure) -> Option<u64> {
        let is_uncounted = known.recorded.is_none() && known.source == ExemptionSource::Project;
        self.comparable_budget(known).filter(|budget| is_uncounted && *budget >= MIN_STEP_BUDGET)
    }

    /// Returns true if the absence of a known failure shows that its bug is fixed.
    pub(super) fn is_fixed(&self, known: &KnownFailure) -> bool {
        let Some(budget) = self.comparable_budget(known) else { return false };
        // An entry without a count says only that its failure has occurred, so its absence alone proves nothing.
        let recorded = known.recorded.unwrap_or(FailureFrequency::new(1, budget));
        // A rare failure is often absent by chance, but its regression keeps failing until the bug is fixed.
        let has_passed = |test: &Regression| {
            test.status == RegressionStatus::Passed
                && test.recorded.as_deref() == Some(known.cause.property().name())
        };
        let is_confirmed = recorded.runs > 0
            && budget >= recorded.budget
            && self.known_failures().iter().all(|other| self.known_failure_occurrences(other).is_none())
            && self.regressions.iter().flat_map(|regressions| &regressions.results).any(has_passed);
        is_confirmed || is_absence_significant(recorded, budget)
    }

    /// The runs with a known failure that count towards its limit. With `--for`, a scenario may have had more runs than the
    /// budget pays for, and its count is scaled down to those.
    fn runs_within_budget(&self, cause: &Cause, runs: u64) -> u64 {
        let scale = |count: u64, budgeted: u64, finished: u64| {
            count as f64 * (budgeted as f64 / finished.max(1) as f64).min(1.0)
        };
        if !self.record.timed {
            return runs;
        }
        if let Some(results) = self.component_of(cause) {
            return scale(runs, results.budgeted_runs.unwrap_or(0), results.total_runs().finished()) as u64;
        }
        let of_scenario = |(subject, summary): (&Subject, &Summary)| {
            let name = subject.scenario.name();
            let count = self.causes.by_scenario.get(&(name.to_owned(), cause.clone()))?;
            // A scenario with a fixed seed has the same run under any limit.
            let budgeted = self.suite.as_ref()?.budgeted_runs.get(name).copied().unwrap_or(1);
            Some(scale(*count, budgeted, summary.totals.runs))
        };
        self.executed_scenarios().filter_map(of_scenario).sum::<f64>() as u64
    }

    /// Returns how many runs may match a known failure before the command fails. `None` if the project
    /// file records no frequency for it, or if the command is not `whitewater test`.
    pub(super) fn known_failure_run_limit(&self, known: &KnownFailure) -> Option<u64> {
        // No limit applies while known failures are being recorded: the new counts replace the old.
        let current = self.frequency_of(&known.cause, 0).filter(|_| !self.exemptions.accepts_all_causes())?;
        let mut recorded = known.recorded?;
        if self.was_counted_in_long_runs(known) {
            recorded.runs = recorded.runs.max(1).saturating_mul(OUTDATED_FREQUENCY_FACTOR);
        }
        Some(max_matching_runs(recorded, current.budget))
    }

    fn was_counted_in_long_runs(&self, known: &KnownFailure) -> bool {
        let is_program = self.record.subjects.first().is_some_and(|subject| {
            let system = subject.asked.overrides.system.clone();
            system.unwrap_or_else(|| subject.scenario.plan(1).system.name) == EXTERNAL_SYSTEM
        });
        is_program && counted_in_suite(known).is_some_and(|version| version < FIRST_VERSION_WITH_SHORT_RUNS)
    }

    /// The known failures that were counted in another version of the suite. Only `test` uses the counts, unless it records them.
    fn stale_known_failures(&self) -> Vec<&KnownFailure> {
        let uses_counts =
            (self.suite.is_some() || self.regressions.is_some()) && !self.exemptions.accepts_all_causes();
        let is_stale =
            |known: &&KnownFailure| counted_in_suite(known).is_some_and(|version| version != SUITE_VERSION);
        self.known_failures().into_iter().filter(|known| uses_counts && is_stale(known)).collect()
    }

    /// The new causes that no check could report when the known failures were listed.
    fn causes_of_newer_checks(&self) -> Vec<&Cause> {
        let min_version = |known: &KnownFailure| {
            counted_in_suite(known).unwrap_or(1).max(first_suite_version(&known.cause))
        };
        let Some(version) = self.known_failures().into_iter().map(min_version).max() else {
            return Vec::new();
        };
        self.causes.new.keys().filter(|cause| first_suite_version(cause) > version).collect()
    }

    /// Notes on known failures that an upgrade has outdated.
    pub(super) fn outdated_known_failure_notes(&self) -> Vec<String> {
        let command = self.record_command("--record-known-failures");
        let describe = |cause: &Cause| {
            format!(
                "the check behind `{}` is newer than your known failures, so the bug may be an old one; if so, run `{command}`",
                describe_cause(cause)
            )
        };
        let mut notes = Vec::from_iter(self.causes_of_newer_checks().into_iter().map(describe));
        let stale = self.stale_known_failures();
        if !stale.is_empty() {
            let effect = if stale.iter().any(|known| self.was_counted_in_long_runs(known)) {
                format!("up to {OUTDATED_FREQUENCY_FACTOR} times as many runs may match")
            } else {
                "the limits may be wrong".to_owned()
            };
            let count = pluralize(stale.len() as u64, "known failure");
            notes.push(format!("another version of the suite counted {count}, so {effect}; run `{command}`"));
        }
        notes
    }

    /// The same in short, for the result line.
    pub(super) fn outdated_known_failure_details(&self) -> impl Iterator<Item = String> {
        let newer_count = self.causes_of_newer_checks().len() as u64;
        let stale_count = self.stale_known_failures().len() as u64;
        let newer = (newer_count > 0).then(|| {
            format!("{} from a check newer than the known failures", pluralize(newer_count, "cause"))
        });
        let stale =
            (stale_count > 0).then(|| format!("stale counts in {}", pluralize(stale_count, "known failure")));
        newer.into_iter().chain(stale)
    }

    /// Returns the known failures that matched significantly more runs than were recorded.
    pub(super) fn too_frequent_known_failures(&self) -> impl Iterator<Item = (&KnownFailure, FailureItem)> {
        self.known_failures().into_iter().filter_map(|known| Some((known, self.excess_of(known)?)))
    }

    fn excess_of(&self, known: &KnownFailure) -> Option<FailureItem> {
        let occurrences = self.causes.known.get(&known.cause)?;
        let limit = self.known_failure_run_limit(known)?;
        let counted_runs = self.runs_within_budget(&known.cause, occurrences.runs);
        let recorded_frequency = known.recorded.filter(|_| counted_runs > limit)?;
        let scaled = if counted_runs < occurrences.runs {
            format!(" ({} at the profile's budget)", format_number(counted_runs))
        } else {
            String::new()
        };
        let message = format!(
            "`{}` matched {}{scaled}, and at most {} may: its entry records {} with a budget of {}",
            describe_cause(&known.cause),
            pluralize(occurrences.runs, "run"),
            format_number(limit),
            pluralize(recorded_frequency.runs, "run"),
            pluralize(recorded_frequency.budget, "step"),
        );
        let title = "known failure is more frequent than recorded".to_owned();
        let mut item = FailureItem::new(Status::of_failure(known.cause.property()), title, message);
        let has_settings = self.record.subjects.iter().any(|subject| !subject.asked.settings.is_empty());
        item.details.push(if has_settings {
            "--set may have made it more frequent, or a new bug may have the same cause. Test without --set to tell.".to_owned()
        } else {
            let command = self.record_command("--record-known-failures");
            format!("A new bug may have the same cause. If not, run `{command}`.")
        });
        item.replay_command = occurrences.example.as_ref().and_then(|(seed, name)| {
            if let Some(results) = self.component_of(&known.cause) {
                return Some(format!("{} why {} --seed {seed}", results.command, printable(name)));
            }
            let subject = self.record.subjects.iter().find(|subject| subject.scenario.name() == name)?;
            Some(subject.rerun_command(*seed, "--no-known-failures"))
        });
        Some(item)
    }

    /// Formats a failure section for each known failure that occurred more often than its limit allows.
    pub(super) fn over_limit_failure_sections(&self) -> impl Iterator<Item = (Severity, StyledText)> {
        self.too_frequent_known_failures().map(|(known, item)| {
            let mut text = fail_line(&item.title, "");
            item.details.into_iter().for_each(|line| _ = text.append(detail_line(line)));
            item.replay_command.iter().for_each(|command| _ = text.append(replay_line(command)));
            (Severity::from_property(known.cause.property()), text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_failure_run_limit_scales_with_step_budget_and_recorded_runs() {
        let (default_budget, ci_budget) = (900_000, 9_000_000);
        for (runs, recorded_budget, new_budget, expected_limit) in [
            (0, default_budget, default_budget, 6),
            (3, default_budget, default_budget, 12),
            (30, ci_budget, default_budget, 10),
            (30, ci_budget, ci_budget, 55),
            (1, ci_budget, default_budget, 3),
            (30, ci_budget, 1_000, 10),
            (3, default_budget, ci_budget, 86),
            (12, 30_000, 30_000, 28),
            (12, 30_000, default_budget, 678),
            (4_000, ci_budget, ci_budget, 5_000),
            (u64::MAX, 1, u64::MAX, u64::MAX),
        ] {
            assert_eq!(
                max_matching_runs(FailureFrequency::new(runs, recorded_budget), new_budget),
                expected_limit,
                "{runs} runs in {recorded_budget}, now {new_budget}"
            );
        }
    }
}
