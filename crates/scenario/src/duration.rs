//! Durations as text, such as `150ms`, `1.5s` or `1h30m`. The unit is required.
//!
//! Parsing and formatting are exact and use no floating point.

use crate::syntax::lexer::{Lexer, SyntaxError, TokenKind};
use crate::syntax::suggest::closest_match;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use whitewater_check::ExactDuration;
use whitewater_check::types::Nanos;

/// One day in nanoseconds: the longest latency, timeout or fault allowed.
pub const DAY: Nanos = 86_400_000_000_000;

/// The longest run, and so the longest duration allowed.
pub(crate) const WEEK: Nanos = 7 * DAY;

/// The duration units, longest first, each with its length in nanoseconds.
const DURATION_UNITS: [(&str, Nanos); 6] = [
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

const TOO_LONG_MESSAGE: &str = "a duration must be at most 168h";

/// Parses a duration into nanoseconds. A duration is a number followed by a unit (`ns`, `us`, `ms`,
/// `s`, `m` or `h`), or several such pairs with the largest unit first, as in `1h30m`.
///
/// # Errors
///
/// If the text is malformed, is not a whole number of nanoseconds, or exceeds a week.
pub fn parse(text: &str) -> Result<Nanos, SyntaxError> {
    let mut lexer = Lexer::new(text);
    let mut token = lexer.next();
    if token.kind != TokenKind::Number {
        return Err(token.error(format!("expected a duration such as \"150ms\", found {token}")));
    }
    let (mut total_nanos, mut previous_unit_nanos) = (0, Nanos::MAX);
    while token.kind == TokenKind::Number {
        let unit_nanos = parse_unit(&mut lexer)?;
        if unit_nanos >= previous_unit_nanos {
            return Err(token.error("use each unit once, largest first, as in \"1h30m\""));
        }
        total_nanos += scale_to_nanos(token.text, unit_nanos).map_err(|message| token.error(message))?;
        if total_nanos > WEEK {
            return Err(token.error(TOO_LONG_MESSAGE));
        }
        (previous_unit_nanos, token) = (unit_nanos, lexer.next());
    }
    if token.kind != TokenKind::End {
        return Err(token.error(format!("expected the end of the duration, found {token}")));
    }
    Ok(total_nanos)
}

/// Splits a range such as `150ms-300ms`, `150-300ms` or `1s to 2s` into its ends, each with its unit.
pub(crate) fn split_range(text: &str) -> Option<(String, &str)> {
    let (min, max) =
        ["-", "\u{2013}", "..", " to "].iter().find_map(|separator| text.split_once(separator))?;
    let (min, max) = (min.trim(), max.trim());
    let is_in_number = |c: char| c.is_ascii_digit() || c == '.';
    let unit = max.trim_start_matches(is_in_number);
    // In `1-2m30s`, the first unit would be a guess.
    let shares_unit = min.chars().all(is_in_number) && !unit.contains(is_in_number);
    (!min.is_empty()).then(|| (format!("{min}{}", if shares_unit { unit } else { "" }), max))
}

/// Parses a duration unit such as `ms`, and returns the unit's length in nanoseconds.
fn parse_unit(lexer: &mut Lexer<'_>) -> Result<Nanos, SyntaxError> {
    let unit_token = lexer.next_duration_unit();
    let name = match unit_token.text {
        // Keyboards have the micro sign or the Greek letter.
        "\u{b5}s" | "\u{3bc}s" => "us",
        "min" => "m",
        name => name,
    };
    DURATION_UNITS.iter().find(|(unit_name, _)| *unit_name == name).map(|(_, nanos)| *nanos).ok_or_else(
        || {
            if ["d", "day", "days"].contains(&unit_token.text) {
                return unit_token.error("there is no unit for days; write a day as 24h".to_owned());
            }
            let suggestion = closest_match(unit_token.text, DURATION_UNITS.map(|(unit_name, _)| unit_name))
                .filter(|_| unit_token.kind == TokenKind::Word);
            unit_token
                .error(format!("expected a unit (ns, us, ms, s, m or h), found {unit_token}"))
                .with_suggestion(suggestion)
        },
    )
}

/// Multiplies a decimal number by a unit, exactly, and returns nanoseconds.
fn scale_to_nanos(number: &str, unit_nanos: Nanos) -> Result<Nanos, &'static str> {
    const SUB_NANOSECOND_MESSAGE: &str = "a duration must be a whole number of nanoseconds";
    let (integer_part, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = fraction.trim_end_matches('0');
    let mut nanos =
        u128::from(integer_part.parse::<u64>().map_err(|_| TOO_LONG_MESSAGE)?) * u128::from(unit_nanos);
    if !fraction.is_empty() {
        let decimal_places = u32::try_from(fraction.len())
            .ok()
            .filter(|&decimal_places| decimal_places <= 13)
            .ok_or(SUB_NANOSECOND_MESSAGE)?;
        let scaled_fraction =
            u128::from(fraction.parse::<u64>().map_err(|_| SUB_NANOSECOND_MESSAGE)?) * u128::from(unit_nanos);
        let scale = 10_u128.pow(decimal_places);
        if scaled_fraction % scale != 0 {
            return Err(SUB_NANOSECOND_MESSAGE);
        }
        nanos += scaled_fraction / scale;
    }
    Nanos::try_from(nanos).ok().filter(|&nanos| nanos <= WEEK).ok_or(TOO_LONG_MESSAGE)
}

/// Formats nanoseconds exactly, in scenario file syntax. Uses the largest unit, up to seconds, that
/// does not exceed the duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DisplayDuration(pub Nanos);

impl fmt::Display for DisplayDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ExactDuration(self.0).fmt(f)
    }
}

