//! The exact values that a [`Histogram`] keeps beside its counts. With them, a percentile is always a value that
//! was measured, and it lies on the same side of each bound as the true percentile.

use crate::model::bound::Bound;
use crate::model::measure::histogram::{Histogram, bucket_index};

/// The values of a histogram that do not exceed a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitCount {
    /// The limit.
    pub limit: u64,
    /// The number of values.
    pub count: u64,
    /// The greatest of them, or 0.
    pub greatest: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Landmarks {
    limits: Vec<LimitCount>,
}

impl Landmarks {
    pub(crate) fn add(&mut self, value: u64) {
        for within in self.limits.iter_mut().filter(|within| value <= within.limit) {
            (within.count, within.greatest) = (within.count + 1, within.greatest.max(value));
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        // A count that lacks the values of one side would be wrong.
        self.limits.retain_mut(|within| {
            let Some(other) = other.limits.iter().find(|other| other.limit == within.limit) else {
                return false;
            };
            (within.count, within.greatest) =
                (within.count + other.count, within.greatest.max(other.greatest));
            true
        });
    }

    /// Removes everything, keeping the allocations.
    pub(crate) fn take_cleared(&mut self) -> Self {
        self.limits.clear();
        std::mem::take(self)
    }

    /// The least known value that is not below the value of this rank, given the greatest value in its bucket.
    pub(crate) fn upper_estimate(&self, bucket_max: u64, rank: u64) -> u64 {
        let covering = self.limits.iter().filter(|within| within.count >= rank);
        covering.map(|within| within.greatest).fold(bucket_max, u64::min)
    }
}

/// Makes every percentile of an empty histogram meet `bound` exactly when the true percentile does.
pub fn track_bound(histogram: &mut Histogram, bound: Bound) {
    debug_assert_eq!(histogram.count(), 0, "earlier values would not be counted");
    let limit = match bound {
        Bound::AtMost(max) => max,
        Bound::AtLeast(min) => min.saturating_sub(1),
    };
    histogram.landmarks.limits.push(LimitCount { limit, count: 0, greatest: 0 });
}

/// The greatest value of each non-empty bucket, and the counts for the tracked bounds.
#[must_use]
pub fn landmarks_of(histogram: &Histogram) -> (Vec<u64>, &[LimitCount]) {
    (histogram.buckets.iter().map(|bucket| bucket.greatest).collect(), &histogram.landmarks.limits)
}

/// Adds the results of [`landmarks_of`] to a histogram that was rebuilt from its buckets. Returns `None` if they
/// belong to other buckets.
#[must_use]
pub fn with_landmarks(
    mut histogram: Histogram,
    maxima: &[u64],
    limits: Vec<LimitCount>,
) -> Option<Histogram> {
    let buckets = histogram.buckets.iter().map(|bucket| bucket.index);
    if !buckets.eq(maxima.iter().copied().map(bucket_index))
        || limits.iter().any(|within| within.count > histogram.count() || within.greatest > within.limit)
    {
        return None;
    }
    histogram.buckets.iter_mut().zip(maxima).for_each(|(bucket, max)| bucket.greatest = *max);
    histogram.landmarks.limits = limits;
    Some(histogram)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::draws::{Key, KeyPurpose};

    #[test]
    fn every_percentile_is_a_measured_value_on_the_true_side_of_a_bound() {
        let key = Key::new(3, KeyPurpose::Scenario, 0);
        // All of these share a few buckets.
        let mut values = Vec::from_iter((0..150).map(|i| 20_000_000 + key.draw(i) % 600 * 1_000));
        let runs = Vec::from_iter(values.chunks(40).map(<[u64]>::to_vec));
        values.sort_unstable();
        let meets = |value, bound| match bound {
            Bound::AtMost(max) => value <= max,
            Bound::AtLeast(min) => value >= min,
        };
        for bound in values.iter().flat_map(|&limit| [Bound::AtMost(limit), Bound::AtLeast(limit)]) {
            let mut all_runs = Histogram::default();
            for run in &runs {
                let mut histogram = Histogram::default();
                track_bound(&mut histogram, bound);
                run.iter().for_each(|value| histogram.add(*value));
                all_runs.merge(&histogram);
            }
            for percent in 0..=100 {
                let exact = values[(values.len() * usize::from(percent)).div_ceil(100).max(1) - 1];
                let estimate = all_runs.quantile(percent).unwrap();
                assert!(values.contains(&estimate) && (percent > 0 || estimate == exact));
                assert_eq!(meets(estimate, bound), meets(exact, bound), "p{percent} {bound:?}");
            }
        }
    }
}
