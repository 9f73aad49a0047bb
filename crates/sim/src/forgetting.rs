//! Decides when a long run forgets its old history, so that its memory does not grow with its length.
//!
//! A run that turns out to need something forgotten is repeated without forgetting, so the rules here cannot change a
//! result. They aim to spare a correct system that repetition.

use crate::environment::Environment;
use whitewater_check::types::{Index, Nanos};
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};

/// A run of at most this length keeps everything, which saves it the copy of its plan.
const MAX_SHORT_RUN: Nanos = 10_000_000_000;

/// How many compacted entries are kept for late messages, which still refer to them.
const KEPT_ENTRIES: Index = 1 << 12;

/// Forgetting moves all that is retained, so it waits until there are this many more entries or operations.
const MIN_BATCH: u64 = 1 << 12;

/// A client gives up after ten timeouts, so its retries end within this many.
const TIMEOUTS_OF_RETRIES: u64 = 12;

#[derive(Debug)]
pub(crate) struct Forgetting {
    /// For how long a client may repeat a request.
    retry_period: Nanos,
    /// When a paused node or a stalled disk was last seen. Such a node handles old requests once it continues.
    last_blocked_at: Nanos,
    /// The number of retained operations at which the history is searched for ones to forget.
    max_operations: u64,
}

impl Forgetting {
    /// `None` if the run has no use for forgetting.
    pub(crate) fn for_run(plan: &Plan) -> Option<Self> {
        // The step limit of an external program keeps its runs small.
        let is_long = plan.run_for > MAX_SHORT_RUN && plan.system.name != EXTERNAL_SYSTEM;
        (is_long && cfg!(panic = "unwind")).then(|| {
            let timeout = plan.clients.iter().map(|clients| clients.timeout).max().unwrap_or(0);
            Self {
                retry_period: timeout.saturating_mul(TIMEOUTS_OF_RETRIES),
                last_blocked_at: 0,
                max_operations: MIN_BATCH,
            }
        })
    }

    /// Forgets what is old enough, if that is worth the time. Call it between two events.
    pub(crate) fn forget_old_history(&mut self, environment: &mut Environment) {
        let Environment { now, processes, checks, state_machines, .. } = environment;
        let retries_ended_at = now.saturating_sub(self.retry_period);
        // A node restarts from the snapshot on its disk, so one that is down holds everything after it.
        let compacted_index = processes.iter().map(|process| process.disk.snapshot().last_index).min();
        let max_index = compacted_index.unwrap_or(0).saturating_sub(KEPT_ENTRIES);
        if max_index >= checks.first_retained_index() + MIN_BATCH
            && let Some(index) = checks.forgettable_index(max_index, retries_ended_at)
            && index >= checks.first_retained_index() + MIN_BATCH
        {
            state_machines.forget_before(index, checks);
            checks.forget_entries_before(index);
        }
        if processes.iter().any(|process| process.is_up && (process.is_paused || process.disk.is_stalled)) {
            self.last_blocked_at = *now;
        }
        if checks.retained_operation_count() >= self.max_operations {
            checks.forget_operations(if self.last_blocked_at < retries_ended_at {
                retries_ended_at
            } else {
                0
            });
            // The threshold grows with what had to be kept, so that the cost per operation stays constant.
            self.max_operations = checks.retained_operation_count() * 3 / 2 + MIN_BATCH;
        }
    }
}
