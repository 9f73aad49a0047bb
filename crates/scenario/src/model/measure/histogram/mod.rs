//! A histogram of a measure's values.
//!
//! Its size is bounded regardless of the number of values. The histograms of single runs can be merged in any order to give
//! that of a campaign. No floating point is used.

pub(super) mod landmarks;

use crate::model::measure::histogram::landmarks::Landmarks;

/// Each power of two is split into 2^6 histogram buckets, so the relative error is at most 1/64.
const PRECISION_BITS: u32 = 6;
const BUCKETS_PER_DOUBLING: u64 = 1 << PRECISION_BITS;

/// A log-linear histogram with a relative error of at most 1/64. The min, max, sum and count are
/// exact.
#[derive(Clone, Debug, Default, Eq)]
pub struct Histogram {
    /// The non-empty buckets in ascending order. A run fills a few dozen of the thousands that there are.
    pub(super) buckets: Vec<Bucket>,
    pub(crate) landmarks: Landmarks,
    count: u64,
    sum: u128,
    min: u64,
    max: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bucket {
    pub index: u16,
    count: u32,
    pub greatest: u64,
}

impl Bucket {
    fn new(greatest: u64, count: u32) -> Self {
        Self { index: bucket_index(greatest), count, greatest }
    }
}

/// Histograms with the same values are equal.
impl PartialEq for Histogram {
    fn eq(&self, other: &Self) -> bool {
        let Self { buckets: _, count, sum, min, max, landmarks: _ } = self;
        self.buckets().eq(other.buckets())
            && (count, sum, min, max) == (&other.count, &other.sum, &other.min, &other.max)
    }
}

impl Histogram {
    /// Adds a value.
    pub fn add(&mut self, value: u64) {
        self.add_bucket(Bucket::new(value, 1));
        self.landmarks.add(value);
        self.min = if self.count == 0 { value } else { self.min.min(value) };
        self.max = self.max.max(value);
        self.count += 1;
        self.sum += u128::from(value);
    }

    fn add_bucket(&mut self, added: Bucket) {
        match self.buckets.binary_search_by_key(&added.index, |bucket| bucket.index) {
            Ok(position) => {
                let bucket = &mut self.buckets[position];
                bucket.count = bucket.count.saturating_add(added.count);
                bucket.greatest = bucket.greatest.max(added.greatest);
            }
            Err(position) => self.buckets.insert(position, added),
        }
    }

    /// Adds all values of another histogram.
    pub fn merge(&mut self, other: &Self) {
        if other.count == 0 {
            return;
        }
        other.buckets.iter().for_each(|bucket| self.add_bucket(*bucket));
        if self.count == 0 {
            self.landmarks.clone_from(&other.landmarks);
        } else {
            self.landmarks.merge(&other.landmarks);
        }
        self.min = if self.count == 0 { other.min } else { self.min.min(other.min) };
        self.max = self.max.max(other.max);
        self.count += other.count;
        self.sum += other.sum;
    }

    /// Rebuilds a histogram from the output of [`Histogram::buckets`] and the original sum, min and max.
    /// Returns `None` if the buckets are malformed or contradict the min and max.
    #[must_use]
    pub fn from_buckets(
        buckets: impl IntoIterator<Item = (u64, u32)>,
        sum: u128,
        (min, max): (u64, u64),
    ) -> Option<Self> {
        let mut histogram = Self { min, max, sum, ..Self::default() };
        for (upper_bound, count) in buckets {
            let index = bucket_index(upper_bound);
            let is_ascending = histogram.buckets.last().is_none_or(|last| last.index < index);
            if count == 0 || bucket_upper_bound(index) != upper_bound || !is_ascending {
                return None;
            }
            histogram.buckets.push(Bucket { index, count, greatest: upper_bound.min(max) });
            histogram.count += u64::from(count);
        }
        let holds =
            |bucket: Option<&Bucket>, value| bucket.is_some_and(|bucket| bucket.index == bucket_index(value));
        let bounds_match =
            holds(histogram.buckets.first(), min) && holds(histogram.buckets.last(), max) && min <= max;
        (histogram.count == 0 || bounds_match).then_some(histogram)
    }

    /// The exact sum of all values.
    #[must_use]
    pub fn sum(&self) -> u128 {
        self.sum
    }

    /// Removes all values, keeping the allocation.
    pub fn clear(&mut self) {
        let mut buckets = std::mem::take(&mut self.buckets);
        buckets.clear();
        *self = Self { buckets, landmarks: self.landmarks.take_cleared(), ..Self::default() };
    }

    /// The number of values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The minimum, or `None` if the histogram is empty.
    #[must_use]
    pub fn min(&self) -> Option<u64> {
        (self.count > 0).then_some(self.min)
    }

    /// The maximum, or `None` if the histogram is empty.
    #[must_use]
    pub fn max(&self) -> Option<u64> {
        (self.count > 0).then_some(self.max)
    }

    /// The mean, rounded down; `None` if there are no values.
    #[must_use]
    pub fn mean(&self) -> Option<u64> {
        self.sum.checked_div(u128::from(self.count)).map(|mean| mean as u64)
    }

