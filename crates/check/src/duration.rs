//! Formats a duration without rounding it.

use crate::types::Nanos;
use std::fmt;

/// A duration as a scenario file writes it, in the largest unit up to seconds that does not exceed it.
#[derive(Clone, Copy, Debug)]
pub struct ExactDuration(pub Nanos);

impl fmt::Display for ExactDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit_name, unit_nanos) = match self.0 {
            0 => ("s", 1_000_000_000),
            1..1_000 => ("ns", 1),
            1_000..1_000_000 => ("us", 1_000),
            1_000_000..1_000_000_000 => ("ms", 1_000_000),
            1_000_000_000.. => ("s", 1_000_000_000),
        };
        let (integer_part, remainder) = (self.0 / unit_nanos, self.0 % unit_nanos);
        if remainder == 0 {
            return write!(f, "{integer_part}{unit_name}");
        }
        let decimal_places = unit_nanos.ilog10() as usize;
        let fraction_digits = format!("{remainder:0decimal_places$}");
        write!(f, "{integer_part}.{}{unit_name}", fraction_digits.trim_end_matches('0'))
    }
}
