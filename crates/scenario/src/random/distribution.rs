//! Distributions of durations, such as message latency, fsync latency and the time between faults.
//!
//! A sample depends only on 32 random bits and uses integer arithmetic, so a seed gives the same
//! result on every platform. Long-tailed distributions are interpolated between 257 quantiles,
//! eight for each octave of probability on either side of the median.
//!
//! Accuracy: the tabulated quantiles are exact to a nanosecond. Between them, an exponential is
//! within 0.3 % of the true quantile from the tenth percentile up, and its mean is within 0.5 %. A
//! lognormal's mean, median, 1st and 99th percentile are within 0.5 %, provided that p99 is at most
//! 30 times the median.
//!
//! Limits: the table ends at the quantiles 2^-17 and 1 - 2^-17. One sample in 131,072 falls beyond
//! each end and is clamped to it. For an exponential, the upper end is 11.8 times the mean.
//! Clamping lowers the mean of a lognormal whose p99 is 100 times its median by up to 2 %, and that
//! of steeper ones by more. No value in a table exceeds one day.

use crate::duration::{DAY, DisplayDuration};
use crate::random::quantiles::{
    EXPONENTIAL, FRACTION_BITS, KNOT_COUNT, MEDIAN_KNOT, NORMAL_LOWER_HALF, NORMAL_P99,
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
    /// A distribution with a long tail.
    Quantiles(Box<Quantiles>),
}

/// A distribution with a long tail, as a table of quantiles.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quantiles {
    parameters: Parameters,
    knots: [Nanos; KNOT_COUNT],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Parameters {
    Exponential { mean: Nanos },
    Lognormal { median: Nanos, p99: Nanos },
}

impl Distribution {
    /// A distribution that always yields `time`.
    #[must_use]
    pub fn constant(time: Nanos) -> Self {
        Self::Constant(time)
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
        let knots = std::array::from_fn(|i| {
            let product = (u128::from(mean) * u128::from(EXPONENTIAL[i])) >> FRACTION_BITS;
            product.min(u128::from(DAY)) as Nanos
        });
        Self::Quantiles(Box::new(Quantiles { parameters: Parameters::Exponential { mean }, knots }))
    }

    /// The lognormal distribution with this median and this 99th percentile: `median * (p99 / median)^(z / z99)` with z
    /// normal.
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
        let log_ratio = i128::from(log2(p99) - log2(median));
        let knots = std::array::from_fn(|i| {
            let is_lower_half = i <= MEDIAN_KNOT;
            let z = i128::from(NORMAL_LOWER_HALF[if is_lower_half { i } else { KNOT_COUNT - 1 - i }]);
            let exponent = log_ratio * z / i128::from(NORMAL_P99);
            scale_by_exp2(median, if is_lower_half { -exponent } else { exponent } as i64)
        });
        Self::Quantiles(Box::new(Quantiles { parameters: Parameters::Lognormal { median, p99 }, knots }))
    }

    /// Maps random bits to a duration. The mapping is monotonic.
    #[inline]
    #[must_use]
    pub fn sample(&self, bits: u32) -> Nanos {
        match self {
            Self::Constant(time) => *time,
            Self::Uniform { low, width } => {
                low + ((u128::from(bits) * (u128::from(*width) + 1)) >> 32) as Nanos
            }
            Self::Quantiles(table) => table.sample(bits),
        }
    }

    /// The largest possible sample.
    #[must_use]
    pub fn max(&self) -> Nanos {
        match self {
            Self::Constant(time) => *time,
            Self::Uniform { low, width } => low + width,
            Self::Quantiles(table) => table.knots[KNOT_COUNT - 1],
        }
    }

    /// The smallest possible sample.
    #[must_use]
    pub fn min(&self) -> Nanos {
        match self {
            Self::Constant(time) => *time,
            Self::Uniform { low, .. } => *low,
            Self::Quantiles(table) => table.knots[0],
        }
    }
}

impl Quantiles {
    /// Each half of the range of `bits` counts the distance from its own end of the distribution. The leading zeros of
    /// that distance give the octave, the next three bits the knot, and the other 28 bits the position between two
    /// knots.
    #[inline]
    fn sample(&self, bits: u32) -> Nanos {
        let is_upper_half = bits >> 31 == 1;
        let distance = if is_upper_half { !bits } else { bits }.max(1 << 15);
        let octave = 16 - distance.leading_zeros();
        let normalized = distance << distance.leading_zeros();
        let knot = (octave << 3 | (normalized >> 28 & 7)) as usize;
        let fraction = i128::from(normalized & 0x0fff_ffff);
        let (from, to) =
            if is_upper_half { (KNOT_COUNT - 1 - knot, KNOT_COUNT - 2 - knot) } else { (knot, knot + 1) };
        let (from, to) = (self.knots[from] as i64, self.knots[to] as i64);
        (from + ((i128::from(to - from) * fraction) >> 28) as i64) as Nanos
    }
}

