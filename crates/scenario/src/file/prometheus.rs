//! Reads the buckets of one histogram from Prometheus's text format.

use crate::random::histogram::COUNT_SCALE;
use std::collections::BTreeMap;

/// No real counter is larger, and sums of these cannot overflow.
const MAX_VALUE: u128 = 1_000_000_000_000_000 * COUNT_SCALE;

/// The bound of the `+Inf` bucket.
const INFINITY: u128 = u128::MAX;

/// A histogram in the unit of its metric. All numbers are multiplied by [`COUNT_SCALE`].
#[derive(Debug)]
pub(crate) struct Buckets {
    /// The metric's name without `_bucket`. It may be empty.
    pub(crate) name: String,
    /// The finite upper bounds in ascending order, with their cumulative counts.
    pub(crate) counts: Vec<(u128, u128)>,
    pub(crate) total: u128,
}

/// One line: `name{labels} value`.
struct Sample<'a> {
    name: &'a str,
    labels: Vec<(&'a str, &'a str)>,
    value: &'a str,
}

/// The lines that differ only in `le`: by bound, the count and the line's number.
type Series = BTreeMap<u128, (u128, usize)>;

/// Parses pasted lines. Series with other labels, such as those of several nodes, are added up.
pub(crate) fn parse(text: &str) -> Result<Buckets, String> {
    let mut metric: Option<&str> = None;
    let mut all_series: BTreeMap<Vec<(&str, &str)>, Series> = BTreeMap::new();
    let mut totals = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        // The command that printed the lines is often pasted with them.
        if line.is_empty() || line.starts_with(['#', '$']) {
            continue;
        }
        let at_line = |problem: &str| format!("line {number} of the histogram: {problem}");
        let Sample { name, mut labels, value } = split_line(line)
            .ok_or_else(|| at_line(r#"expected a line such as `fsync_seconds_bucket{le="0.001"} 1234`"#))?;
        if labels.iter().any(|(label, _)| *label == "quantile") {
            return Err(at_line(
                "this is a summary, which has no tail; paste `_bucket` lines, or use `lognormal`",
            ));
        }
        let (stem, suffix) = name.rsplit_once('_').unwrap_or((name, ""));
        let stem = if ["bucket", "count", "sum", "created"].contains(&suffix) { stem } else { name };
        if let Some(first) = metric.replace(stem).filter(|first| *first != stem) {
            return Err(at_line(&format!("`{stem}` is another metric than `{first}`; paste only one")));
        }
        let count = || parse_number(value).ok_or_else(|| at_line(&format!("`{value}` is not a count")));
        if let Some(position) = labels.iter().position(|(label, _)| *label == "le") {
            let (_, bound) = labels.remove(position);
            let is_infinite = bound.trim_start_matches('+').eq_ignore_ascii_case("inf");
            let limit = if is_infinite { Some(INFINITY) } else { parse_number(bound) };
            let limit = limit.ok_or_else(|| at_line(&format!("`{bound}` is not a bucket's bound")))?;
            if all_series.entry(labels).or_default().insert(limit, (count()?, number)).is_some() {
                return Err(at_line(&format!(
                    "the bucket `{bound}` appears twice, to nine decimals; paste one scrape, or label each"
                )));
            }
        } else if suffix == "count" {
            totals.push((labels, (count()?, number)));
        } else if !["sum", "created"].contains(&suffix) {
            return Err(at_line("a bucket needs the label `le`"));
        }
    }
    for (labels, (total, number)) in totals {
        let (counted, _) = *all_series.entry(labels).or_default().entry(INFINITY).or_insert((total, number));
        if counted != total {
            return Err(format!(
                "line {number} of the histogram: `_count` differs from the `+Inf` bucket; paste the cumulative counts of one scrape"
            ));
        }
    }
    add_up(metric.unwrap_or_default(), &Vec::from_iter(all_series.into_values()))
}

fn add_up(name: &str, all_series: &[Series]) -> Result<Buckets, String> {
    let mut sums: BTreeMap<u128, u128> = BTreeMap::new();
    for series in all_series {
        for ((smaller, _), (count, number)) in series.values().zip(series.values().skip(1)) {
            if count < smaller {
                return Err(format!(
                    "line {number} of the histogram: the count is below that of a smaller bucket, so the buckets are not \
                     cumulative; each must include all smaller ones"
                ));
            }
        }
        if !series.keys().eq(all_series[0].keys()) {
            return Err("the histogram's series have different buckets; paste each one whole".to_owned());
        }
        for (bound, (count, _)) in series {
            *sums.entry(*bound).or_default() += count;
        }
    }
    let total = sums.remove(&INFINITY);
    if sums.is_empty() {
        return Err("the histogram has no bucket with a finite bound; paste its `_bucket` lines".to_owned());
    }
    match total {
        None => Err("the histogram has no `+Inf` bucket, so its tail may be missing; paste all of its lines"
            .to_owned()),
        Some(0) => Err("the histogram has no samples".to_owned()),
        Some(total) => Ok(Buckets { name: name.to_owned(), counts: sums.into_iter().collect(), total }),
    }
}

fn split_line(line: &str) -> Option<Sample<'_>> {
    let name_length = line.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_' || c == ':'))?;
    let (name, mut rest) = (&line[..name_length], line[name_length..].trim_start());
    line[name_length..].strip_prefix(['{', ' ', '\t'])?;
    let mut labels = Vec::new();
    if let Some(inside) = rest.strip_prefix('{') {
        rest = inside.trim_start();
        while !rest.starts_with('}') {
            let (label, after) = rest.split_once('=')?;
            let (value, after) = match after.trim_start().strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => after.split_at(after.find([',', '}'])?),
            };
            labels.push((label.trim(), value.trim()));
            rest = after.trim_start_matches([',', ' ']);
        }
        rest = &rest[1..];
    }
    // A timestamp or an exemplar may follow the value, but not another sample.
    let mut words = rest.split('#').next()?.split_whitespace();
    let value = words.next()?;
    labels.sort_unstable();
    // A smaller number is more likely the rest of a count with a space in it.
    let is_timestamp = |word: &str| {
        parse_number(word.trim_start_matches('@')).is_some_and(|time| time >= COUNT_SCALE * 1_000_000_000)
    };
    words.all(is_timestamp).then_some(Sample { name, labels, value })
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
