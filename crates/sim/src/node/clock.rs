//! A node's clock, with a rate and an offset of its own.
//!
//! Timers run on it: a process that asks for 150 ms gets 150 ms of its own clock. A new rate applies only to timers
//! that are set after the change.

use crate::ratio::{scaled, scaled_up};
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, between};
use whitewater_scenario::plan::ClockPlan;

/// The rate of virtual time itself, in parts per million.
pub(crate) const NOMINAL_RATE: u32 = 1_000_000;

/// The clock of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The rate that was drawn for this clock, in parts per million.
    base_rate: u32,
    /// The current rate, in parts per million.
    rate: u32,
    /// The virtual time at which the current rate was set, and the clock's reading at that time.
    rate_set_at: Nanos,
    base_reading: Nanos,
}

impl Default for Clock {
    fn default() -> Self {
        Self { base_rate: NOMINAL_RATE, rate: NOMINAL_RATE, rate_set_at: 0, base_reading: 0 }
    }
}

impl Clock {
    /// Draws the rate and the offset of the clock that `key` belongs to.
    pub(crate) fn new(plan: &ClockPlan, key: Key) -> Self {
        // The cap keeps the slowest clock from standing still.
        let drift = plan.drift_ppm.min(NOMINAL_RATE - 1);
        let (slowest, fastest) = (u64::from(NOMINAL_RATE - drift), u64::from(NOMINAL_RATE + drift));
        let rate = between(key.draw(0), slowest, fastest) as u32;
        Self { base_rate: rate, rate, rate_set_at: 0, base_reading: between(key.draw(1), 0, plan.offset_max) }
    }

    /// The clock's reading at virtual time `now`.
    pub(crate) fn read(&self, now: Nanos) -> Nanos {
        self.base_reading.saturating_add(scaled(now - self.rate_set_at, self.rate, NOMINAL_RATE))
    }

    /// The shortest virtual duration in which this clock advances by `duration`. Rounded up, so that a
    /// system that compares its clock with the deadline when a timer fires sees it as expired.
    pub(crate) fn to_virtual_duration(self, duration: Nanos) -> Nanos {
        // Fast path: most clocks do not drift, which saves a division per timer.
        if self.rate == NOMINAL_RATE {
            return duration;
        }
        scaled_up(duration, NOMINAL_RATE, self.rate.max(1))
    }

    /// The current rate, in parts per million of the nominal rate.
    pub(crate) fn rate(&self) -> u32 {
        self.rate
    }

    /// Jumps the clock forward. Timers that are already set are not affected.
    pub(crate) fn jump_forward(&mut self, delta: Nanos) {
        self.base_reading = self.base_reading.saturating_add(delta);
    }

    /// Sets the rate; `None` restores the clock's own rate. Returns the new rate.
    pub(crate) fn set_rate(&mut self, rate: Option<u32>, now: Nanos) -> u32 {
        // Rebase first, so that the new rate does not apply to time that has already passed.
        (self.base_reading, self.rate_set_at) = (self.read(now), now);
        self.rate = rate.unwrap_or(self.base_rate).max(1);
        self.rate
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use whitewater_scenario::draws::Purpose;

    const DAY: Nanos = 86_400_000_000_000;

    fn key(node: u64) -> Key {
        Key::new(1, Purpose::Clock, node)
    }

    #[test]
    fn clock_without_drift_equals_virtual_time() {
        let clock = Clock::new(&ClockPlan::default(), key(0));
        assert_eq!((clock, clock.read(77), clock.to_virtual_duration(150)), (Clock::default(), 77, 150));
    }

    #[test]
    fn drawn_rates_and_offsets_stay_within_plan_bounds() {
        let plan = ClockPlan { drift_ppm: 100_000, offset_max: 50 };
        let clocks: Vec<Clock> = (0..200).map(|node| Clock::new(&plan, key(node))).collect();
        assert!(clocks.iter().all(|clock| (900_000..=1_100_000).contains(&clock.rate)));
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
        assert_eq!(clock.set_rate(None, 200), NOMINAL_RATE);
        assert_eq!((clock.read(200), clock.read(300)), (150, 250));
        clock.jump_forward(1_000);
        assert_eq!((clock.read(200), clock.read(300), clock.to_virtual_duration(50)), (1_150, 1_250, 50));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn timer_fires_as_soon_as_local_clock_has_advanced_by_delay(
            rate in 1..=10 * NOMINAL_RATE,
            offset in 0..DAY,
            set_at in 0..DAY,
            later in 0..DAY,
            delay in 0..DAY,
            shift in 0..47,
        ) {
            let (now, delay) = (set_at + later, delay >> shift);
            let mut clock = Clock { base_reading: offset, ..Clock::default() };
            clock.set_rate(Some(rate), set_at);
            let elapsed = clock.read(now + clock.to_virtual_duration(delay)) - clock.read(now);
            prop_assert!(elapsed >= delay, "{elapsed}");
            let elapsed_just_before = clock.read(set_at + clock.to_virtual_duration(delay).saturating_sub(1)) - clock.read(set_at);
            prop_assert!(delay == 0 || elapsed_just_before < delay, "it could fire sooner");
        }
    }
}