    /// The given percentile, at most 1/64 too high, or `None` if the histogram is empty.
    #[must_use]
    pub fn quantile(&self, percent: u8) -> Option<u64> {
        let max = self.max()?;
        let rank = (u128::from(self.count) * u128::from(percent.min(100))).div_ceil(100).max(1) as u64;
        if rank == 1 {
            return self.min();
        }
        let mut cumulative_count = 0;
        let quantile_bucket = self.buckets.iter().find(|bucket| {
            cumulative_count += u64::from(bucket.count);
            cumulative_count >= rank
        });
        Some(quantile_bucket.map_or(max, |bucket| self.landmarks.upper_estimate(bucket.greatest, rank)))
    }

    /// Iterates over the upper bound and count of each non-empty bucket.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u32)> {
        self.buckets.iter().map(|bucket| (bucket_upper_bound(bucket.index), bucket.count))
    }
}

/// The index of the bucket that holds `value`. Each value below 128 has its own bucket. Above that,
/// each power of two is split into 64 buckets.
pub(super) fn bucket_index(value: u64) -> u16 {
    let shift = (u64::BITS - (value | BUCKETS_PER_DOUBLING).leading_zeros()) - (PRECISION_BITS + 1);
    (u64::from(shift) * BUCKETS_PER_DOUBLING + (value >> shift)) as u16
}

/// The largest value that falls into a bucket.
fn bucket_upper_bound(bucket: u16) -> u64 {
    let bucket = u64::from(bucket);
    let shift = (bucket / BUCKETS_PER_DOUBLING).saturating_sub(1);
    let mantissa = bucket - shift * BUCKETS_PER_DOUBLING;
    (((u128::from(mantissa) + 1) << shift) - 1) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::draws::{Key, KeyPurpose};

    fn histogram_of(values: impl IntoIterator<Item = u64>) -> Histogram {
        let mut histogram = Histogram::default();
        values.into_iter().for_each(|value| histogram.add(value));
        histogram
    }

    #[test]
    fn histogram_buckets_cover_values_without_gaps() {
        for bucket in 0..3_000 {
            let upper_bound = bucket_upper_bound(bucket);
            assert_eq!(bucket_index(upper_bound), bucket);
            assert_eq!(bucket_index(upper_bound + 1), bucket + 1, "after {upper_bound}");
        }
        assert_eq!(bucket_upper_bound(bucket_index(u64::MAX)), u64::MAX);
    }

    #[test]
    fn histogram_quantiles_are_within_one_64th_of_exact_values() {
        let key = Key::new(3, KeyPurpose::Scenario, 0);
        let mut values: Vec<u64> = (0..5_000).map(|i| key.draw(i) >> (20 + i % 40)).collect();
        let histogram = histogram_of(values.iter().copied());
        values.sort_unstable();
        for percent in [0, 1, 50, 90, 99, 100] {
            let rank = (values.len() * usize::from(percent)).div_ceil(100).max(1);
            let (exact_quantile, estimate) = (values[rank - 1], histogram.quantile(percent).unwrap());
            assert!(
                estimate >= exact_quantile && estimate - exact_quantile <= exact_quantile / 64,
                "{percent}: {estimate} for {exact_quantile}"
            );
        }
        assert_eq!(histogram.min(), values.first().copied());
        assert_eq!(histogram.max(), values.last().copied());
        assert_eq!(histogram.mean(), Some(values.iter().sum::<u64>() / 5_000));
    }

    #[test]
    fn merged_histogram_equals_histogram_of_all_values() {
        let (mut merged_histogram, large_histogram) = (histogram_of([7]), histogram_of(1..=1_000));
        merged_histogram.merge(&Histogram::default());
        merged_histogram.merge(&large_histogram);
        assert_eq!(merged_histogram, histogram_of((1..=1_000).chain([7])));
        let mut empty_histogram = Histogram::default();
        empty_histogram.merge(&large_histogram);
        assert_eq!(empty_histogram, large_histogram);
    }

    #[test]
    fn empty_histogram_has_no_statistics() {
        let empty_histogram = Histogram::default();
        assert_eq!(
            (
                empty_histogram.quantile(50),
                empty_histogram.mean(),
                empty_histogram.min(),
                empty_histogram.max()
            ),
            (None, None, None, None)
        );
    }

    #[test]
    fn histogram_is_rebuilt_only_from_consistent_buckets() {
        let histogram = histogram_of([5, 5, 900, 1_000_000, u64::MAX]);
        let rebuild_histogram = |buckets: &[(u64, u32)]| {
            Histogram::from_buckets(buckets.to_vec(), histogram.sum(), (5, u64::MAX))
        };
        let buckets: Vec<_> = histogram.buckets().collect();
        assert_eq!(rebuild_histogram(&buckets), Some(histogram.clone()));
        assert_eq!(Histogram::from_buckets([], 0, (0, 0)), Some(Histogram::default()));
        for invalid_buckets in [&buckets[1..], &buckets[..2], &[(5, 0)], &[(5, 1), (5, 1)], &[(900, 2)]] {
            assert_eq!(rebuild_histogram(invalid_buckets), None, "{invalid_buckets:?}");
        }
    }
}
