//! Formats the outcomes of leadership transfers and membership changes as text and JSON. Nothing is
//! written if none was requested.

use crate::text::format::format_number;
use crate::text::styled::{StyledText, labeled_list};
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::Summary;
use whitewater_sim::admin_requests::{AdminCounts, AdminOutcomes};

/// The outcome counts of a scenario's leadership transfers or membership changes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct AdminOutcomesJson {
    asked: u64,
    done: u64,
    gave_up: u64,
    refused: u64,
}

impl AdminOutcomesJson {
    pub(crate) fn from_outcomes(outcomes: &AdminOutcomes) -> Option<Self> {
        let AdminOutcomes { asked: requested, done: completed, gave_up: aborted, refused } = *outcomes;
        (requested > 0).then_some(Self { asked: requested, done: completed, gave_up: aborted, refused })
    }

    pub(crate) fn restore(self) -> AdminOutcomes {
        let Self { asked: requested, done: completed, gave_up: aborted, refused } = self;
        AdminOutcomes { asked: requested, done: completed, gave_up: aborted, refused }
    }
}

/// Formats the outcomes of leadership transfers and membership changes, summed over all runs.
#[must_use]
pub fn admin_request_totals(summaries: &[Summary]) -> StyledText {
    let mut totals = AdminCounts::default();
    summaries.iter().for_each(|summary| totals.merge(&summary.admin_counts));
    let mut text = outcomes_line("Leadership transfers: ", &totals.transfers);
    text.append(outcomes_line("Membership changes: ", &totals.changes));
    text
}

fn outcomes_line(label: &'static str, outcomes: &AdminOutcomes) -> StyledText {
    let AdminOutcomes { asked: requested, done: completed, gave_up: aborted, refused } = *outcomes;
    // A request stays unanswered if the node that received it crashes before reporting an outcome.
    let unanswered_count = requested.saturating_sub(completed + aborted + refused);
    let counts =
        [(requested, "requested"), (completed, "completed"), (aborted, "aborted"), (refused, "rejected")];
    let unanswered_part = Some((unanswered_count, "unanswered")).filter(|(count, _)| *count > 0);
    match requested {
        0 => StyledText::new(),
        _ => {
            let parts = counts
                .into_iter()
                .chain(unanswered_part)
                .map(|(count, label)| format!("{} {label}", format_number(count)));
            labeled_list(label, parts)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::seeds::SeedRange;

    #[test]
    fn transfer_and_membership_change_counts_are_summed_over_scenarios() {
        let summary_with =
            |requests| Summary { admin_counts: requests, ..Summary::new(SeedRange::single(1)) };
        assert_eq!(admin_request_totals(&[summary_with(AdminCounts::default())]).to_string(), "");
        let outcomes = AdminOutcomes { asked: 1_000, done: 7, gave_up: 2, refused: 1 };
        let transfers = AdminCounts { transfers: outcomes, ..AdminCounts::default() };
        let membership_changes = AdminCounts { changes: outcomes, ..AdminCounts::default() };
        let lines = admin_request_totals(&[
            summary_with(transfers),
            summary_with(membership_changes),
            summary_with(transfers),
        ])
        .to_string();
        assert_eq!(
            lines,
            "Leadership transfers: 2,000 requested, 14 completed, 4 aborted, 2 rejected, 1,980 unanswered\n\
             Membership changes: 1,000 requested, 7 completed, 2 aborted, 1 rejected, 990 unanswered\n"
        );
        assert_eq!(
            AdminOutcomesJson::from_outcomes(&outcomes).map(AdminOutcomesJson::restore),
            Some(outcomes)
        );
    }
}
