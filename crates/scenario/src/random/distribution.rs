//! Distributions of durations, such as message latency, fsync latency and the time between faults.
//!
//! A sample depends only on 32 random bits and uses integer arithmetic, so a seed gives the same
//! result on every platform. Long-tailed distributions are interpolated between 257 tabulated
//! quantiles (knots). On either side of the median there are eight knots per octave, that is, per
//! halving of the tail probability.
//!
//! Accuracy: the tabulated quantiles are exact to a nanosecond. Between them, an exponential is
//! within 0.3 % of the true quantile from the tenth percentile up, and its mean is within 0.5 %. A
//! lognormal's mean, median, 1st and 99th percentile are within 0.5 %, provided that p99 is at most
//! 30 times the median.
//!
//! Limits: the table ends at the quantiles 2^-17 and 1 - 2^-17. One sample in 131,072 falls beyond
//! each end and is clamped to that end. For an exponential, the upper end is 11.8 times the mean.
//! For a lognormal whose p99 is 100 times its median, clamping lowers the mean by up to 2 %; with a
//! larger ratio the error is larger. No value in a table exceeds one day.

use crate::duration::{DAY, DisplayDuration};
use crate::random::histogram::Histogram;
use crate::random::quantiles::{
    EXPONENTIAL_QUANTILES, FRACTION_BITS, MEDIAN_INDEX, NORMAL_LOWER_QUANTILES, NORMAL_P99, QUANTILE_COUNT,
};
use std::fmt;
use whitewater_check::types::Nanos;

/// A distribution of durations, in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Distribution {
    /// A constant duration.
    Constant(Nanos),
    /// Uniform over the inclusive range from `low` to `low + width`.
    Uniform {
        /// The minimum.
        low: Nanos,
        /// The maximum minus the minimum.
        width: Nanos,
    },
    /// An exponential, lognormal or measured distribution, sampled from a table of quantiles.
    Quantiles(Box<Quantiles>),
}

/// An exponential, lognormal or measured distribution, as a table of quantiles.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quantiles {
    parameters: DistributionParams,
    /// The tabulated quantiles in nanoseconds, in ascending order. Samples are interpolated between
    /// them.
    quantile_values: [Nanos; QUANTILE_COUNT],
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum DistributionParams {
    /// Its tail is too long for the table, which gives only its min and max.
    Measured(Histogram),
    Exponential {
        mean: Nanos,
    },
    Lognormal {
        median: Nanos,
        p99: Nanos,
    },
}

impl Distribution {
    /// A distribution that always yields `duration`.
    #[must_use]
    pub fn constant(duration: Nanos) -> Self {
        Self::Constant(duration)
    }

    /// The uniform distribution from `low` to `high`, inclusive. If the range is wider than 2^32 ns
    /// (4.3 s), the possible values are more than a nanosecond apart.
    ///
    /// # Panics
    ///
    /// If `low` is above `high`.
    #[must_use]
    pub fn uniform(low: Nanos, high: Nanos) -> Self {
        assert!(low <= high, "a uniform distribution from {low} to {high} ns is empty");
        Self::Uniform { low, width: high - low }
    }

    /// The exponential distribution: the time until the next of many independent events.
    #[must_use]
    pub fn exponential(mean: Nanos) -> Self {
        let mut quantile_values = EXPONENTIAL_QUANTILES;
        for value in &mut quantile_values {
            let product = (u128::from(mean) * u128::from(*value)) >> FRACTION_BITS;
            *value = product.min(u128::from(DAY)) as Nanos;
        }
        Self::Quantiles(Box::new(Quantiles {
            parameters: DistributionParams::Exponential { mean },
            quantile_values,
        }))
    }

