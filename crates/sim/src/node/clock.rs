//! A node's local clock, which has its own rate and offset relative to virtual time.
//!
//! Timers run on the local clock: a 150 ms timer fires after 150 ms of local time. A rate change
//! applies only to timers that are set after the change.

use crate::ratio::{scale_ceil, scale_floor};
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, uniform_between};
use whitewater_scenario::plan::ClockPlan;

/// The rate of a clock without drift, in parts per million.
pub(crate) const NOMINAL_RATE_PPM: u32 = 1_000_000;

/// The clock of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The rate that was randomly chosen for this clock at the start of the run, in parts per million.
    initial_rate_ppm: u32,
    /// The current rate, in parts per million.
    rate_ppm: u32,
    /// The virtual time at which the current rate was set.
    rate_set_at: Nanos,
    /// This clock's reading at `rate_set_at`.
    reading_at_rate_change: Nanos,
}

impl Default for Clock {
    fn default() -> Self {
        Self {
            initial_rate_ppm: NOMINAL_RATE_PPM,
            rate_ppm: NOMINAL_RATE_PPM,
            rate_set_at: 0,
            reading_at_rate_change: 0,
        }
    }
}

impl Clock {
    /// Creates a clock with a random rate and offset within the bounds of `plan`.
    pub(crate) fn new(plan: &ClockPlan, rng_key: Key) -> Self {
        // Cap the drift below 100 %, so that even the slowest clock advances.
        let drift_ppm = plan.drift_ppm.min(NOMINAL_RATE_PPM - 1);
        let (min_rate, max_rate) =
            (u64::from(NOMINAL_RATE_PPM - drift_ppm), u64::from(NOMINAL_RATE_PPM + drift_ppm));
        let rate_ppm = uniform_between(rng_key.draw(0), min_rate, max_rate) as u32;
        Self {
            initial_rate_ppm: rate_ppm,
            rate_ppm,
            rate_set_at: 0,
            reading_at_rate_change: uniform_between(rng_key.draw(1), 0, plan.offset_max),
        }
    }

    /// The clock's reading at virtual time `now`.
    pub(crate) fn read(&self, now: Nanos) -> Nanos {
        self.reading_at_rate_change.saturating_add(scale_floor(
            now - self.rate_set_at,
            self.rate_ppm,
            NOMINAL_RATE_PPM,
        ))
    }

    /// Converts a duration on this clock to virtual time. The result is rounded up, so that a node that
    /// reads its clock when a timer fires finds that the deadline has passed.
    pub(crate) fn to_virtual_duration(self, duration: Nanos) -> Nanos {
        // Fast path for the common case of a clock without drift, which needs no division.
        if self.rate_ppm == NOMINAL_RATE_PPM {
            return duration;
        }
        scale_ceil(duration, NOMINAL_RATE_PPM, self.rate_ppm.max(1))
    }

    /// The current rate, in parts per million of the nominal rate.
    pub(crate) fn rate_ppm(&self) -> u32 {
        self.rate_ppm
    }

    /// Jumps the clock forward. Timers that are already set are not affected.
    pub(crate) fn jump_forward(&mut self, jump_size: Nanos) {
        self.reading_at_rate_change = self.reading_at_rate_change.saturating_add(jump_size);
    }

    /// Returns true if this is both the clock's rate and its initial one.
    pub(crate) fn has_only_rate(&self, rate_ppm: u32) -> bool {
        self.rate_ppm == rate_ppm && self.initial_rate_ppm == rate_ppm
    }

    /// Sets the clock's rate, or restores the initial rate if `rate_ppm` is `None`. Returns the new rate.
    pub(crate) fn set_rate(&mut self, rate_ppm: Option<u32>, now: Nanos) -> u32 {
        // Record the current reading first, so that the new rate does not apply to time that has already
        // passed.
        (self.reading_at_rate_change, self.rate_set_at) = (self.read(now), now);
        self.rate_ppm = rate_ppm.unwrap_or(self.initial_rate_ppm).max(1);
        self.rate_ppm
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use whitewater_scenario::draws::KeyPurpose;

    const DAY: Nanos = 86_400_000_000_000;

    fn clock_rng_key(node: u64) -> Key {
        Key::new(1, KeyPurpose::Clock, node)
    }

    #[test]
    fn clock_without_drift_equals_virtual_time() {
        let clock = Clock::new(&ClockPlan::default(), clock_rng_key(0));
        assert_eq!((clock, clock.read(77), clock.to_virtual_duration(150)), (Clock::default(), 77, 150));
    }

    #[test]
    fn random_clock_rates_and_offsets_stay_within_configured_bounds() {
        let plan = ClockPlan { drift_ppm: 100_000, offset_max: 50 };
        let clocks: Vec<Clock> = (0..200).map(|node| Clock::new(&plan, clock_rng_key(node))).collect();
        assert!(clocks.iter().all(|clock| (900_000..=1_100_000).contains(&clock.rate_ppm)));
        assert!(clocks.iter().any(|clock| clock.to_virtual_duration(1_000) < 950));
        assert!(clocks.iter().any(|clock| clock.to_virtual_duration(1_000) > 1_050));
        assert!(
            clocks.iter().all(|clock| clock.read(0) <= 50) && clocks.iter().any(|clock| clock.read(0) > 40)
        );
    }

    #[test]
    fn rate_change_keeps_the_clock_continuous() {
        let mut clock = Clock::default();
        clock.set_rate(Some(500_000), 100);
        assert_eq!((clock.read(100), clock.read(200), clock.to_virtual_duration(50)), (100, 150, 100));
        assert_eq!(clock.set_rate(None, 200), NOMINAL_RATE_PPM);
        assert_eq!((clock.read(200), clock.read(300)), (150, 250));
        clock.jump_forward(1_000);
        assert_eq!((clock.read(200), clock.read(300), clock.to_virtual_duration(50)), (1_150, 1_250, 50));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn timer_fires_as_soon_as_local_clock_has_advanced_by_delay(
            rate_ppm in 1..=10 * NOMINAL_RATE_PPM,
            offset in 0..DAY,
            rate_set_at in 0..DAY,
            time_since_rate_change in 0..DAY,
            delay in 0..DAY,
            delay_shift_bits in 0..47,
        ) {
            let (now, delay) = (rate_set_at + time_since_rate_change, delay >> delay_shift_bits);
            let mut clock = Clock { reading_at_rate_change: offset, ..Clock::default() };
            clock.set_rate(Some(rate_ppm), rate_set_at);
            let elapsed = clock.read(now + clock.to_virtual_duration(delay)) - clock.read(now);
            prop_assert!(elapsed >= delay, "{elapsed}");
            let elapsed_just_before = clock.read(rate_set_at + clock.to_virtual_duration(delay).saturating_sub(1)) - clock.read(rate_set_at);
            prop_assert!(delay == 0 || elapsed_just_before < delay, "it could fire sooner");
        }
    }
}
