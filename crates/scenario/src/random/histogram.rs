//! A measured distribution of durations: cumulative counts at bucket bounds.
//!
//! Within a bucket the samples are uniform, as Prometheus's `histogram_quantile` assumes. Every bucket keeps its share
//! of the 2^32 random values, so a tail of one sample in a billion survives.

use std::fmt;
use whitewater_check::types::Nanos;

/// Counts are stored in units of 10^-9, because a rate is a valid count.
pub(crate) const COUNT_SCALE: u128 = 1_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Histogram {
    /// In ascending order. The first starts at 0, and the last is not empty.
    buckets: Vec<Bucket>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bucket {
    upper_bound: Nanos,
    cumulative_count: u128,
    /// The random values below this one fall into this bucket or an earlier one.
    end: u64,
}

impl Histogram {
    /// Takes upper bounds with their cumulative counts, both in ascending order. The last count must not be 0.
    pub(crate) fn new(counts: &[(Nanos, u128)]) -> Self {
        let total = counts.last().map_or(0, |(_, count)| *count);
        assert!((1..1 << 96).contains(&total), "a histogram cannot have {total} samples");
        let used = counts.partition_point(|(_, count)| *count < total) + 1;
        let bucket = |&(upper_bound, cumulative_count): &(Nanos, u128)| Bucket {
            upper_bound,
            cumulative_count,
            end: ((cumulative_count << 32) / total) as u64,
        };
        Self { buckets: counts[..used].iter().map(bucket).collect() }
    }

    /// Maps random bits to a duration. The mapping is monotonic.
    #[inline(never)]
    pub(crate) fn sample(&self, random_bits: u32) -> Nanos {
        let position = self.buckets.partition_point(|bucket| bucket.end <= u64::from(random_bits));
        let Bucket { upper_bound, end, .. } = self.buckets[position];
        let previous = position.checked_sub(1).map(|previous| self.buckets[previous]);
        let (lower_bound, start) = previous.map_or((0, 0), |bucket| (bucket.upper_bound, bucket.end));
        let offset = u128::from(upper_bound - lower_bound) * u128::from(u64::from(random_bits) - start + 1);
        lower_bound + (offset / u128::from(end - start)) as Nanos
    }

    pub(crate) fn halved(&self) -> Self {
        let mut counts: Vec<(Nanos, u128)> = Vec::new();
        for bucket in &self.buckets {
            // Bounds that were a nanosecond apart become one.
            counts.pop_if(|(bound, _)| *bound == bucket.upper_bound / 2);
            counts.push((bucket.upper_bound / 2, bucket.cumulative_count));
        }
        Self::new(&counts)
    }
}

/// Formats the histogram in scenario file syntax.
impl fmt::Display for Histogram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let decimal = |value: u128| {
            let text = format!("{}.{:09}", value / COUNT_SCALE, value % COUNT_SCALE);
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        };
        f.write_str(r#"{"histogram": {"unit": "s", "buckets": ["#)?;
        let mut count = String::new();
        for bucket in &self.buckets {
            count = decimal(bucket.cumulative_count);
            write!(f, r#""{{le={}}} {count}", "#, decimal(bucket.upper_bound.into()))?;
        }
        write!(f, r#""{{le=+Inf}} {count}"]}}}}"#)
    }
}