    /// The lognormal distribution with the given median and 99th percentile. A sample is
    /// `median * (p99 / median)^(z / z99)`, where z is a standard normal variable and z99 is its 99th
    /// percentile.
    ///
    /// # Panics
    ///
    /// If `median` is 0 or above `p99`, or `p99` is above one day.
    #[must_use]
    pub fn lognormal(median: Nanos, p99: Nanos) -> Self {
        assert!(
            0 < median && median <= p99 && p99 <= DAY,
            "no lognormal has median {median} and p99 {p99} ns"
        );
        let log_ratio = i128::from(fixed_point_log2(p99) - fixed_point_log2(median));
        let quantile_values = std::array::from_fn(|i| {
            let is_lower_half = i <= MEDIAN_INDEX;
            let z_score =
                i128::from(NORMAL_LOWER_QUANTILES[if is_lower_half { i } else { QUANTILE_COUNT - 1 - i }]);
            let exponent = log_ratio * z_score / i128::from(NORMAL_P99);
            scale_by_exp2(median, if is_lower_half { -exponent } else { exponent } as i64)
        });
        Self::Quantiles(Box::new(Quantiles {
            parameters: DistributionParams::Lognormal { median, p99 },
            quantile_values,
        }))
    }

    pub(crate) fn measured(histogram: Histogram) -> Self {
        let last = QUANTILE_COUNT as u64 - 1;
        let quantile_values =
            std::array::from_fn(|i| histogram.sample((u64::from(u32::MAX) * i as u64 / last) as u32));
        Self::Quantiles(Box::new(Quantiles {
            parameters: DistributionParams::Measured(histogram),
            quantile_values,
        }))
    }

    /// The distribution of half the duration, such as one way of a round trip.
    pub(crate) fn halved(&self) -> Self {
        match self {
            Self::Constant(duration) => Self::Constant(duration / 2),
            Self::Uniform { low, width } => Self::uniform(low / 2, (low + width) / 2),
            Self::Quantiles(table) => match &table.parameters {
                DistributionParams::Exponential { mean } => Self::exponential(mean / 2),
                DistributionParams::Lognormal { median, p99 } => {
                    Self::lognormal(median.div_ceil(2), p99.div_ceil(2))
                }
                DistributionParams::Measured(histogram) => Self::measured(histogram.halved()),
            },
        }
    }

    /// Maps random bits to a duration. The mapping is monotonic.
    #[inline]
    #[must_use]
    pub fn sample(&self, random_bits: u32) -> Nanos {
        match self {
            Self::Constant(duration) => *duration,
            Self::Uniform { low, width } => {
                low + ((u128::from(random_bits) * (u128::from(*width) + 1)) >> 32) as Nanos
            }
            Self::Quantiles(quantile_table) => quantile_table.sample(random_bits),
        }
    }

    /// The duration that half of the samples exceed.
    #[must_use]
    pub fn median(&self) -> Nanos {
        self.sample(1 << 31)
    }

    /// The mean of 1,024 evenly spaced samples.
    #[must_use]
    pub fn estimated_mean(&self) -> Nanos {
        // Each sample is divided first, so that the sum of long durations does not overflow.
        fn mean_of(sample: impl Fn(u64) -> Nanos) -> Nanos {
            (0..1024).map(|i| sample((i << 22) + (1 << 21)) / 1024).sum()
        }
        match *self {
            // Most runs need this case, and 64-bit products can be vectorised.
            Self::Uniform { low, width } if width < 1 << 32 => {
                mean_of(|bits| low + ((bits * (width + 1)) >> 32))
            }
            Self::Constant(_) | Self::Uniform { .. } | Self::Quantiles(_) => {
                mean_of(|bits| self.sample(bits as u32))
            }
        }
    }

    /// The largest possible sample.
    #[must_use]
    pub fn max(&self) -> Nanos {
        match self {
            Self::Constant(duration) => *duration,
            Self::Uniform { low, width } => low + width,
            Self::Quantiles(quantile_table) => quantile_table.quantile_values[QUANTILE_COUNT - 1],
        }
    }

    /// The smallest possible sample.
    #[must_use]
    pub fn min(&self) -> Nanos {
        match self {
            Self::Constant(duration) => *duration,
            Self::Uniform { low, .. } => *low,
            Self::Quantiles(quantile_table) => quantile_table.quantile_values[0],
        }
    }
}

