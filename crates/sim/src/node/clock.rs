//! A node's clock, with a rate and an offset of its own.
//!
//! Timers run on it: a process that asks for 150 ms gets 150 ms of its own clock. A new rate applies only to timers
//! that are set after the change.

use crate::ratio::{scaled, scaled_up};
use whitewater_check::types::Nanos;
use whitewater_scenario::chance::{Key, between};
use whitewater_scenario::plan::ClockPlan;

/// The rate of virtual time itself, in parts per million.
pub(crate) const TRUE_RATE: u32 = 1_000_000;

/// The clock of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The rate that was drawn for this clock, in parts per million.
    own_rate: u32,
    /// The current rate, in parts per million.
    rate: u32,
    /// When the current rate was set, in virtual time, and what the clock showed then.
    set_at: Nanos,
    shown: Nanos,
}

impl Default for Clock {
    fn default() -> Self {
        Self { own_rate: TRUE_RATE, rate: TRUE_RATE, set_at: 0, shown: 0 }
    }
}

impl Clock {
    /// Draws the rate and the offset of the clock that `key` belongs to.
    pub(crate) fn new(plan: &ClockPlan, key: Key) -> Self {
        let drift = plan.drift_ppm.min(TRUE_RATE - 1);
        let (slowest, fastest) = (u64::from(TRUE_RATE - drift), u64::from(TRUE_RATE + drift));
        let rate = between(key.draw(0), slowest, fastest) as u32;
        Self { own_rate: rate, rate, set_at: 0, shown: between(key.draw(1), 0, plan.offset_max) }
    }

    /// What the clock shows at virtual time `now`.
    pub(crate) fn shows(&self, now: Nanos) -> Nanos {
        self.shown.saturating_add(scaled(now - self.set_at, self.rate, TRUE_RATE))
    }

    /// The shortest virtual time in which this clock advances by `time`, whatever it shows now. So a system that
    /// compares its clock with a deadline when the timer fires finds that the deadline has passed.
    pub(crate) fn takes(&self, time: Nanos) -> Nanos {
        if self.rate == TRUE_RATE {
            return time;
        }
        scaled_up(time, TRUE_RATE, self.rate.max(1))
    }

    /// The present rate, in millionths of the true one.
    pub(crate) fn rate(&self) -> u32 {
        self.rate
    }

    /// Sets the clock ahead. Timers that are set go on as they were.
    pub(crate) fn set_ahead(&mut self, by: Nanos) {
        self.shown = self.shown.saturating_add(by);
    }

    /// Sets the rate; `None` restores the clock's own rate. Returns the new rate.
    pub(crate) fn set_rate(&mut self, rate: Option<u32>, now: Nanos) -> u32 {
        (self.shown, self.set_at) = (self.shows(now), now);
        self.rate = rate.unwrap_or(self.own_rate).max(1);
        self.rate
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use whitewater_scenario::chance::Purpose;

    const DAY: Nanos = 86_400_000_000_000;

    fn key(node: u64) -> Key {
        Key::new(1, Purpose::Clock, node)
    }

    #[test]
    fn a_clock_without_drift_is_virtual_time() {
        let clock = Clock::new(&ClockPlan::default(), key(0));
        assert_eq!((clock, clock.shows(77), clock.takes(150)), (Clock::default(), 77, 150));
    }

    #[test]
    fn rates_and_offsets_lie_within_their_bounds_on_either_side() {
        let plan = ClockPlan { drift_ppm: 100_000, offset_max: 50 };
        let clocks: Vec<Clock> = (0..200).map(|node| Clock::new(&plan, key(node))).collect();
        assert!(clocks.iter().all(|clock| (900_000..=1_100_000).contains(&clock.rate)));
        assert!(clocks.iter().any(|clock| clock.takes(1_000) < 950));
        assert!(clocks.iter().any(|clock| clock.takes(1_000) > 1_050));
        assert!(clocks.iter().all(|clock| clock.shows(0) <= 50) && clocks.iter().any(|c| c.shows(0) > 40));
    }

    #[test]
    fn a_changed_rate_does_not_turn_the_clock_back() {
        let mut clock = Clock::default();
        clock.set_rate(Some(500_000), 100);
        assert_eq!((clock.shows(100), clock.shows(200), clock.takes(50)), (100, 150, 100));
        assert_eq!(clock.set_rate(None, 200), TRUE_RATE);
        assert_eq!((clock.shows(200), clock.shows(300)), (150, 250));
        clock.set_ahead(1_000);
        assert_eq!((clock.shows(200), clock.shows(300), clock.takes(50)), (1_150, 1_250, 50));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn when_a_timer_fires_its_clock_has_gone_on_by_the_delay(
            rate in 1..=10 * TRUE_RATE,
            offset in 0..DAY,
            set_at in 0..DAY,
            later in 0..DAY,
            delay in 0..DAY,
            bits in 0..47,
        ) {
            let (now, delay) = (set_at + later, delay >> bits);
            let mut clock = Clock { shown: offset, ..Clock::default() };
            clock.set_rate(Some(rate), set_at);
            let gone_on = clock.shows(now + clock.takes(delay)) - clock.shows(now);
            prop_assert!(gone_on >= delay, "{gone_on}");
            let just_set = clock.shows(set_at + clock.takes(delay).saturating_sub(1)) - clock.shows(set_at);
            prop_assert!(delay == 0 || just_set < delay, "it could fire sooner");
        }
    }
}
