//! Ends a run before it exhausts memory, because a failed allocation aborts the whole process.
//!
//! The history and the trace grow with the length of a run, and a fixed limit would reject runs that fit a larger
//! machine. So a large run asks the allocator, from time to time, whether it could grow further.

use crate::environment::Environment;
use crate::verdict::Verdict;
use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
use crate::world::scene::RunObserver;
use std::hint::black_box;

/// The number of events between two estimates.
const CHECK_INTERVAL: u64 = 1 << 12;

/// A run that needs fewer bytes than this is not checked.
const UNCHECKED_BYTES: u64 = 32 << 20;

/// The bytes that a run needs for each client operation, and for each entry in a log or a message.
const BYTES_PER_OPERATION: u64 = 256;
const BYTES_PER_ENTRY: u64 = 32;

/// The bytes for each record of a trace, with the tables of the debugger or of an explanation.
const INDEXED_RECORD_BYTES: u64 = 128;

/// The bytes for each record of a trace that is turned into text.
const RENDERED_RECORD_BYTES: u64 = 448;

/// The prefix of the message that [`out_of_memory_message`] returns.
const OUT_OF_MEMORY: &str = "out of memory";

/// Watches the memory of one run.
pub(crate) struct MemoryGuard {
    /// The number of events at which the next estimate is due.
    next_estimate: u64,
    /// The estimate up to which memory is known to suffice.
    verified_bytes: u64,
    /// The bytes for each record of the trace.
    record_bytes: u64,
}

impl MemoryGuard {
    pub(crate) fn new(observer: Option<&dyn RunObserver>) -> Self {
        // Reports and exports request the contents. Without an observer, the trace may be printed.
        let is_rendered = observer.is_none_or(RunObserver::wants_contents);
        let record_bytes = if is_rendered { RENDERED_RECORD_BYTES } else { INDEXED_RECORD_BYTES };
        Self { next_estimate: CHECK_INTERVAL, verified_bytes: UNCHECKED_BYTES, record_bytes }
    }

    /// Returns true if the run must end now.
    #[inline]
    pub(crate) fn is_exhausted(&mut self, environment: &Environment) -> bool {
        environment.counters.events >= self.next_estimate && !self.can_grow(environment)
    }

    #[cold]
    fn can_grow(&mut self, environment: &Environment) -> bool {
        self.next_estimate = environment.counters.events + CHECK_INTERVAL;
        let records = environment.trace.records().len() as u64;
        let estimate = operation_count(environment) * BYTES_PER_OPERATION
            + environment.stored_entries * BYTES_PER_ENTRY
            + records * self.record_bytes;
        if estimate <= self.verified_bytes {
            return true;
        }
        // The margin of one eighth avoids probing the allocator again at every estimate.
        self.verified_bytes = estimate + estimate / 8;
        // Any table may double before the next check, which needs that much additional memory.
        can_allocate(self.verified_bytes)
    }
}

/// Returns true if there is enough memory to turn the whole trace of this run into text.
#[must_use]
pub fn can_render(verdict: &Verdict) -> bool {
    can_allocate(verdict.trace.len() as u64 * RENDERED_RECORD_BYTES)
}

/// Returns true if a run was ended for lack of memory. Another run of its seed may end at a different step.
#[must_use]
pub fn ran_out_of_memory(verdict: &Verdict) -> bool {
    verdict.unmet().any(|unmet| {
        unmet.kind() == ExpectationKind::Termination && unmet.measured.starts_with(OUT_OF_MEMORY)
    })
}

fn can_allocate(bytes: u64) -> bool {
    // The probe is never written to, so it costs only address space.
    let mut probe = Vec::<u8>::new();
    let fits = usize::try_from(bytes).is_ok_and(|bytes| probe.try_reserve_exact(bytes).is_ok());
    // Keeps the optimizer from removing the allocation.
    black_box(probe);
    fits
}

/// Describes how far a run got before it ran out of memory.
pub(crate) fn out_of_memory_message(environment: &Environment) -> String {
    format!(
        "{OUT_OF_MEMORY} after {} ms of virtual time, {} steps and {} client operations; shorten `run_for` \
         or reduce the load",
        environment.now / 1_000_000,
        environment.steps,
        operation_count(environment)
    )
}

fn operation_count(environment: &Environment) -> u64 {
    environment.checks.history().operations().len() as u64
}
