//! Ends a run before the run exhausts memory, because a failed allocation aborts the whole process.
//!
//! The trace, and a history that cannot be forgotten, grow with the length of a run. A fixed limit
//! would reject runs that fit on a larger machine. Instead, a large run periodically makes a test
//! allocation to find out whether there is room to grow.

use crate::environment::Environment;
use crate::verdict::{EarlyEnd, Verdict};
use crate::world::scene::RunObserver;
use std::hint::black_box;

/// No test allocation is made while a run's estimated memory use is below this many bytes.
const MEMORY_CHECK_THRESHOLD_BYTES: u64 = 32 << 20;

/// The estimated memory use of one client operation, and of one log entry in a log or a message.
const BYTES_PER_OPERATION: u64 = 256;
const BYTES_PER_LOG_ENTRY: u64 = 32;

/// The estimated memory use of one request or response that a fault holds or delays.
const BYTES_PER_CLIENT_MESSAGE: u64 = 160;

/// The memory use of one session in a snapshot's copy of a state machine. A value takes less.
const BYTES_PER_COPIED_ITEM: u64 = 24;

/// The estimated memory use of one trace record, including its share of the lookup tables that the
/// debugger or a failure explanation builds.
const BYTES_PER_INDEXED_RECORD: u64 = 128;

/// The estimated memory use of one trace record when the trace is rendered as text.
const BYTES_PER_RENDERED_RECORD: u64 = 448;

/// Estimates the memory use of one run, and detects when the run must end for lack of memory.
pub(crate) struct MemoryGuard {
    /// The size of the latest test allocation. No new test is needed until the estimated memory use
    /// exceeds this size.
    last_test_allocation_bytes: u64,
    bytes_per_trace_record: u64,
}

impl MemoryGuard {
    pub(crate) fn new(observer: Option<&dyn RunObserver>) -> Self {
        // The trace may be rendered as text if there is no observer, or if the observer requests record
        // contents, as reports and exports do.
        let trace_may_be_rendered = observer.is_none_or(RunObserver::wants_contents);
        let bytes_per_trace_record =
            if trace_may_be_rendered { BYTES_PER_RENDERED_RECORD } else { BYTES_PER_INDEXED_RECORD };
        Self { last_test_allocation_bytes: MEMORY_CHECK_THRESHOLD_BYTES, bytes_per_trace_record }
    }

    /// Returns false if the run must end because there is not enough memory for the run to grow.
    pub(crate) fn has_memory_to_grow(&mut self, environment: &Environment) -> bool {
        let trace_record_count = environment.trace.records().len() as u64;
        let estimated_bytes = environment.checks.retained_operation_count() * BYTES_PER_OPERATION
            + environment.client_message_count() as u64 * BYTES_PER_CLIENT_MESSAGE
            + environment.uncompacted_entry_count() * BYTES_PER_LOG_ENTRY
            + environment.state_machines.copied_item_count * BYTES_PER_COPIED_ITEM
            + trace_record_count * self.bytes_per_trace_record;
        if estimated_bytes <= self.last_test_allocation_bytes {
            return true;
        }
        // Add a margin of one eighth, so that the next check does not need another test allocation.
        self.last_test_allocation_bytes = estimated_bytes + estimated_bytes / 8;
        // Any of the run's vectors may double before the next check, so test that the whole estimate can be
        // allocated a second time.
        can_allocate(self.last_test_allocation_bytes)
    }
}

/// Returns true if there is enough memory to render the whole trace in `verdict` as text.
#[must_use]
pub fn has_memory_to_render_trace(verdict: &Verdict) -> bool {
    can_allocate(verdict.trace.len() as u64 * BYTES_PER_RENDERED_RECORD)
}

/// Returns true if a run was ended for lack of memory. Such a run is not reproducible: the same
/// seed may end at a different step next time.
#[must_use]
pub fn ran_out_of_memory(verdict: &Verdict) -> bool {
    verdict.early_end() == Some(EarlyEnd::OutOfMemory)
}

fn can_allocate(bytes: u64) -> bool {
    // The test allocation is never written to, so it costs only address space.
    let mut test_allocation = Vec::<u8>::new();
    let allocation_succeeded =
        usize::try_from(bytes).is_ok_and(|bytes| test_allocation.try_reserve_exact(bytes).is_ok());
    // Keeps the optimizer from removing the allocation.
    black_box(test_allocation);
    allocation_succeeded
}

/// Describes how far a run got before it ran out of memory.
pub(crate) fn out_of_memory_message(environment: &Environment) -> String {
    format!(
        "out of memory after {} ms of virtual time, {} steps and {} client operations; \
         shorten `run_for` or reduce the load",
        environment.now / 1_000_000,
        environment.step_count,
        environment.checks.operation_count()
    )
}
