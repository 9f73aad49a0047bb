//! The items that appear in no scenario's summary: saved failures, hung runs and missing runs.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::sections::headline::property_heading;
use crate::subject::shell_quote;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::shard::Shard;
use whitewater_check::property::Property;

impl TestReport {
    pub(super) fn saved_and_hung_items(&self) -> Vec<Item> {
        let saved = self.record.earlier.iter().map(|failure| {
            let request = ItemKind::SavedFailure.named(format!("saved failure {}", failure.capsule));
            match &failure.fate {
                RetryResult::Fails => request.with_problem(self.saved_failure_item(failure)),
                RetryResult::Fixed => request.passed("no longer reproduces"),
                RetryResult::Refused(reason) => request.set_aside(reason),
            }
        });
        let hung = self.record.hung.iter().map(|run| self.hung_run_item(run));
        saved
            .chain(hung.map(|problem| ItemKind::Command.named(problem.title.clone()).with_problem(problem)))
            .collect()
    }

    fn saved_failure_item(&self, failure: &RetriedFailure) -> FailureItem {
        let message = match self.evidence.get(&failure.capsule) {
            // This description says itself whether the failure is a stall or a missed expectation.
            Some(description) if failure.property == Property::Progress => description.clone(),
            description => {
                format!(
                    "{}: {}",
                    property_heading(failure.property),
                    description.map_or("still reproduces", String::as_str)
                )
            }
        };
        FailureItem {
            capsule_path: Some(failure.path.clone()),
            replay_command: Some(format!(
                "{} replay {}",
                self.record.command_prefix(),
                shell_quote(&failure.path)
            )),
            ..FailureItem::new(
                Status::of_failure(failure.property),
                format!("saved failure {}", failure.capsule),
                message,
            )
        }
    }

    fn hung_run_item(&self, HungRun { scenario, seed, .. }: &HungRun) -> FailureItem {
        let subject = self.record.subjects.iter().find(|subject| subject.id() == *scenario);
        let title = format!("seed {seed} of {scenario} hung");
        FailureItem {
            replay_command: subject.map(|subject| subject.rerun_command(*seed, "")),
            ..FailureItem::new(Status::Violated, title, "a step did not return".to_owned())
        }
    }

    /// Returns a failure item if the command cannot pass because not enough was tested: for example,
    /// it was interrupted, shards are missing, or every scenario was skipped.
    pub(super) fn incomplete_testing_failure(&self) -> Option<FailureItem> {
        let shards = &self.record.shards;
        let missing_shards = if self.assigned_shard == Shard::WHOLE {
            shards.of.saturating_sub(shards.done.len() as u64)
        } else {
            0
        };
        let parts = self.parts();
        let has_unfinished_runs =
            parts.iter().filter_map(|part| part.run_counts(self)).any(|runs| runs.unfinished > 0);
        let (status, message) = if self.interrupted {
            (Status::Interrupted, "the command did not finish".to_owned())
        } else if missing_shards > 0 {
            (
                Status::Incomplete,
                format!(
                    "{} of {} missing or incomplete",
                    format_number(missing_shards),
                    pluralize(shards.of, "shard")
                ),
            )
        } else if has_unfinished_runs && self.failed_fast {
            (Status::Incomplete, "stopped at the first failure".to_owned())
        } else {
            // Of several reasons, the first of the worst kind is shown.
            parts
                .iter()
                .rev()
                .filter_map(|part| part.missing_evidence(self))
                .max_by_key(|(status, _)| *status)?
        };
        Some(FailureItem::new(status, "not everything was tested".to_owned(), message))
    }
}
