//! Measures how long leadership transfers take, and how many fail.

use crate::record::request_outcomes::{AdminRequestLog, TransferOutcome};
use std::ops::Range;
use whitewater_check::types::Nanos;

#[derive(Clone, Debug, Default)]
pub(crate) struct TransferMeasures {
    /// Those of the transfers that have not failed.
    pub periods: Vec<Range<Nanos>>,
    /// `None` if no transfer was requested, which is not the same as none having failed.
    pub failures: Option<u64>,
    /// The time in which the first transfer that failed could have succeeded.
    pub first_failure: Option<Range<Nanos>>,
}

impl TransferMeasures {
    /// A transfer that may still succeed counts with the time that it has taken.
    pub(super) fn new(requests: &AdminRequestLog, max_election_timeout: Nanos, now: Nanos) -> Self {
        let mut measures = Self::default();
        for transfer in &requests.transfers {
            let failures = measures.failures.get_or_insert(0);
            match transfer.outcome(max_election_timeout, now) {
                TransferOutcome::Succeeded(time) => measures.periods.push(transfer.requested_at..time),
                TransferOutcome::Pending => measures.periods.push(transfer.requested_at..now),
                TransferOutcome::Failed => {
                    *failures += 1;
                    let end = transfer.deadline(max_election_timeout).min(now);
                    measures.first_failure.get_or_insert(transfer.requested_at..end);
                }
            }
        }
        measures
    }
}
