//! Sets of seeds: one seed, an inclusive range, or a list of both.

use std::collections::BTreeSet;
use std::fmt;
use std::iter::once;
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};

/// A gap in a set of seeds, given as the last seed before the gap and the first seed after the gap.
type SeedGap = (u64, u64);

/// An inclusive range of seeds. It is never empty. If it was parsed from a list such as `1,5,9`, it has gaps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeedRange {
    first: u64,
    last: u64,
    /// The gaps between `first` and `last`, in ascending order. Every gap omits at least one seed, so
    /// each set of seeds has exactly one representation.
    gaps: &'static [SeedGap],
}

impl SeedRange {
    /// A range with one seed.
    #[must_use]
    pub fn single(seed: u64) -> Self {
        Self { first: seed, last: seed, gaps: &[] }
    }

    /// The seeds from `first` to `last`. Returns `None` if `first` is above `last`.
    #[must_use]
    pub fn new(first: u64, last: u64) -> Option<Self> {
        (first <= last).then_some(Self { first, last, gaps: &[] })
    }

    /// The lowest seed.
    #[must_use]
    pub fn first(self) -> u64 {
        self.first
    }

    /// The highest seed.
    #[must_use]
    pub fn last(self) -> u64 {
        self.last
    }

    /// The number of seeds. The result is a `u128` because the full range has 2^64 seeds.
    #[must_use]
    pub fn count(self) -> u128 {
        self.parts().map(|subrange| u128::from(subrange.last - subrange.first) + 1).sum()
    }

    /// Splits the seeds at the gaps into contiguous ranges, in ascending order.
    pub fn parts(self) -> impl Iterator<Item = Self> {
        let subrange_starts = once(self.first).chain(self.gaps.iter().map(|gap| gap.1));
        let subrange_ends = self.gaps.iter().map(|gap| gap.0).chain(once(self.last));
        subrange_starts.zip(subrange_ends).map(|(first, last)| Self { first, last, gaps: &[] })
    }

    /// The seeds that are at most `max_seed`, if there are any.
    #[must_use]
    pub fn up_to(self, max_seed: u64) -> Option<Self> {
        let (gap_count, subrange) =
            self.parts().take_while(|subrange| subrange.first <= max_seed).enumerate().last()?;
        Some(Self { first: self.first, last: subrange.last.min(max_seed), gaps: &self.gaps[..gap_count] })
    }

    /// The seeds as a list such as `1,5..9`. `None` if there are no gaps.
    #[must_use]
    pub fn to_list(self) -> Option<String> {
        let format_subrange = |subrange: Self| {
            if subrange.first == subrange.last { subrange.first.to_string() } else { subrange.to_argument() }
        };
        (!self.gaps.is_empty()).then(|| self.parts().map(format_subrange).collect::<Vec<_>>().join(","))
    }

    /// The value of `--seeds` that selects exactly these seeds.
    #[must_use]
    pub fn to_argument(self) -> String {
        self.to_list().unwrap_or_else(|| format!("{}..{}", self.first, self.last))
    }

    /// The union of one or more contiguous ranges.
    fn union(mut subranges: Vec<Self>) -> Self {
        subranges.sort_by_key(|subrange| subrange.first);
        let (first, mut last, mut gaps) = (subranges[0].first, subranges[0].last, Vec::new());
        for subrange in subranges {
            if subrange.first > last.saturating_add(1) {
                gaps.push((last, subrange.first));
            }
            last = last.max(subrange.last);
        }
        Self { first, last, gaps: intern_gaps(gaps) }
    }
}

/// Returns a `'static` copy of the gap list, because [`SeedRange`] is `Copy` and cannot own a `Vec`.
/// Each distinct list is allocated once and never freed.
fn intern_gaps(gaps: Vec<SeedGap>) -> &'static [SeedGap] {
    static INTERNED_GAP_LISTS: Mutex<BTreeSet<&[SeedGap]>> = Mutex::new(BTreeSet::new());
    let mut interned_lists = INTERNED_GAP_LISTS.lock().unwrap_or_else(PoisonError::into_inner);
    let interned_gaps = interned_lists.get(gaps.as_slice()).copied().unwrap_or_else(|| gaps.leak());
    interned_lists.insert(interned_gaps);
    interned_gaps
}

impl fmt::Display for SeedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "seed {}", self.first),
            false => write!(f, "seeds {}", self.to_argument()),
        }
    }
}

/// The error returned when parsing an invalid seed or seed range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseSeedError(String);

impl fmt::Display for ParseSeedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ParseSeedError {}

impl FromStr for SeedRange {
    type Err = ParseSeedError;

