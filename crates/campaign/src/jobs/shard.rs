//! Divides the seeds of a campaign among machines that do not communicate.
//!
//! A seed's remainder modulo the shard count selects its shard, so every seed belongs to exactly
//! one shard, for any range of seeds.

use crate::jobs::seeds::SeedRange;
use std::fmt;
use std::str::FromStr;

/// One shard of a campaign, such as 1 of 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    /// The number of this shard, counted from 1.
    number: u64,
    /// The number of shards.
    shard_count: u64,
}

impl Shard {
    /// The only shard of a campaign that is not divided.
    pub const WHOLE: Self = Self { number: 1, shard_count: 1 };

    /// The maximum number of shards that the CLI runs and merges.
    pub const MAX_COUNT: u64 = 1_000_000;

    /// Creates a shard. Returns `None` unless `number` is between 1 and the total number of shards.
    #[must_use]
    pub fn new(number: u64, shard_count: u64) -> Option<Self> {
        (1..=shard_count).contains(&number).then_some(Self { number, shard_count })
    }

    /// The number of this shard, counted from 1.
    #[must_use]
    pub fn number(self) -> u64 {
        self.number
    }

    /// The number of shards.
    #[must_use]
    pub fn total(self) -> u64 {
        self.shard_count
    }

    /// Returns the seed at a zero-based position among the seeds of a range that belong to this shard.
    /// Returns `None` if the shard has too few seeds in the range.
    #[must_use]
    pub fn seed(self, seeds: SeedRange, position: u64) -> Option<u64> {
        let mut position = u128::from(position);
        for subrange in seeds.parts() {
            match position.checked_sub(self.count(subrange)) {
                Some(remaining_position) => position = remaining_position,
                None => {
                    return Some(
                        subrange.first()
                            + self.first_seed_offset(subrange)
                            + position as u64 * self.shard_count,
                    );
                }
            }
        }
        None
    }

    /// The number of seeds in a range that belong to this shard.
    #[must_use]
    pub fn count(self, seeds: SeedRange) -> u128 {
        let seed_count_after_offset =
            |subrange: SeedRange| subrange.count().saturating_sub(self.first_seed_offset(subrange).into());
        seeds
            .parts()
            .map(|subrange| seed_count_after_offset(subrange).div_ceil(self.shard_count.into()))
            .sum()
    }

    /// The distance from the first seed of a range to the first seed of this shard.
    fn first_seed_offset(self, seeds: SeedRange) -> u64 {
        let (shard_remainder, first_seed_remainder) =
            (self.number % self.shard_count, seeds.first() % self.shard_count);
        if shard_remainder >= first_seed_remainder {
            shard_remainder - first_seed_remainder
        } else {
            self.shard_count - (first_seed_remainder - shard_remainder)
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.shard_count)
    }
}

/// The error returned when parsing an invalid shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseShardError(String);

impl fmt::Display for ParseShardError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is not a shard: expected M/N with M from 1 to N, such as 1/3", self.0)
    }
}

impl std::error::Error for ParseShardError {}

impl FromStr for Shard {
    type Err = ParseShardError;

    /// Parses `m/n`, with m from 1 to n.
    fn from_str(text: &str) -> Result<Self, ParseShardError> {
        let is_all_digits = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
        let number_and_total =
            text.split_once('/').filter(|(number, total)| is_all_digits(number) && is_all_digits(total));
        let shard =
            number_and_total.and_then(|(number, total)| Self::new(number.parse().ok()?, total.parse().ok()?));
        shard.ok_or_else(|| ParseShardError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seeds_in_shard(shard: &str, seeds: &str) -> Vec<u64> {
        let (shard, seeds): (Shard, SeedRange) = (shard.parse().unwrap(), seeds.parse().unwrap());
        let shard_seeds: Vec<u64> = (0..).map_while(|position| shard.seed(seeds, position)).collect();
        assert_eq!(shard_seeds.len() as u128, shard.count(seeds), "{shard} of {seeds}");
        shard_seeds
    }

    #[test]
    fn shards_partition_the_seed_range() {
        assert_eq!(seeds_in_shard("1/3", "1..7"), [1, 4, 7]);
        assert_eq!(seeds_in_shard("3/3", "1..7"), [3, 6]);
        assert_eq!(seeds_in_shard("1/1", "4..6"), [4, 5, 6]);
        assert_eq!(seeds_in_shard("1/2", "1,4,6-9,15"), [1, 7, 9, 15]);
        for seeds in ["0,3,7-19,40", "0..20", "5..5", "7..30", "18446744073709551600..18446744073709551615"] {
            for shard_count in 1..8 {
                let mut seeds_of_all_shards: Vec<u64> = (1..=shard_count)
                    .flat_map(|number| seeds_in_shard(&format!("{number}/{shard_count}"), seeds))
                    .collect();
                seeds_of_all_shards.sort_unstable();
                assert_eq!(
                    seeds_of_all_shards,
                    seeds_in_shard("1/1", seeds),
                    "{shard_count} shards of {seeds}"
                );
            }
        }
    }

    #[test]
    fn invalid_shard_specs_are_rejected() {
        for text in [
            "",
            "1",
            "/",
            "0/3",
            "4/3",
            "1/0",
            "0/0",
            "+1/3",
            "1/3/5",
            "-1/3",
            "a/b",
            "1/99999999999999999999",
        ] {
            assert!(text.parse::<Shard>().is_err(), "{text:?} was taken");
        }
        assert_eq!("2/2".parse::<Shard>().unwrap().to_string(), "2/2");
    }
}
