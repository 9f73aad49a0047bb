//! Problems that fail a command but appear in no scenario's summary: saved failures that still
//! reproduce, the components' failures, hung runs and missing runs.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::sections::headline::property_heading;
use crate::subject::shell_quote;
use crate::text::format::{format_number, pluralize};
use whitewater_campaign::shard::Shard;
use whitewater_check::property::Property;

impl TestReport {
    /// Returns all problems that are not part of a scenario's summary.
    pub(crate) fn problems(&self) -> Vec<FailureItem> {
        let failures = self.parts().into_iter().flat_map(|part| part.failures(self));
        failures
            .chain(self.too_frequent_known_failures().map(|(_, item)| item))
            .chain(self.baseline_failures())
            .chain(self.incomplete_testing_failure())
            .collect()
    }

    pub(super) fn saved_and_hung_failures(&self) -> Vec<FailureItem> {
        let reproduced_failures =
            self.record.earlier.iter().filter(|failure| failure.fate == RetryResult::Fails);
        let hung_run_items = self.record.hung.iter().map(|hung_run| self.hung_run_item(hung_run));
        reproduced_failures.map(|failure| self.saved_failure_item(failure)).chain(hung_run_items).collect()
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
        let subject = self.record.subjects.iter().find(|subject| subject.file == *scenario);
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
            (Status::Incomplete, "stopped at the first failure (--fail-fast)".to_owned())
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
