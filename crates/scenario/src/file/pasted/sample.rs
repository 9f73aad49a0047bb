//! Splits one line of Prometheus's text format.

use super::parse_number;
use crate::file::pasted::unit::Unit;
use crate::random::histogram::COUNT_SCALE;

/// Limits the work on a long line that is no sample.
const MAX_PREFIX_PARTS: usize = 32;

pub(super) type Labels<'a> = Vec<(&'a str, &'a str)>;

/// One line: `name{labels} value`.
pub(super) struct Sample<'a> {
    /// The name without its suffix.
    pub(super) metric: &'a str,
    /// `bucket`, `count`, `sum`, `created` or nothing.
    pub(super) suffix: &'a str,
    pub(super) labels: Labels<'a>,
    pub(super) value: &'a str,
}

impl<'a> Sample<'a> {
    /// Skips the file name, line number or host that a tool such as `grep` puts first.
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        let line = line.trim().trim_start_matches('\u{feff}');
        let head = line.split(['{', '#', '$']).next()?;
        let starts = head.match_indices([':', '-', ' ', '\t']).map(|(at, _)| at + 1).take(MAX_PREFIX_PARTS);
        let (start, (name, labels, value)) =
            [0].into_iter().chain(starts).find_map(|start| Some((start, split_line(&line[start..])?)))?;
        let (mut metric, suffix) = name
            .rsplit_once('_')
            .filter(|(_, suffix)| ["bucket", "count", "sum", "created"].contains(suffix))
            .unwrap_or((name, ""));
        // `n1:fsync_seconds` has a prefix, but `job:fsync_seconds:rate5m` is the name of a recording rule.
        if let Some((_, last)) = metric.rsplit_once(':')
            && (Unit::of_metric(last).is_some() || start > 0 && !suffix.is_empty())
        {
            metric = last;
        }
        Some(Self { metric, suffix, labels, value })
    }

    pub(super) fn label(&self, name: &str) -> Option<&'a str> {
        self.labels.iter().find(|(label, _)| *label == name).map(|(_, value)| *value)
    }
}

fn split_line(line: &str) -> Option<(&str, Labels<'_>, &str)> {
    let name_length = line.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_' || c == ':'))?;
    let (mut name, mut rest) = (&line[..name_length], line[name_length..].trim_start());
    line[name_length..].strip_prefix(['{', ' ', '\t'])?;
    let mut labels = Vec::new();
    if let Some(inside) = rest.strip_prefix('{') {
        rest = inside.trim_start();
        while !rest.starts_with('}') {
            let (label, mut after) = split_word(rest, &['='])?;
            if let Some(text) = after.trim_start().strip_prefix('=') {
                let (value, after_value) = split_word(text.trim_start(), &[',', '}'])?;
                labels.push((label.trim(), value.trim()));
                after = after_value;
            } else if after.trim_start().starts_with([',', '}']) {
                // A name with other characters, such as dots, is quoted among the labels.
                name = label;
            } else {
                return None;
            }
            rest = after.trim_start_matches([',', ' ']);
        }
        rest = &rest[1..];
    }
    // A timestamp or an exemplar may follow the value, but not another sample.
    let mut words = rest.split('#').next()?.split_whitespace();
    let value = words.next().filter(|value| !value.contains(['{', '_']))?;
    labels.sort_unstable();
    // A smaller number is more likely the rest of a count with a space in it.
    let is_timestamp = |word: &str| {
        parse_number(word.trim_start_matches('@')).is_some_and(|time| time >= COUNT_SCALE * 1_000_000_000)
    };
    words.all(is_timestamp).then_some((name, labels, value))
}

/// Splits off a quoted word, or else the text before one of `ends`. Escapes stay as they are.
fn split_word<'a>(text: &'a str, ends: &[char]) -> Option<(&'a str, &'a str)> {
    let Some(quoted) = text.strip_prefix('"') else { return Some(text.split_at(text.find(ends)?)) };
    let is_escaped =
        |at: usize| quoted[..at].bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
    let end = quoted.match_indices('"').map(|(at, _)| at).find(|&at| !is_escaped(at));
    // A hand-written label such as `"C:\"` has no escapes.
    let end =
        end.filter(|end| quoted[end + 1..].starts_with([',', '}', '=', ' '])).or_else(|| quoted.find('"'))?;
    Some((&quoted[..end], &quoted[end + 1..]))
}