    /// Parses an inclusive range (`A..B` or `A-B`), or a comma-separated list of seeds and ranges. A number `N`
    /// on its own means `1..N`.
    fn from_str(text: &str) -> Result<Self, ParseSeedError> {
        if let Ok(count) = parse_seed(text.trim()) {
            let message = "the number of seeds must be at least 1; for seed 0, write 0..0";
            return Self::new(1, count).ok_or_else(|| ParseSeedError(message.to_owned()));
        }
        text.split(',')
            .map(|item| parse_seed_or_range(item.trim()))
            .collect::<Result<_, _>>()
            .map(Self::union)
    }
}

/// Parses one item of a comma-separated seed list: a single seed or a range.
fn parse_seed_or_range(item: &str) -> Result<SeedRange, ParseSeedError> {
    let (first, last) = item.split_once("..").or_else(|| item.split_once('-')).unwrap_or((item, item));
    if first.is_empty() || last.is_empty() {
        return Err(ParseSeedError(
            "a seed is missing; expected a count (200), a range (1-10) or a list (1,5,9)".to_owned(),
        ));
    }
    SeedRange::new(parse_seed(first)?, parse_seed(last)?)
        .ok_or_else(|| ParseSeedError(format!("the range `{item}` is empty; put the lower seed first")))
}

/// Parses a seed in decimal, or in hexadecimal after `0x`.
///
/// # Errors
///
/// Returns an error if the text is not a decimal or hexadecimal number, or the number is above 2^64-1.
pub fn parse_seed(text: &str) -> Result<u64, ParseSeedError> {
    let (digits, radix) = match text.strip_prefix("0x") {
        Some(hex_digits) => (hex_digits, 16),
        None => (text, 10),
    };
    let is_all_digits = digits.chars().all(|digit| digit.is_digit(radix));
    u64::from_str_radix(digits, radix).ok().filter(|_| is_all_digits).ok_or_else(|| {
        ParseSeedError(format!(
            "`{text}` is not a seed: expected a number from 0 to {}, decimal or 0x hexadecimal",
            u64::MAX
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_ranges_and_seed_counts_parse_to_inclusive_bounds() {
        let parse =
            |text: &str| text.parse::<SeedRange>().map(|range| (range.first(), range.last(), range.count()));
        assert_eq!(parse("3..5"), Ok((3, 5, 3)));
        assert_eq!(parse("500"), Ok((1, 500, 500)));
        assert_eq!(parse("0..0"), Ok((0, 0, 1)));
        assert_eq!(parse("0x10..0xff"), Ok((16, 255, 240)));
        assert_eq!(parse("0..18446744073709551615"), Ok((0, u64::MAX, 1 << 64)));
    }

    #[test]
    fn invalid_seed_ranges_are_rejected() {
        for text in [
            "",
            "..",
            "1..",
            "..2",
            "-1",
            "+1",
            "0x",
            "0x+1",
            "1.5",
            "ten",
            "18446744073709551616",
            "1..2..3",
            "1-",
            "1-2-3",
            "9-1",
            "1,",
            ",1",
            "1,,2",
            "1,x",
        ] {
            assert!(text.parse::<SeedRange>().is_err(), "{text:?} was taken");
        }
        assert_eq!(
            "5..3".parse::<SeedRange>().unwrap_err().to_string(),
            "the range `5..3` is empty; put the lower seed first"
        );
        assert_eq!(
            "0".parse::<SeedRange>().unwrap_err().to_string(),
            "the number of seeds must be at least 1; for seed 0, write 0..0"
        );
    }

    #[test]
    fn seed_list_parses_to_sorted_and_merged_ranges() {
        for (text, expected_argument, count) in [
            ("1-10", "1..10", 10),
            ("9, 1,5", "1,5,9", 3),
            ("7,7", "7..7", 1),
            ("1-3,4,2..6,3,0x10-0x11", "1..6,16..17", 8),
            ("0,0xffffffffffffffff,0xffffffffffffffff", "0,18446744073709551615", 2),
        ] {
            let seeds: SeedRange = text.parse().unwrap();
            assert_eq!((seeds.to_argument().as_str(), seeds.count()), (expected_argument, count));
            assert_eq!(expected_argument.parse(), Ok(seeds));
        }
    }

    #[test]
    fn truncating_a_seed_list_preserves_its_gaps() {
        let seeds: SeedRange = "2,5-7,9".parse().unwrap();
        assert_eq!(seeds.up_to(1), None);
        for (max_seed, expected_seeds) in [(4, "2..2"), (5, "2,5"), (8, "2,5-7"), (99, "2,5-7,9")] {
            assert_eq!(seeds.up_to(max_seed), Some(expected_seeds.parse().unwrap()));
        }
    }

    #[test]
    fn seed_range_is_displayed_in_singular_or_plural_form() {
        assert_eq!(SeedRange::single(42).to_string(), "seed 42");
        assert_eq!("2".parse::<SeedRange>().unwrap().to_string(), "seeds 1..2");
    }
}
