//! Seeded random numbers, for commands and for scripts.

/// The increment of the SplitMix64 generator.
const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// In a skewed run, the most likely choice is up to 2 to this power times as likely as the rarest.
const MAX_WEIGHT_EXPONENT: u64 = 4;

/// Combines two numbers into one that looks random.
#[must_use]
pub fn mix(a: u64, b: u64) -> u64 {
    let bits = a.rotate_left(23).wrapping_add(b.wrapping_add(1).wrapping_mul(GOLDEN_GAMMA));
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// Creates a source of randomness whose choices are all equally likely.
#[must_use]
pub fn seeded_random(seed: u64) -> Random {
    Random::new(seed)
}

/// The source of randomness for one command. Equal seeds give equal draws on every platform.
#[derive(Clone, Debug, Default)]
pub struct Random {
    seed: u64,
    draw_count: u64,
    pub(crate) run_seed: u64,
    pub(crate) client: u64,
    pub(crate) serial: u64,
    pub(crate) now_ms: u64,
    pub(crate) is_upgrading: bool,
    /// The size of the next text or bytes, if the run asks for a large value.
    pub(crate) value_size: Option<u32>,
}

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    /// Draws 64 random bits.
    pub fn next_u64(&mut self) -> u64 {
        self.draw_count += 1;
        mix(self.seed, self.draw_count)
    }

    /// Draws a number from 0 to `limit - 1`.
    ///
    /// # Panics
    ///
    /// If `limit` is 0.
    #[track_caller]
    pub fn below(&mut self, limit: u64) -> u64 {
        assert!(limit > 0, "`Random::below` needs a limit of at least 1");
        self.next_u64() % limit
    }

    /// Returns true once in `odds` draws, on average.
    ///
    /// # Panics
    ///
    /// If `odds` is 0.
    #[track_caller]
    pub fn one_in(&mut self, odds: u64) -> bool {
        self.below(odds) == 0
    }

    /// Draws one of the choices. Half of the runs favour some choices, so that they reach states that
    /// uniform draws rarely do, such as a full queue.
    ///
    /// # Panics
    ///
    /// If there are no choices.
    #[track_caller]
    pub fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        assert!(!choices.is_empty(), "`Random::pick` needs at least one choice");
        let (is_skewed, weight_seed) = (self.run_seed % 2 == 1, mix(self.run_seed, self.draw_count));
        let weight = |position: usize| match is_skewed {
            true => 1 << (mix(weight_seed, position as u64) % (MAX_WEIGHT_EXPONENT + 1)),
            false => 1,
        };
        let mut remaining_weight = self.below((0..choices.len()).map(weight).sum());
        let mut position = 0;
        while remaining_weight >= weight(position) {
            remaining_weight -= weight(position);
            position += 1;
        }
        choices[position].clone()
    }

    /// The client that sends the command, from 1 to 3.
    #[must_use]
    pub fn client(&self) -> u64 {
        self.client
    }

    /// The number of the command among those of its client. It starts at 1 and increases.
    #[must_use]
    pub fn serial(&self) -> u64 {
        self.serial
    }

    /// The leader's simulated clock, in Unix milliseconds, for commands with a timestamp.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The version gate: returns true while some node still runs the old build. Draw only commands that your
    /// service logs at such a time. See [`Machine::ROLLING_UPGRADES`](crate::Machine::ROLLING_UPGRADES).
    #[must_use]
    pub fn is_upgrading(&self) -> bool {
        self.is_upgrading
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pick_counts(run_seed: u64) -> [u32; 4] {
        let mut counts = [0; 4];
        for seed in 0..4_000 {
            counts[Random { run_seed, ..Random::new(seed) }.pick(&[0, 1, 2, 3])] += 1;
        }
        counts
    }

    #[test]
    fn pick_is_uniform_in_even_runs() {
        assert!(pick_counts(2).iter().all(|count| (900..1_100).contains(count)), "{:?}", pick_counts(2));
    }

    #[test]
    fn pick_favours_some_choices_in_odd_runs_but_excludes_none() {
        let counts: Vec<u32> = (1..40).step_by(2).flat_map(pick_counts).collect();
        assert!(counts.iter().any(|count| *count > 2_500), "{counts:?}");
        assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
    }
}
