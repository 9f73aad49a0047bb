//! Sizes such as `"5GB"` and rates such as `"100Mbit/s"`: parsing, exact text for files, and rounded text for reports.

use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;

/// The largest size, and the largest rate per second. Sums over a run stay far from overflowing.
pub(crate) const MAX_BYTES: u64 = 100_000_000_000_000;

/// In ascending order.
const BYTE_UNITS: [(&str, u64); 9] = [
    ("B", 1),
    ("KB", 1_000),
    ("KiB", 1 << 10),
    ("MB", 1_000_000),
    ("MiB", 1 << 20),
    ("GB", 1_000_000_000),
    ("GiB", 1 << 30),
    ("TB", 1_000_000_000_000),
    ("TiB", 1 << 40),
];
/// Units that are read, but never written.
const OTHER_UNITS: [(&str, u64); 5] =
    [("kB", 1_000), ("kbit", 125), ("Kbit", 125), ("Mbit", 125_000), ("Gbit", 125_000_000)];

/// A number of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Size(pub(crate) u64);

/// A number of bytes per second, above 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ByteRate(pub(crate) u64);

impl Size {
    pub(crate) const EXPECTED: &str = "a size such as \"512B\", \"64KiB\" or \"5GB\"";

    fn parse(text: &str) -> Result<u64, String> {
        let bytes =
            parse_bytes(text).ok_or_else(|| format!("expected {}, found {text:?}", Self::EXPECTED))?;
        if bytes > MAX_BYTES {
            return Err(format!("expected at most {}, found {text}", Self(MAX_BYTES)));
        }
        Ok(bytes)
    }
}

impl ByteRate {
    pub(crate) const EXPECTED: &str = "a rate such as \"10MiB/s\" or \"100Mbit/s\"";

    fn parse(text: &str) -> Result<u64, String> {
        match text.trim_end().strip_suffix("/s").and_then(parse_bytes) {
            None => Err(format!("expected {}, found {text:?}", Self::EXPECTED)),
            Some(0) => Err(format!(
                "expected at least 1B/s, found {text}; omit the rate for no limit, or use `clog` or `stall_disk` \
                 to stop a link or a disk"
            )),
            Some(bytes @ ..=MAX_BYTES) => Ok(bytes),
            Some(_) => {
                Err(format!("expected at most {}, found {text}; omit the rate for no limit", Self(MAX_BYTES)))
            }
        }
    }
}

/// Parses a decimal number with a unit. Rounds down to whole bytes, and saturates.
fn parse_bytes(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let &(_, unit_bytes) = BYTE_UNITS.iter().chain(&OTHER_UNITS).find(|(name, _)| *name == unit.trim())?;
    let (whole, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), "0"));
    let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    (is_number(whole) && is_number(fraction)).then(|| {
        let fraction_bytes =
            fraction.bytes().rfold(0, |bytes, digit| (bytes + u64::from(digit - b'0') * unit_bytes) / 10);
        whole.parse().unwrap_or(u64::MAX).saturating_mul(unit_bytes).saturating_add(fraction_bytes)
    })
}

/// The number of the largest unit that divides `bytes`, and that unit.
fn in_exact_unit(bytes: u64) -> (u64, &'static str) {
    let unit = BYTE_UNITS.iter().rfind(|(_, unit_bytes)| bytes > 0 && bytes.is_multiple_of(*unit_bytes));
    unit.map_or((0, "B"), |(name, unit_bytes)| (bytes / unit_bytes, name))
}

/// Formats a size for a report: exactly if that is short, and otherwise with two decimals.
#[must_use]
pub fn format_bytes(bytes: u64) -> String {
    let decimal_unit = BYTE_UNITS.iter().rfind(|(_, unit)| *unit <= bytes && unit.is_multiple_of(1_000));
    match (in_exact_unit(bytes), decimal_unit) {
        ((1_000.., _), Some((name, unit))) => {
            let number = format!("{}.{:02}", bytes / unit, bytes % unit * 100 / unit);
            format!("{}{name}", number.trim_end_matches('0').trim_end_matches('.'))
        }
        ((count, name), _) => format!("{count}{name}"),
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, unit) = in_exact_unit(self.0);
        write!(f, "{count}{unit}")
    }
}

impl fmt::Display for ByteRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", Size(self.0))
    }
}

struct BytesVisitor {
    expected: &'static str,
    parse: fn(&str) -> Result<u64, String>,
}

impl Visitor<'_> for BytesVisitor {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
        (self.parse)(text).map_err(E::custom)
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(BytesVisitor { expected: Self::EXPECTED, parse: Self::parse }).map(Self)
    }
}

impl<'de> Deserialize<'de> for ByteRate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(BytesVisitor { expected: Self::EXPECTED, parse: Self::parse }).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_rates_are_parsed_with_their_units() {
        let sizes = ["0B", "1.5KiB", " 5 GB ", "0.001MB", "100TB"].map(Size::parse);
        assert_eq!(sizes, [0, 1_536, 5_000_000_000, 1_000, MAX_BYTES].map(Ok));
        assert_eq!(["100Mbit/s", "10MiB/s"].map(ByteRate::parse), [12_500_000, 10 << 20].map(Ok));
    }

    #[test]
    fn ambiguous_and_absurd_values_are_rejected() {
        for text in
            ["", "5", "GB", "-1B", "1.KB", "1e3B", "5Mb", "5MB/s", "101TB", "99999999999999999999999TiB"]
        {
            assert!(Size::parse(text).is_err(), "{text}");
        }
        for text in ["0MB/s", "0.5B/s", "10MB", "101TB/s"] {
            assert!(ByteRate::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn files_get_exact_sizes_and_reports_short_ones() {
        let sizes = [0, 999, 1 << 20, 12_500_000, 5_123_456_789];
        assert_eq!(sizes.map(|bytes| Size::parse(&Size(bytes).to_string())), sizes.map(Ok));
        assert_eq!(sizes.map(format_bytes), ["0B", "999B", "1MiB", "12.5MB", "5.12GB"]);
    }
}
