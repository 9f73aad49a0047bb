//! Finds one distribution in the pasted output of Prometheus or fio.

pub(crate) mod choice;
mod fio;
pub(crate) mod json;
mod prometheus;
mod sample;
pub(crate) mod unit;

use crate::random::histogram::COUNT_SCALE;
use choice::Wanted;

/// No real counter is larger, and sums of these cannot overflow.
const MAX_VALUE: u128 = 1_000_000_000_000_000 * COUNT_SCALE;

/// A histogram in the unit of its metric. All numbers are multiplied by [`COUNT_SCALE`].
#[derive(Debug, Default)]
pub(crate) struct Buckets {
    /// The metric's name without `_bucket`. It may be empty.
    pub(crate) name: String,
    /// The finite upper bounds in ascending order, with their cumulative counts.
    pub(crate) counts: Vec<(u128, u128)>,
    pub(crate) total: u128,
    /// Whether the output stated its units, so that the bounds are in nanoseconds whatever the name is.
    pub(crate) is_in_nanos: bool,
    /// The longest sample, if the output has it.
    pub(crate) max: Option<u128>,
    /// What was chosen or assumed.
    pub(crate) warnings: Vec<String>,
}

pub(crate) fn parse(text: &str, wanted: Wanted<'_>) -> Result<Buckets, String> {
    // Web pages and chats turn indentation into non-breaking spaces.
    let text = &text.replace(|c: char| c.is_whitespace() && !c.is_ascii(), " ");
    // Labels and comments can contain anything, so one bucket rules out the other formats.
    if !text.lines().filter_map(sample::Sample::parse).any(|sample| sample.label("le").is_some()) {
        if text.contains(fio::PERCENTILE_MARK) {
            return fio::select(&fio::text_tables(text)?, wanted);
        }
        let documents = json::documents(text)?;
        if !documents.is_empty() {
            return json::parse(&documents, wanted);
        }
    }
    prometheus::parse(text, "line", wanted)
}

/// Parses a number such as `1.88e+07` exactly, and multiplies it by [`COUNT_SCALE`].
fn parse_number(text: &str) -> Option<u128> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let shift =
        i64::from(exponent.parse::<i16>().ok()?) + i64::from(COUNT_SCALE.ilog10()) - fraction.len() as i64;
    let factor = 10_u128.checked_pow(shift.unsigned_abs() as u32)?;
    let value =
        if shift < 0 { digits.checked_add(factor / 2)? / factor } else { digits.checked_mul(factor)? };
    (value <= MAX_VALUE).then_some(value)
}