/// A duration in a scenario file, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DurationSpec(pub(crate) Nanos);

impl<'de> Deserialize<'de> for DurationSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(DurationVisitor)
    }
}

struct DurationVisitor;

impl Visitor<'_> for DurationVisitor {
    type Value = DurationSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"150ms\"")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<DurationSpec, E> {
        parse(text).map(DurationSpec).map_err(|error| match error.help {
            None => E::custom(error.message),
            Some(help) => E::custom(format!("{}; {help}", error.message)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn valid_durations_parse_to_exact_nanoseconds() {
        let cases = [
            ("150ms", 150_000_000),
            ("1.5s", 1_500_000_000),
            ("10us", 10_000),
            ("10µs", 10_000),
            ("10μs", 10_000),
            ("2min", 120_000_000_000),
            ("7ns", 7),
            ("2m", 120_000_000_000),
            ("0.5m", 30_000_000_000),
            ("0s", 0),
            ("0.000000001s", 1),
            ("1.500000000000000000s", 1_500_000_000),
            ("1440m", DAY),
            ("8h", DAY / 3),
            ("24h", DAY),
            ("168h", WEEK),
            ("1.5h", 5_400_000_000_000),
            ("1h30m", 5_400_000_000_000),
            ("1h 2m3.5s4ns", 3_723_500_000_004),
            ("1m5ms", 60_005_000_000),
            ("0.0000000000025h", 9),
            (" 3 ms ", 3_000_000),
        ];
        for (text, nanos) in cases {
            assert_eq!(parse(text), Ok(nanos), "{text}");
        }
    }

    #[test]
    fn invalid_duration_error_reports_byte_offset() {
        let cases = [
            ("150", 3, "unit"),
            ("", 0, "duration"),
            ("ms", 0, "duration"),
            ("-1s", 0, "duration"),
            ("1.5", 3, "unit"),
            ("1d", 1, "unit"),
            ("1h30", 4, "unit"),
            ("30m1h", 3, "largest first"),
            ("169h", 0, "at most 168h"),
            ("168h1ns", 4, "at most 168h"),
            ("5msec", 1, "unit"),
            ("1s 2s", 3, "each unit once"),
            ("1s x", 3, "end"),
            ("0.5ns", 0, "whole number of nanoseconds"),
            ("1.0000000001s", 0, "whole number of nanoseconds"),
            ("10081m", 0, "at most 168h"),
            ("99999999999999999999999s", 0, "at most 168h"),
            ("1e3s", 1, "unit"),
            ("NaN", 0, "duration"),
            (".5s", 0, "duration"),
            ("1µ", 1, "unit"),
        ];
        for (text, offset, message_fragment) in cases {
            let error = parse(text).unwrap_err();
            assert_eq!(error.at, offset, "{text}: {error}");
            assert!(error.message.contains(message_fragment), "{text}: {error}");
        }
        assert_eq!(parse("5Ms").unwrap_err().help.as_deref(), Some("did you mean `ms`?"));
    }

    #[test]
    fn duration_is_displayed_in_largest_unit_up_to_seconds() {
        let cases = [
            (0, "0s"),
            (999, "999ns"),
            (1_500, "1.5us"),
            (150_000_000, "150ms"),
            (1_500_000_000, "1.5s"),
            (DAY, "86400s"),
        ];
        for (nanos, text) in cases {
            assert_eq!(DisplayDuration(nanos).to_string(), text);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn displayed_duration_round_trips(nanos in 0..=DAY) {
            prop_assert_eq!(parse(&DisplayDuration(nanos).to_string()), Ok(nanos));
        }

        #[test]
        fn duration_parser_never_panics_on_arbitrary_text(text in ".{0,40}") {
            let _ = parse(&text);
        }
    }
}
