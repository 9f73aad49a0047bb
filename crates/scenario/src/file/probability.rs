//! Probabilities in a scenario file: decimals from 0 to 1, stored in parts per billion.

use crate::file::decimal::{self, FixedPointFormat};
use crate::random::draws::Chance;
use serde::de::{Deserialize, Deserializer};
use std::fmt;

const BILLION: u64 = 1_000_000_000;

/// A probability in parts per billion, at most 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Probability(u64);

impl Probability {
    /// Describes a valid probability, for the "expected ..." part of an error message.
    pub(crate) const EXPECTED_DESCRIPTION: &str = "a probability from 0 to 1";

    /// Creates a probability from parts per billion, clamped to 1.
    pub(crate) const fn from_per_billion(parts_per_billion: u64) -> Self {
        Self(if parts_per_billion < BILLION { parts_per_billion } else { BILLION })
    }

    /// The probability in parts per billion.
    pub(crate) fn to_per_billion(self) -> u64 {
        self.0
    }

    /// Converts to the simulator's form of a probability: an integer threshold out of 2^32.
    pub(crate) fn to_chance(self) -> Chance {
        Chance::per_billion(self.0)
    }
}

impl fmt::Display for Probability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        decimal::write_decimal(f, self.0, BILLION)
    }
}

impl<'de> Deserialize<'de> for Probability {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fixed_point = FixedPointFormat {
            scale: BILLION,
            unit: ('%', 100),
            allowed_range: 0..=BILLION,
            expected_description: Self::EXPECTED_DESCRIPTION,
        };
        fixed_point.deserialize(deserializer).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probability_parses_to_parts_per_billion() {
        let cases = [
            ("0", 0, "0"),
            ("1", BILLION, "1"),
            ("1.0", BILLION, "1"),
            ("0.1", 100_000_000, "0.1"),
            ("0.3", 300_000_000, "0.3"),
            ("0.07", 70_000_000, "0.07"),
            ("0.123456789", 123_456_789, "0.123456789"),
            ("1e-9", 1, "0.000000001"),
            ("1e-10", 0, "0"),
            ("-0.0", 0, "0"),
        ];
        for (text, parts_per_billion, expected_text) in cases {
            let probability: Probability = serde_json::from_str(text).unwrap();
            assert_eq!(probability.to_per_billion(), parts_per_billion, "{text}");
            assert_eq!(probability.to_string(), expected_text, "{text}");
        }
        for invalid_json in ["1.000000001", "2", "-1", "-0.1", "1e300", "\"0.1\"", "null", "[0]"] {
            assert!(serde_json::from_str::<Probability>(invalid_json).is_err(), "{invalid_json}");
        }
    }
}
