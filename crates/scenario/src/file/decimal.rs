//! Decimals in a scenario file, stored as fixed-point integers: `0.05` is 50,000,000 billionths.
//!
//! Apart from a bound on a ratio, only here is a scenario value a float. The JSON parser returns `0.05` as a
//! float, which is rounded to an integer before any other code uses it. IEEE 754 specifies both the
//! parsed value and the product, so the rounding is the same on every platform.

use serde::de::{self, Deserializer, Unexpected, Visitor};
use std::fmt;
use std::ops::RangeInclusive;

/// The scale and valid range of a fixed-point decimal.
#[derive(Clone, Debug)]
pub(crate) struct FixedPointFormat {
    /// The integer that represents 1.0.
    pub(crate) scale: u64,
    /// The unit that a value has as text, as in `"5%"`, and how many of those make 1.0.
    pub(crate) unit: (char, u8),
    /// The valid range, after scaling.
    pub(crate) allowed_range: RangeInclusive<u64>,
    /// Describes the valid values, for the "expected ..." part of an error message.
    pub(crate) expected_description: &'static str,
}

impl FixedPointFormat {
    /// Deserializes a decimal and returns its scaled integer value.
    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(self, deserializer: D) -> Result<u64, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn to_fixed_point(&self, number: f64) -> Option<u64> {
        let scale = self.scale as f64;
        let (min, max) =
            (*self.allowed_range.start() as f64 / scale, *self.allowed_range.end() as f64 / scale);
        (min..=max).contains(&number).then(|| (number * scale).round() as u64)
    }
}

impl Visitor<'_> for FixedPointFormat {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected_description)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<u64, E> {
        let scaled_value =
            number.checked_mul(self.scale).filter(|scaled_value| self.allowed_range.contains(scaled_value));
        scaled_value.ok_or_else(|| E::invalid_value(Unexpected::Unsigned(number), &self))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
        let (symbol, count) = self.unit;
        let number = text.trim().strip_suffix(symbol).and_then(|number| number.trim().parse::<f64>().ok());
        number
            .and_then(|number| self.to_fixed_point(number / f64::from(count)))
            .ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<u64, E> {
        Err(E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<u64, E> {
        self.to_fixed_point(number).ok_or_else(|| E::invalid_value(Unexpected::Float(number), &self))
    }
}

/// Writes `scaled_value` / `scale` as an exact decimal. `scale` must be a power of ten.
pub(crate) fn write_decimal(f: &mut fmt::Formatter<'_>, scaled_value: u64, scale: u64) -> fmt::Result {
    let decimal_places = scale.ilog10() as usize;
    let fraction = format!("{:0decimal_places$}", scaled_value % scale);
    match fraction.trim_end_matches('0') {
        "" => write!(f, "{}", scaled_value / scale),
        fraction_digits => write!(f, "{}.{fraction_digits}", scaled_value / scale),
    }
}
