//! Compares how often each known failure occurred in a suite with how often it was recorded.
//!
//! Two bugs can have the same cause. A new one then shows only as more failing runs.

use crate::outcome::failure_kinds::Kind;
use crate::outcome::test_report::exemptions::RECORD;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::headline::{Severity, detail, fail_line, replay};
use crate::text::format::{counted, grouped, printable};
use crate::text::styled::Page;
use whitewater_check::exemptions::{Frequency, KnownFailure};

/// Every required scenario runs at least once, so below this budget the number of runs shrinks by less than the budget.
const MIN_BUDGET: u64 = 900_000;

/// The most runs that may match an entry in a suite with this budget.
///
/// Both counts are samples, so the limit is three standard deviations of their difference above the expected count,
/// and two runs more for the smallest counts. Budgets weight the scenarios a little differently, so it is also at
/// least a quarter above that count.
pub(super) fn limit(recorded: Frequency, budget: u64) -> u64 {
    /// Counts are in thousandths of a run.
    const UNIT: u128 = 1_000;
    let (now, then) = (budget.max(MIN_BUDGET.min(recorded.budget)), recorded.budget.max(1));
    let (now, then) = (u128::from(now), u128::from(then));
    let scaled = |count: u128| count.saturating_mul(now) / then;
    let expected = scaled(u128::from(recorded.runs) * UNIT);
    // A failure that the recorded suite missed may still occur a few times in a much larger one.
    let sampled = scaled(u128::from(recorded.runs.max(1)) * UNIT);
    let deviation = sampled.saturating_add(scaled(sampled)).saturating_mul(UNIT).isqrt();
    let limit = expected.saturating_add((3 * deviation + 2 * UNIT).max(expected / 4));
    u64::try_from(limit / UNIT).unwrap_or(u64::MAX)
}

impl TestReport {
    /// The most runs that may match an entry. `None` if it has no frequency, or if this is not a suite.
    pub(super) fn limit_of(&self, known: &KnownFailure) -> Option<u64> {
        // While the list is recorded, the counts replace the old ones.
        let suite = self.suite.as_ref().filter(|_| !self.exemptions.accepts_all())?;
        Some(limit(known.recorded?, suite.budget()))
    }

    /// The known failures that matched clearly more runs than were recorded.
    pub(super) fn too_frequent(&self) -> impl Iterator<Item = (&KnownFailure, Kind)> {
        self.known_failures().into_iter().filter_map(|known| {
            let (count, limit) = (self.causes.known.get(&known.cause)?, self.limit_of(known)?);
            let recorded = known.recorded.filter(|_| count.runs > limit)?;
            let fact = format!(
                "`{}` matched {}, and at most {} may: its entry records {} with a budget of {}",
                printable(&known.cause.to_string()),
                counted(count.runs, "run"),
                grouped(limit),
                counted(recorded.runs, "run"),
                counted(recorded.budget, "step"),
            );
            let title = "known failure is more frequent than recorded".to_owned();
            let mut kind = Kind::new(Status::of_failure(known.cause.property()), title, fact);
            kind.facts.push(format!("A new bug may have the same cause. If not, run `{RECORD}`."));
            kind.replay = count.example.as_ref().and_then(|(seed, name)| {
                let subject = self.record.subjects.iter().find(|one| one.scenario.name() == name)?;
                Some(subject.repeat(*seed, "--no-known-failures"))
            });
            Some((known, kind))
        })
    }

    /// The text of [`TestReport::too_frequent`].
    pub(super) fn frequency_failures(&self) -> impl Iterator<Item = (Severity, Page)> {
        self.too_frequent().map(|(known, kind)| {
            let mut page = fail_line(&kind.title, "");
            kind.facts.into_iter().for_each(|fact| _ = page.append(detail(fact)));
            kind.replay.iter().for_each(|command| _ = page.append(replay(command)));
            (Severity::of(known.cause.property()), page)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_scales_with_the_budget_and_tightens_with_the_count() {
        let (default, ci) = (900_000, 9_000_000);
        for (runs, then, now, expected) in [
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
            assert_eq!(limit(Frequency::new(runs, then), now), expected, "{runs} runs in {then}, now {now}");
        }
    }
}
