//! Reports what an upgrade test has covered, and the failures that the old release has alone.

use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::TestReport;
use crate::sections::exemptions::describe_cause;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::shard::Shard;

impl TestReport {
    fn upgrade_runs(&self) -> u64 {
        let scenarios = self.executed_scenarios().filter(|(subject, _)| subject.has_two_releases());
        scenarios.map(|(_, summary)| summary.totals.runs).sum()
    }

    pub(super) fn upgrade_coverage_line(&self) -> Option<(&'static str, String)> {
        let runs = self.upgrade_runs();
        let ending = match self.causes.ended_by_old_release {
            0 => String::new(),
            ended => format!(", of which its own failures ended {}", format_number(ended)),
        };
        (runs > 0).then(|| ("tested", format!("{} with the old release{ending}", pluralize(runs, "run"))))
    }

    /// One note for all failures of the old release, since one bug has many causes.
    pub(super) fn old_release_note(&self) -> Option<String> {
        let causes = &self.causes.old_release;
        let (cause, occurrences) = causes.iter().max_by_key(|(_, occurrences)| occurrences.runs)?;
        let others = match causes.len() as u64 - 1 {
            0 => String::new(),
            count => format!(", and {}", pluralize(count, "other cause")),
        };
        Some(format!(
            "the old release fails by itself, which does not fail the new one: `{}` in {}, such as {}{others}",
            describe_cause(cause),
            pluralize(occurrences.runs, "run"),
            self.example_run(occurrences)?
        ))
    }

    /// An undecided item if those failures have left too little of the upgrade test.
    pub(super) fn old_release_item(&self) -> Option<Item> {
        let ended_runs = Some(self.causes.ended_by_old_release).filter(|runs| *runs > 0)?;
        // Another shard may have the runs that got through.
        (ended_runs > self.upgrade_runs() / 2 && self.assigned_shard == Shard::WHOLE).then(|| {
            ItemKind::Feature.named("the upgrade").undecided(
                "the old release fails by itself, which ended most runs with it; name one that works, or list its failure as known",
                None,
            )
        })
    }
}
