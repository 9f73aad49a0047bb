//! Compares how often each known failure occurred in a suite with how often it was recorded.
//!
//! A new bug can have the same cause as a known failure. It then shows up only as more failing runs.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::exemptions::RECORD_COMMAND;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::headline::{Severity, detail, fail_line, replay_line};
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::StyledText;
use whitewater_check::exemptions::{Frequency, KnownFailure};

/// The smallest step budget to which limits scale down. Every required scenario runs at least once,
/// so below this budget the number of runs is no longer proportional to the budget.
const MIN_BUDGET: u64 = 900_000;

/// Returns the maximum number of runs that may match a known failure in a suite with this budget.
///
/// Both counts are samples, so the limit is three standard deviations of their difference above the expected count,
/// and two runs more for the smallest counts. Budgets weight the scenarios a little differently, so it is also at
/// least a quarter above that count.
pub(super) fn max_matching_runs(recorded: Frequency, budget: u64) -> u64 {
    /// Counts are in thousandths of a run.
    const UNIT: u128 = 1_000;
    let (new_budget, old_budget) = (budget.max(MIN_BUDGET.min(recorded.budget)), recorded.budget.max(1));
    let (new_budget, old_budget) = (u128::from(new_budget), u128::from(old_budget));
    let scaled = |count: u128| count.saturating_mul(new_budget) / old_budget;
    let expected = scaled(u128::from(recorded.runs) * UNIT);
    // A failure that the recorded suite missed may still occur a few times in a much larger one.
    let sampled = scaled(u128::from(recorded.runs.max(1)) * UNIT);
    let deviation = sampled.saturating_add(scaled(sampled)).saturating_mul(UNIT).isqrt();
    let limit = expected.saturating_add((3 * deviation + 2 * UNIT).max(expected / 4));
    u64::try_from(limit / UNIT).unwrap_or(u64::MAX)
}

impl TestReport {
    /// Returns the maximum number of runs that may match a known failure. `None` if it has no recorded
    /// frequency, or if this is not a suite.
    pub(super) fn run_limit(&self, known: &KnownFailure) -> Option<u64> {
        // No limit applies while known failures are being recorded: the new counts replace the old.
        let suite = self.suite.as_ref().filter(|_| !self.exemptions.accepts_all())?;
        Some(max_matching_runs(known.recorded?, suite.budget()))
    }

    /// Returns the known failures that matched significantly more runs than were recorded.
    pub(super) fn too_frequent(&self) -> impl Iterator<Item = (&KnownFailure, FailureItem)> {
        self.known_failures().into_iter().filter_map(|known| {
            let (count, limit) = (self.causes.known.get(&known.cause)?, self.run_limit(known)?);
            let recorded = known.recorded.filter(|_| count.runs > limit)?;
            let fact = format!(
                "`{}` matched {}, and at most {} may: its entry records {} with a budget of {}",
                printable(&known.cause.to_string()),
                pluralize(count.runs, "run"),
                format_number(limit),
                pluralize(recorded.runs, "run"),
                pluralize(recorded.budget, "step"),
            );
            let title = "known failure is more frequent than recorded".to_owned();
            let mut item = FailureItem::new(Status::of_failure(known.cause.property()), title, fact);
            item.facts.push(format!("A new bug may have the same cause. If not, run `{RECORD_COMMAND}`."));
            item.replay = count.example.as_ref().and_then(|(seed, name)| {
                let subject = self.record.subjects.iter().find(|subject| subject.scenario.name() == name)?;
                Some(subject.rerun_command(*seed, "--no-known-failures"))
            });
            Some((known, item))
        })
    }

    /// The text of [`TestReport::too_frequent`].
    pub(super) fn frequency_failures(&self) -> impl Iterator<Item = (Severity, StyledText)> {
        self.too_frequent().map(|(known, item)| {
            let mut text = fail_line(&item.title, "");
            item.facts.into_iter().for_each(|fact| _ = text.append(detail(fact)));
            item.replay.iter().for_each(|command| _ = text.append(replay_line(command)));
            (Severity::from_property(known.cause.property()), text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_limit_scales_with_budget_and_recorded_count() {
        let (default, ci) = (900_000, 9_000_000);
        for (runs, old_budget, new_budget, expected) in [
            (0, default, default, 6),
            (3, default, default, 12),
            (30, ci, default, 10),
            (30, ci, ci, 55),
            (1, ci, default, 3),
            (30, ci, 1_000, 10),
            (3, default, ci, 86),
            (12, 30_000, 30_000, 28),
            (12, 30_000, default, 678),
            (4_000, ci, ci, 5_000),
            (u64::MAX, 1, u64::MAX, u64::MAX),
        ] {
            assert_eq!(
                max_matching_runs(Frequency::new(runs, old_budget), new_budget),
                expected,
                "{runs} runs in {old_budget}, now {new_budget}"
            );
        }
    }
}
