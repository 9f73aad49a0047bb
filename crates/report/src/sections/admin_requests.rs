//! Formats the outcomes of leadership transfers and membership changes as text and JSON. Nothing is
//! written if none was requested.

use crate::text::format::format_number;
use crate::text::styled::{StyledText, labeled_list};
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::Summary;
use whitewater_sim::admin_requests::{AdminCounts, AdminOutcomes};

#[doc(hidden)]
pub use crate::compat::admin_requests::*;

/// The outcome counts of a scenario's leadership transfers or membership changes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct OutcomesJson {
    asked: u64,
    done: u64,
    gave_up: u64,
    refused: u64,
}

impl OutcomesJson {
    pub(crate) fn from_outcomes(outcomes: &AdminOutcomes) -> Option<Self> {
        let AdminOutcomes { asked, done, gave_up, refused } = *outcomes;
        (asked > 0).then_some(Self { asked, done, gave_up, refused })
    }

    pub(crate) fn restore(self) -> AdminOutcomes {
        let Self { asked, done, gave_up, refused } = self;
        AdminOutcomes { asked, done, gave_up, refused }
    }
}

/// Formats the outcomes of leadership transfers and membership changes, summed over all runs.
#[must_use]
pub fn admin_request_totals(summaries: &[Summary]) -> StyledText {
    let mut totals = AdminCounts::default();
    summaries.iter().for_each(|summary| totals.merge(&summary.orders));
    let mut text = outcomes_line("Leadership transfers: ", &totals.transfers);
    text.append(outcomes_line("Membership changes: ", &totals.changes));
    text
}

fn outcomes_line(label: &'static str, outcomes: &AdminOutcomes) -> StyledText {
    let AdminOutcomes { asked, done, gave_up, refused } = *outcomes;
    // A node that crashes reports no outcome.
    let unanswered = asked.saturating_sub(done + gave_up + refused);
    let counts = [(asked, "requested"), (done, "completed"), (gave_up, "aborted"), (refused, "rejected")];
    let unanswered = Some((unanswered, "unanswered")).filter(|(count, _)| *count > 0);
    match asked {
        0 => StyledText::new(),
        _ => {
            let parts = counts
                .into_iter()
                .chain(unanswered)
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
    fn admin_request_totals_sum_summaries_and_omit_unused_kinds() {
        let summary_with = |requests| Summary { orders: requests, ..Summary::new(SeedRange::single(1)) };
        assert_eq!(admin_request_totals(&[summary_with(AdminCounts::default())]).to_string(), "");
        let outcomes = AdminOutcomes { asked: 1_000, done: 7, gave_up: 2, refused: 1 };
        let transfers = AdminCounts { transfers: outcomes, ..AdminCounts::default() };
        let changes = AdminCounts { changes: outcomes, ..AdminCounts::default() };
        let lines =
            admin_request_totals(&[summary_with(transfers), summary_with(changes), summary_with(transfers)])
                .to_string();
        assert_eq!(
            lines,
            "Leadership transfers: 2,000 requested, 14 completed, 4 aborted, 2 rejected, 1,980 unanswered\n\
             Membership changes: 1,000 requested, 7 completed, 2 aborted, 1 rejected, 990 unanswered\n"
        );
        assert_eq!(OutcomesJson::from_outcomes(&outcomes).map(OutcomesJson::restore), Some(outcomes));
    }
}
