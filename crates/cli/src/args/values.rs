//! Parsers for single values on the command line.

use std::hash::{BuildHasher, Hasher};
use std::num::NonZeroUsize;
use std::time::Duration;
use whitewater_campaign::format_number;
use whitewater_campaign::seeds::SeedRange;
use whitewater_scenario::scenario::duration;

/// The largest value that `--threads` accepts.
const MAX_THREADS: usize = 1024;

/// The seed space is divided into blocks of this many seeds. A randomly seeded campaign starts at
/// the beginning of a block and stays within it, so campaigns in different blocks share no seed.
const SEED_BLOCK_SIZE: u64 = 1_000_000_000;

/// The value of the `--seeds` option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SeedSelection {
    /// An explicit set of seeds.
    Explicit(SeedRange),
    /// Consecutive seeds from this randomly chosen first seed. The caller decides how many.
    StartingAt(u64),
}

impl SeedSelection {
    /// Returns the selected seeds. For `StartingAt`, the range has `count` seeds, limited to
    /// `SEED_BLOCK_SIZE`, which is also the default.
    pub(crate) fn range(self, count: Option<u64>) -> SeedRange {
        match self {
            Self::Explicit(range) => range,
            Self::StartingAt(first) => {
                let last = first + count.unwrap_or(SEED_BLOCK_SIZE).min(SEED_BLOCK_SIZE) - 1;
                SeedRange::new(first, last).expect("a block has at least one seed")
            }
        }
    }
}

/// Parses `--seeds`: a count, a range, a list, or `new` for a range with a random first seed.
pub(crate) fn parse_seeds(text: &str) -> Result<SeedSelection, String> {
    // No list has a seed such as `000`.
    if let Some(joined) = without_separators(text).filter(|_| text.contains(",0")) {
        return Err(format!("a comma separates two seeds, not thousands; write --seeds {joined}"));
    }
    if text != "new" {
        return text
            .parse()
            .map(SeedSelection::Explicit)
            .map_err(|error: whitewater_campaign::seeds::ParseSeedError| error.to_string());
    }
    Ok(SeedSelection::StartingAt(1 + random_u64() % SEED_BLOCK_SIZE * SEED_BLOCK_SIZE))
}

/// Returns the argument of `--seeds` without its commas, if they all could be thousands separators.
pub(super) fn without_separators(text: &str) -> Option<String> {
    let is_number = |part: &str| {
        !part.contains(',')
            || part.replace(',', "").parse::<u64>().is_ok_and(|number| format_number(number) == part)
    };
    (text.contains(',') && text.replace("..", "-").split('-').all(is_number)).then(|| text.replace(',', ""))
}

/// Returns a random number, using the OS-seeded keys of the standard library's `RandomState`.
fn random_u64() -> u64 {
    std::hash::RandomState::new().build_hasher().finish()
}

/// Parses the name of a new scenario.
pub(crate) fn parse_scenario_name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match !text.is_empty() && !text.starts_with('-') && text.bytes().all(is_allowed) {
        true => Ok(text.to_owned()),
        false => Err("use only a to z, 0 to 9 and dashes, and do not start with a dash"),
    }
}

/// Parses a wall-clock duration such as `8h` or `1h30m`. Unlike a duration in a scenario file, it
/// may exceed a week.
pub(crate) fn parse_wall_time(text: &str) -> Result<Duration, &'static str> {
    let parse_duration = |text: &str| duration::parse(text).ok().map(Duration::from_nanos);
    let parse_with_hours = || {
        let Some((hours, rest)) = text.split_once('h') else { return parse_duration(text) };
        let is_number = !hours.contains(char::is_alphabetic);
        let hours = parse_duration(&format!("{hours}s")).filter(|_| is_number)? * 3_600;
        if rest.trim().is_empty() { Some(hours) } else { Some(hours + parse_duration(rest)?) }
    };
    parse_with_hours()
        .filter(|total| !total.is_zero())
        .ok_or("expected a positive duration such as 90s, 5m, 1h30m or 48h")
}

