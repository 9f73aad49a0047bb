//! Converts times for a program whose clock runs faster than the simulator's, as it declares with `time_scale`.

use crate::program::protocol::Hello;
use whitewater_check::types::Nanos;

pub(super) const MAX_TIME_SCALE: u64 = 1_000_000;

/// Many languages have only signed integers.
const MAX_PROGRAM_TIME: Nanos = i64::MAX as Nanos;

#[derive(Clone, Copy, Debug)]
pub(super) struct TimeScale(u64);

impl TimeScale {
    pub(super) fn of(hello: &Hello) -> Self {
        Self(hello.time_scale.unwrap_or(1))
    }

    pub(super) fn to_program(self, time: Nanos) -> Nanos {
        time.saturating_mul(self.0).min(MAX_PROGRAM_TIME.max(time))
    }

    /// Rounds up, so that a timer never fires before the program's deadline.
    pub(super) fn to_simulator(self, duration: Nanos) -> Nanos {
        if self.0 == 1 { duration } else { duration.div_ceil(self.0) }
    }
}
