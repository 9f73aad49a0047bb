//! Clock rates in a scenario file: decimals from 0.1 to 10, stored in parts per million.

use crate::file::decimal::{self, FixedPointFormat};
use serde::de::{Deserialize, Deserializer};
use std::fmt;
use std::ops::RangeInclusive;

const MILLION: u64 = 1_000_000;

/// The allowed clock rates, in parts per million: 0.1 to 10 times the rate of virtual time.
const ALLOWED_PPM: RangeInclusive<u64> = MILLION / 10..=10 * MILLION;

/// The rate of a clock relative to virtual time, in parts per million.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockRate(u64);

impl ClockRate {
    /// Describes a valid clock rate, for the "expected ..." part of an error message.
    pub(crate) const EXPECTED_DESCRIPTION: &str = "a rate from 0.1 to 10";

    /// Creates a rate from parts per million, clamped to the allowed range.
    pub(crate) fn from_ppm(ppm: u64) -> Self {
        Self(ppm.clamp(*ALLOWED_PPM.start(), *ALLOWED_PPM.end()))
    }

    /// The rate in parts per million.
    pub(crate) fn to_ppm(self) -> u64 {
        self.0
    }
}

impl fmt::Display for ClockRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        decimal::write_decimal(f, self.0, MILLION)
    }
}

impl<'de> Deserialize<'de> for ClockRate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fixed_point = FixedPointFormat {
            scale: MILLION,
            unit: ('x', 1),
            allowed_range: ALLOWED_PPM,
            expected_description: Self::EXPECTED_DESCRIPTION,
        };
        fixed_point.deserialize(deserializer).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_rate_parses_to_parts_per_million() {
        let cases = [
            ("1", 1_000_000, "1"),
            ("10", 10_000_000, "10"),
            ("0.1", 100_000, "0.1"),
            ("1.2", 1_200_000, "1.2"),
            ("0.333333", 333_333, "0.333333"),
            ("1.0000004", 1_000_000, "1"),
        ];
        for (text, ppm, expected_text) in cases {
            let rate: ClockRate = serde_json::from_str(text).unwrap();
            assert_eq!((rate.to_ppm(), rate.to_string().as_str()), (ppm, expected_text), "{text}");
        }
        for invalid_json in
            ["0", "0.09999", "10.0001", "11", "-1", "18446744073709551615", "1e300", "\"1\"", "null"]
        {
            assert!(serde_json::from_str::<ClockRate>(invalid_json).is_err(), "{invalid_json}");
        }
    }
}
