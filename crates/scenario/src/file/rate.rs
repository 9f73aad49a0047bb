//! Clock rates in a scenario file: decimals from 0.1 to 10, stored in parts per million.

use crate::file::decimal::{self, FixedPoint};
use serde::de::{Deserialize, Deserializer};
use std::fmt;
use std::ops::RangeInclusive;

const MILLION: u64 = 1_000_000;

/// 0.1 to 10 times the rate of virtual time, in parts per million.
const ALLOWED_PPM: RangeInclusive<u64> = MILLION / 10..=10 * MILLION;

/// The rate of a clock relative to virtual time, in parts per million.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rate(u64);

impl Rate {
    /// Describes a valid value in error messages.
    pub(crate) const EXPECTED: &str = "a rate from 0.1 to 10";

    /// Creates a rate from parts per million, clamped to the allowed range.
    pub(crate) fn ppm(parts: u64) -> Self {
        Self(parts.clamp(*ALLOWED_PPM.start(), *ALLOWED_PPM.end()))
    }

    /// The rate in parts per million.
    pub(crate) fn to_ppm(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        decimal::write_decimal(f, self.0, MILLION)
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let decimal = FixedPoint { scale: MILLION, allowed: ALLOWED_PPM, expected: Self::EXPECTED };
        decimal.deserialize(deserializer).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_parses_to_parts_per_million() {
        let table = [
            ("1", 1_000_000, "1"),
            ("10", 10_000_000, "10"),
            ("0.1", 100_000, "0.1"),
            ("1.2", 1_200_000, "1.2"),
            ("0.333333", 333_333, "0.333333"),
            ("1.0000004", 1_000_000, "1"),
        ];
        for (text, parts, formatted) in table {
            let rate: Rate = serde_json::from_str(text).unwrap();
            assert_eq!((rate.to_ppm(), rate.to_string().as_str()), (parts, formatted), "{text}");
        }
        for invalid in
            ["0", "0.09999", "10.0001", "11", "-1", "18446744073709551615", "1e300", "\"1\"", "null"]
        {
            assert!(serde_json::from_str::<Rate>(invalid).is_err(), "{invalid}");
        }
    }
}