/// Parses the value of an on/off option.
pub(crate) fn parse_bool(text: &str) -> Result<bool, &'static str> {
    match text {
        "true" | "on" => Ok(true),
        "false" | "off" => Ok(false),
        _ => Err("expected true, false, on or off"),
    }
}

/// Parses an amount of memory such as `512MB`, and returns it in bytes.
pub(crate) fn parse_memory_size(text: &str) -> Result<usize, &'static str> {
    let units = [("KB", 10), ("MB", 20), ("GB", 30), ("TB", 40)];
    let uppercase_text = text.to_uppercase();
    let number_and_shift = units
        .into_iter()
        .find_map(|(unit, shift_bits)| Some((uppercase_text.strip_suffix(unit)?, shift_bits)));
    let size = number_and_shift
        .and_then(|(number, shift_bits)| number.trim().parse::<usize>().ok()?.checked_mul(1 << shift_bits));
    size.filter(|size| *size > 0).ok_or("expected a size such as 500MB or 8GB")
}

/// Parses a number of threads.
pub(crate) fn parse_thread_count(text: &str) -> Result<NonZeroUsize, &'static str> {
    let number = text.parse().ok().filter(|&number: &NonZeroUsize| number.get() <= MAX_THREADS);
    number.ok_or("expected a number of threads from 1 to 1024")
}

/// Parses a step number, also as reports print it: `30,959`.
pub(crate) fn parse_step<const FIRST: u32>(text: &str) -> Result<u32, String> {
    let step = text.replace(',', "").parse::<u32>().ok();
    step.filter(|step| *step >= FIRST && (!text.contains(',') || format_number(*step) == text))
        .ok_or_else(|| format!("expected one step number from {FIRST} to {}", u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_may_have_thousands_separators_but_is_no_list() {
        assert_eq!(["0", "30959", "30,959"].map(parse_step::<0>), [Ok(0), Ok(30_959), Ok(30_959)]);
        for text in ["0", "3,4", ",", "-1", "4294967296"] {
            assert!(parse_step::<1>(text).is_err(), "{text}");
        }
    }

    #[test]
    fn scenario_names_allow_only_lowercase_digits_and_dashes() {
        assert_eq!(["a", "a-1", "9", "a-"].map(|name| parse_scenario_name(name).is_ok()), [true; 4]);
        assert_eq!(
            ["", "-a", "A", "a b", "a/b", "a_b", "\u{e9}"].map(|name| parse_scenario_name(name).is_ok()),
            [false; 7]
        );
    }

    #[test]
    fn wall_time_accepts_hours_and_rejects_malformed_input() {
        for (text, seconds) in
            [("90s", 90), ("8h", 28_800), ("1h30m", 5_400), ("0.5h", 1_800), ("48h", 172_800)]
        {
            assert_eq!(parse_wall_time(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "8", "h", "0h", "-1h", "1mh", "1h30", "30m1h", "8hours", "99999999999999999999h"] {
            assert!(parse_wall_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn random_seed_ranges_stay_within_one_block() {
        let Ok(SeedSelection::StartingAt(first)) = parse_seeds("new") else {
            panic!("no first seed was drawn")
        };
        assert_eq!(first % SEED_BLOCK_SIZE, 1);
        let [limited_range, unlimited_range] =
            [Some(1_000), None].map(|count| SeedSelection::StartingAt(first).range(count));
        assert_eq!((limited_range.first(), limited_range.last()), (first, first + 999));
        assert_eq!((unlimited_range.last()) % SEED_BLOCK_SIZE, 0);
        assert_eq!(parse_seeds("3..5").unwrap().range(None), SeedRange::new(3, 5).unwrap());
        assert!(parse_seeds("old").unwrap_err().contains("old"));
    }
}