/// Formats the distribution in scenario file syntax.
impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(time) => write!(f, "\"{}\"", DisplayDuration(*time)),
            Self::Uniform { low, width } => {
                write!(
                    f,
                    r#"{{"uniform": ["{}", "{}"]}}"#,
                    DisplayDuration(*low),
                    DisplayDuration(low + width)
                )
            }
            Self::Quantiles(table) => match table.parameters {
                Parameters::Exponential { mean } => {
                    write!(f, r#"{{"exponential": {{"mean": "{}"}}}}"#, DisplayDuration(mean))
                }
                Parameters::Lognormal { median, p99 } => {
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

/// The binary logarithm of `n` (at least 1) in units of 2^-32, rounded down. The integer part is
/// the position of the highest set bit. Each fraction bit is 1 if squaring the mantissa reaches 2.
fn log2(n: u64) -> i64 {
    let integer_part = n.ilog2();
    let mut mantissa = u128::from(n) << (63 - integer_part);
    let mut bits = i64::from(integer_part);
    for _ in 0..FRACTION_BITS {
        mantissa = (mantissa * mantissa) >> 63;
        let carry = mantissa >> 64;
        mantissa >>= carry;
        bits = bits << 1 | carry as i64;
    }
    bits
}

/// `time * 2^exponent`, with the exponent in units of 2^-32, rounded. At most one day.
fn scale_by_exp2(time: Nanos, exponent: i64) -> Nanos {
    let integer_part = exponent >> FRACTION_BITS;
    if integer_part >= 47 {
        return DAY;
    }
    let shift = 62 - integer_part;
    if shift >= 127 {
        return 0;
    }
    let product = u128::from(time) * exp2_fraction(exponent as u32) + (1 << (shift - 1));
    (product >> shift).min(u128::from(DAY)) as Nanos
}

/// `2^fraction`, with the fraction in units of 2^-32 and the result in units of 2^-62. This is the product of the roots
/// of 2 for all bits that are set.
fn exp2_fraction(fraction: u32) -> u128 {
    let mut product = 1 << 62;
    for (i, root) in ROOTS.iter().enumerate() {
        if fraction >> (31 - i) & 1 == 1 {
            product = (product * root) >> 62;
        }
    }
    product
}

/// The square root of 2, the square root of that, and so on, in units of 2^-62.
const ROOTS: [u128; 32] = {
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

    const ONE: f64 = (1_u64 << FRACTION_BITS) as f64;

    #[test]
    fn fixed_point_log2_matches_floating_point() {
        for n in [1, 2, 3, 7, 10, 1_000, 12_345_678_901, DAY, u64::MAX >> 12] {
            let error = log2(n) as f64 / ONE - (n as f64).log2();
            assert!(error.abs() < 1e-9, "log2({n}) is off by {error}");
        }
    }

    #[test]
    fn fixed_point_exp2_matches_floating_point() {
        for n in -400..300 {
            let exponent = f64::from(n) * 0.0937;
            let expected = (1e9 * exponent.exp2()).min(DAY as f64);
            let actual = scale_by_exp2(1_000_000_000, (exponent * ONE) as i64) as f64;
            assert!(
                (actual - expected).abs() <= expected * 1e-8 + 1.0,
                "2^{exponent}: {actual}, not {expected}"
            );
        }
        assert_eq!(scale_by_exp2(1, i64::MAX), DAY);
        assert_eq!(scale_by_exp2(DAY, i64::MIN), 0);
    }

    #[test]
    fn exponential_table_matches_inverse_cdf() {
        for (i, knot) in EXPONENTIAL.iter().enumerate() {
            let expected = -(-probability(i)).ln_1p();
            let actual = *knot as f64 / ONE;
            assert!((actual - expected).abs() < 1e-9, "knot {i}: {actual}, not {expected}");
        }
    }

    /// Checks the inverse: integrating the density up to each table value must give its probability.
    #[test]
    fn normal_table_matches_integrated_density() {
        for (i, knot) in NORMAL_LOWER_HALF.iter().enumerate() {
            let z = *knot as f64 / ONE;
            let steps = 2_000;
            let width = z / f64::from(steps);
            let density = |step: i32| (-(f64::from(step) * width).powi(2) / 2.0).exp();
            let simpson: f64 = (1..steps).map(|s| density(s) * if s % 2 == 1 { 4.0 } else { 2.0 }).sum();
            let area =
                (density(0) + simpson + density(steps)) * width / 3.0 / (2.0 * std::f64::consts::PI).sqrt();
            let lower_tail = 0.5 - area;
            assert!(
                (lower_tail - probability(i)).abs() < 1e-9,
                "knot {i}: {lower_tail}, not {}",
                probability(i)
            );
        }
    }

    fn probability(knot: usize) -> f64 {
        let lower_half = |n: usize| (2_f64).powi(n as i32 / 8 - 17) * (1.0 + (n % 8) as f64 / 8.0);
        if knot <= MEDIAN_KNOT { lower_half(knot) } else { 1.0 - lower_half(KNOT_COUNT - 1 - knot) }
    }
}