impl Quantiles {
    /// Maps random bits to a duration by interpolating linearly between two tabulated quantiles. The
    /// top bit selects the lower or upper half of the distribution, and the other bits give the
    /// distance from the outer end of that half. The leading zeros of the distance select a power of
    /// two, the three bits after its highest set bit select one of the eight quantiles in that range,
    /// and the next 28 bits give the position between that quantile and the next.
    #[inline]
    fn sample(&self, random_bits: u32) -> Nanos {
        if let DistributionParams::Measured(histogram) = &self.parameters {
            return histogram.sample(random_bits);
        }
        let is_upper_half = random_bits >> 31 == 1;
        let tail_distance = if is_upper_half { !random_bits } else { random_bits }.max(1 << 15);
        let power_of_two_index = 16 - tail_distance.leading_zeros();
        let normalized_distance = tail_distance << tail_distance.leading_zeros();
        let table_index = (power_of_two_index << 3 | (normalized_distance >> 28 & 7)) as usize;
        let fraction = i128::from(normalized_distance & 0x0fff_ffff);
        let (from_index, to_index) = if is_upper_half {
            (QUANTILE_COUNT - 1 - table_index, QUANTILE_COUNT - 2 - table_index)
        } else {
            (table_index, table_index + 1)
        };
        let (from_value, to_value) =
            (self.quantile_values[from_index] as i64, self.quantile_values[to_index] as i64);
        (from_value + ((i128::from(to_value - from_value) * fraction) >> 28) as i64) as Nanos
    }
}

/// Formats the distribution in scenario file syntax.
impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(duration) => write!(f, "\"{}\"", DisplayDuration(*duration)),
            Self::Uniform { low, width } => {
                write!(
                    f,
                    r#"{{"uniform": ["{}", "{}"]}}"#,
                    DisplayDuration(*low),
                    DisplayDuration(low + width)
                )
            }
            Self::Quantiles(quantile_table) => match quantile_table.parameters {
                DistributionParams::Measured(ref histogram) => histogram.fmt(f),
                DistributionParams::Exponential { mean } => {
                    write!(f, r#"{{"exponential": {{"mean": "{}"}}}}"#, DisplayDuration(mean))
                }
                DistributionParams::Lognormal { median, p99 } => {
                    write!(
                        f,
                        r#"{{"lognormal": {{"median": "{}", "p99": "{}"}}}}"#,
                        DisplayDuration(median),
                        DisplayDuration(p99)
                    )
                }
            },
        }
    }
}

/// Returns the binary logarithm of `n` in units of 2^-32, rounded down. `n` must be at least 1. The
/// integer part is the position of the highest set bit. The fraction bits are found by repeatedly
/// squaring the mantissa: a bit is 1 if the square is at least 2.
fn fixed_point_log2(n: u64) -> i64 {
    let integer_part = n.ilog2();
    let mut mantissa = u128::from(n) << (63 - integer_part);
    let mut fixed_point_log = i64::from(integer_part);
    for _ in 0..FRACTION_BITS {
        mantissa = (mantissa * mantissa) >> 63;
        let carry = mantissa >> 64;
        mantissa >>= carry;
        fixed_point_log = fixed_point_log << 1 | carry as i64;
    }
    fixed_point_log
}

/// Returns `duration` multiplied by 2 to the power `exponent`, rounded and capped at one day. The
/// exponent is in units of 2^-32.
fn scale_by_exp2(duration: Nanos, exponent: i64) -> Nanos {
    let integer_part = exponent >> FRACTION_BITS;
    if integer_part >= 47 {
        return DAY;
    }
    let shift = 62 - integer_part;
    if shift >= 127 {
        return 0;
    }
    let product = u128::from(duration) * exp2_fraction(exponent as u32) + (1 << (shift - 1));
    (product >> shift).min(u128::from(DAY)) as Nanos
}

/// Returns `2^fraction`, with the fraction in units of 2^-32 and the result in units of 2^-62. Each set
/// bit of the fraction multiplies the result by the corresponding element of `ROOTS_OF_TWO`.
fn exp2_fraction(fraction: u32) -> u128 {
    let mut product = 1 << 62;
    for (i, root) in ROOTS_OF_TWO.iter().enumerate() {
        if fraction >> (31 - i) & 1 == 1 {
            product = (product * root) >> 62;
        }
    }
    product
}

