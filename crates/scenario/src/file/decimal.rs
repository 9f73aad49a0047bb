//! Decimals in a scenario file, stored as fixed-point integers: `0.05` is 50,000,000 billionths.
//!
//! This is the only place where a scenario value is a float. The JSON parser returns `0.05` as a
//! float, which is rounded to an integer before any other code uses it. IEEE 754 specifies both the
//! parsed value and the product, so the rounding is the same on every platform.

use serde::de::{self, Deserializer, Unexpected, Visitor};
use std::fmt;
use std::ops::RangeInclusive;

/// The scale and valid range of a fixed-point decimal.
#[derive(Clone, Debug)]
pub(crate) struct FixedPoint {
    /// The integer that represents 1.0.
    pub(crate) scale: u64,
    /// The valid range, after scaling.
    pub(crate) allowed: RangeInclusive<u64>,
    /// Describes a valid value in error messages.
    pub(crate) expected: &'static str,
}

impl FixedPoint {
    /// Deserializes a decimal and returns its scaled integer value.
    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(self, deserializer: D) -> Result<u64, D::Error> {
        deserializer.deserialize_f64(self)
    }

    fn to_fixed(&self, number: f64) -> Option<u64> {
        let scale = self.scale as f64;
        let (min, max) = (*self.allowed.start() as f64 / scale, *self.allowed.end() as f64 / scale);
        (min..=max).contains(&number).then(|| (number * scale).round() as u64)
    }
}

impl Visitor<'_> for FixedPoint {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<u64, E> {
        let scaled = number.checked_mul(self.scale).filter(|scaled| self.allowed.contains(scaled));
        scaled.ok_or_else(|| E::invalid_value(Unexpected::Unsigned(number), &self))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<u64, E> {
        Err(E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<u64, E> {
        self.to_fixed(number).ok_or_else(|| E::invalid_value(Unexpected::Float(number), &self))
    }
}

/// Writes `scaled` / `scale` as an exact decimal. `scale` must be a power of ten.
pub(crate) fn write_decimal(f: &mut fmt::Formatter<'_>, scaled: u64, scale: u64) -> fmt::Result {
    let decimals = scale.ilog10() as usize;
    let fraction = format!("{:0decimals$}", scaled % scale);
    match fraction.trim_end_matches('0') {
        "" => write!(f, "{}", scaled / scale),
        digits => write!(f, "{}.{digits}", scaled / scale),
    }
}
