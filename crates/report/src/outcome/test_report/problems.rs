//! Problems that fail a command but appear in no scenario's summary: saved failures that still
//! reproduce, hung runs and missing runs.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::sections::headline::heading;
use crate::subject::quoted;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::shard::Shard;

impl TestReport {
    /// Returns all problems that are not part of a scenario's summary.
    pub(crate) fn problems(&self) -> Vec<FailureItem> {
        let saved = self.record.earlier.iter().filter(|failure| failure.fate == RetryResult::Fails);
        let hung = self.record.hung.iter().map(|hung| self.hang_item(hung));
        let regressions = self.regressions.iter().flat_map(Regressions::problems);
        saved
            .map(|failure| self.saved_failure_item(failure))
            .chain(regressions)
            .chain(hung)
            .chain(self.too_frequent().map(|(_, item)| item))
            .chain(self.incompleteness())
            .collect()
    }

    fn saved_failure_item(&self, saved: &RetriedFailure) -> FailureItem {
        let evidence = self.evidence.get(&saved.capsule).map_or("still reproduces", String::as_str);
        let fact = format!("{}: {evidence}", heading(saved.property));
        FailureItem {
            capsule: Some(saved.path.clone()),
            replay: Some(format!("{} replay {}", self.record.command_prefix(), quoted(&saved.path))),
            ..FailureItem::new(
                Status::of_failure(saved.property),
                format!("saved failure {}", saved.capsule),
                fact,
            )
        }
    }

    fn hang_item(&self, HungRun { scenario, seed, .. }: &HungRun) -> FailureItem {
        let subject = self.record.subjects.iter().find(|subject| subject.file == *scenario);
        let title = format!("seed {seed} of {scenario} hung");
        FailureItem {
            replay: subject.map(|subject| subject.rerun_command(*seed, "")),
            ..FailureItem::new(Status::Violated, title, "a step did not return".to_owned())
        }
    }

    /// Returns a problem if too little was tested for the command to pass.
    pub(super) fn incompleteness(&self) -> Option<FailureItem> {
        let shards = &self.record.shards;
        let missing =
            if self.scope == Shard::WHOLE { shards.of.saturating_sub(shards.done.len() as u64) } else { 0 };
        let unfinished = self.unfinished_runs().filter(|runs| *runs > 0).count() as u64;
        let (status, fact) = if self.interrupted {
            (Status::Interrupted, "the command did not finish".to_owned())
        } else if missing > 0 {
            (
                Status::Incomplete,
                format!(
                    "{} of {} missing or incomplete",
                    format_number(missing),
                    pluralize(shards.of, "shard")
                ),
            )
        } else if unfinished > 0 && self.failed_fast {
            (Status::Incomplete, "stopped at the first failure (--fail-fast)".to_owned())
        } else if unfinished > 0 && self.record.timed && self.record.hung.is_empty() {
            (
                Status::Incomplete,
                format!("{} did not run within the time limit (--for)", pluralize(unfinished, "scenario")),
            )
        } else if unfinished > 0 {
            (Status::Incomplete, format!("{} did not finish", pluralize(unfinished, "scenario")))
        } else if let Some(shortfall) = self
            .regressions
            .as_ref()
            .and_then(|regressions| regressions.incompleteness(self.scope == Shard::WHOLE))
        {
            shortfall
        } else if self.status_of_scenarios() == Status::NothingRan {
            (Status::NothingRan, "every scenario was skipped".to_owned())
        } else {
            (Status::Incomplete, self.vacuous_reason()?)
        };
        Some(FailureItem::new(status, "not everything was tested".to_owned(), fact))
    }
}