/// The values 2^(1/2), 2^(1/4), 2^(1/8) and so on, in units of 2^-62.
const ROOTS_OF_TWO: [u128; 32] = {
    let mut roots = [0; 32];
    let mut root: u128 = 2 << 62;
    let mut i = 0;
    while i < 32 {
        root = (root << 62).isqrt();
        roots[i] = root;
        i += 1;
    }
    roots
};

#[cfg(test)]
mod tests {
    use super::*;

    const FIXED_POINT_ONE: f64 = (1_u64 << FRACTION_BITS) as f64;

    #[test]
    fn mean_of_a_uniform_distribution_is_that_of_its_samples() {
        for width in (0..40).flat_map(|bits| [(1 << bits) - 1, 1 << bits, 3 << bits]) {
            let uniform = Distribution::Uniform { low: 12_345, width };
            let samples = (1 << 21..=u32::MAX).step_by(1 << 22).map(|bits| uniform.sample(bits) / 1024);
            assert_eq!(uniform.estimated_mean(), samples.sum::<Nanos>(), "{width}");
        }
    }

    #[test]
    fn fixed_point_log2_matches_floating_point() {
        for n in [1, 2, 3, 7, 10, 1_000, 12_345_678_901, DAY, u64::MAX >> 12] {
            let error = fixed_point_log2(n) as f64 / FIXED_POINT_ONE - (n as f64).log2();
            assert!(error.abs() < 1e-9, "log2({n}) is off by {error}");
        }
    }

    #[test]
    fn fixed_point_exp2_matches_floating_point() {
        for n in -400..300 {
            let exponent = f64::from(n) * 0.0937;
            let expected = (1e9 * exponent.exp2()).min(DAY as f64);
            let actual = scale_by_exp2(1_000_000_000, (exponent * FIXED_POINT_ONE) as i64) as f64;
            assert!(
                (actual - expected).abs() <= expected * 1e-8 + 1.0,
                "2^{exponent}: {actual}, not {expected}"
            );
        }
        assert_eq!(scale_by_exp2(1, i64::MAX), DAY);
        assert_eq!(scale_by_exp2(DAY, i64::MIN), 0);
    }

    #[test]
    fn exponential_quantile_table_matches_inverse_cdf() {
        for (i, quantile_value) in EXPONENTIAL_QUANTILES.iter().enumerate() {
            let expected = -(-table_probability(i)).ln_1p();
            let actual = *quantile_value as f64 / FIXED_POINT_ONE;
            assert!((actual - expected).abs() < 1e-9, "knot {i}: {actual}, not {expected}");
        }
    }

    /// Integrating the normal density up to each tabulated quantile must give that quantile's
    /// probability.
    #[test]
    fn normal_quantile_table_matches_integrated_density() {
        for (i, quantile_value) in NORMAL_LOWER_QUANTILES.iter().enumerate() {
            let z_score = *quantile_value as f64 / FIXED_POINT_ONE;
            let interval_count = 2_000;
            let interval_width = z_score / f64::from(interval_count);
            let density = |point: i32| (-(f64::from(point) * interval_width).powi(2) / 2.0).exp();
            let simpson_sum: f64 = (1..interval_count)
                .map(|point| density(point) * if point % 2 == 1 { 4.0 } else { 2.0 })
                .sum();
            let area = (density(0) + simpson_sum + density(interval_count)) * interval_width
                / 3.0
                / (2.0 * std::f64::consts::PI).sqrt();
            let lower_tail = 0.5 - area;
            assert!(
                (lower_tail - table_probability(i)).abs() < 1e-9,
                "knot {i}: {lower_tail}, not {}",
                table_probability(i)
            );
        }
    }

    fn table_probability(table_index: usize) -> f64 {
        let lower_half_probability =
            |n: usize| (2_f64).powi(n as i32 / 8 - 17) * (1.0 + (n % 8) as f64 / 8.0);
        if table_index <= MEDIAN_INDEX {
            lower_half_probability(table_index)
        } else {
            1.0 - lower_half_probability(QUANTILE_COUNT - 1 - table_index)
        }
    }
}
