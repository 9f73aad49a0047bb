//! A resource that serves jobs in order, at a rate that may change: a link, a disk or a state machine.

use crate::queue::fifo::Fifo;
use whitewater_check::types::Nanos;

pub(crate) const NANOS_PER_SECOND: u64 = 1_000_000_000;
/// The rate of a pipe that takes no time.
pub(crate) const UNLIMITED: u64 = u64::MAX;

/// Returns `value * numerator / denominator`, rounded down and saturated.
#[inline]
pub(crate) fn scale(value: u64, numerator: u64, denominator: u64) -> u64 {
    match value.checked_mul(numerator) {
        Some(product) => product / denominator,
        None => (u128::from(value) * u128::from(numerator) / u128::from(denominator))
            .try_into()
            .unwrap_or(u64::MAX),
    }
}

/// A queue of jobs, each with a size in bytes or in nanoseconds of work.
#[derive(Debug)]
pub(crate) struct Pipe<T> {
    /// In units of size per second.
    rate: u64,
    jobs: Fifo<(u64, T)>,
    /// The total size of all jobs but the first.
    waiting: u64,
    /// When the first job ends.
    due_at: Nanos,
}

impl<T> Default for Pipe<T> {
    fn default() -> Self {
        Self { rate: UNLIMITED, jobs: Fifo::default(), waiting: 0, due_at: 0 }
    }
}

impl<T> Pipe<T> {
    pub(crate) fn rate(&self) -> u64 {
        self.rate
    }

    pub(crate) fn waiting(&self) -> u64 {
        self.waiting
    }

    pub(crate) fn job_count(&self) -> u64 {
        self.jobs.len() as u64
    }

    /// When the first job ends, if there is one.
    #[inline]
    pub(crate) fn due_at(&self) -> Option<Nanos> {
        (!self.jobs.is_empty()).then_some(self.due_at)
    }

    /// Returns true if a new job would end at once.
    #[inline]
    pub(crate) fn is_instant(&self) -> bool {
        self.rate == UNLIMITED && self.jobs.is_empty()
    }

    #[inline]
    pub(crate) fn time_for(&self, size: u64) -> Nanos {
        if self.rate == UNLIMITED { 0 } else { scale(size, NANOS_PER_SECOND, self.rate) }
    }

    /// The size of all that is still to be served.
    #[inline]
    pub(crate) fn queued(&self, now: Nanos) -> u64 {
        self.due_at()
            .map_or(0, |due_at| scale(due_at - now, self.rate, NANOS_PER_SECOND).saturating_add(self.waiting))
    }

    /// Adds a job. Returns when it ends if it is the first.
    #[inline]
    pub(crate) fn push(&mut self, now: Nanos, size: u64, job: T) -> Option<Nanos> {
        self.jobs.push((size, job));
        if self.jobs.len() > 1 {
            self.waiting = self.waiting.saturating_add(size);
            return None;
        }
        self.due_at = now.saturating_add(self.time_for(size));
        Some(self.due_at)
    }

    /// Removes the first job, and starts the next.
    #[inline]
    pub(crate) fn pop(&mut self, now: Nanos) -> Option<T> {
        let (_, job) = self.jobs.pop()?;
        if let Some(&(size, _)) = self.jobs.first() {
            self.waiting = self.waiting.saturating_sub(size);
            self.due_at = now.saturating_add(self.time_for(size));
        }
        Some(job)
    }

    /// Removes the first job if it ends now. Also returns when the next one ends.
    #[inline]
    pub(crate) fn pop_if_due(&mut self, now: Nanos) -> Option<(T, Option<Nanos>)> {
        if self.due_at == now { self.pop(now).map(|job| (job, self.due_at())) } else { None }
    }

    /// Changes the rate, also for the rest of the first job. Returns when that now ends, if that has changed.
    pub(crate) fn set_rate(&mut self, now: Nanos, rate: u64) -> Option<Nanos> {
        let old_rate = std::mem::replace(&mut self.rate, rate);
        let time_left = self.due_at().filter(|_| rate != old_rate)? - now;
        self.due_at =
            now.saturating_add(if rate == UNLIMITED { 0 } else { scale(time_left, old_rate, rate) });
        Some(self.due_at)
    }

    pub(crate) fn clear(&mut self) {
        self.jobs.clear();
        self.waiting = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Nanos = NANOS_PER_SECOND;

    #[test]
    fn jobs_wait_for_each_other_and_follow_a_change_of_rate() {
        let mut pipe = Pipe::default();
        pipe.set_rate(0, 100);
        assert_eq!([pipe.push(0, 400, 'a'), pipe.push(0, 50, 'b')], [Some(4 * SECOND), None]);
        assert_eq!((pipe.queued(SECOND), pipe.waiting()), (350, 50));
        assert_eq!(pipe.set_rate(SECOND, 50), Some(7 * SECOND));
        assert_eq!((pipe.pop(7 * SECOND), pipe.due_at()), (Some('a'), Some(8 * SECOND)));
        assert_eq!(pipe.set_rate(7 * SECOND, UNLIMITED), Some(7 * SECOND));
    }

    #[test]
    fn a_huge_job_at_a_tiny_rate_ends_at_the_end_of_time() {
        let mut pipe = Pipe::default();
        pipe.set_rate(0, 1);
        assert_eq!(pipe.push(SECOND, 1 << 46, ()), Some(Nanos::MAX));
    }
}
