//! Reads fio's percentiles. `sync` times the fsync; `clat` times the read or write, which may reach only the page cache.

use super::choice::{Quantity, Wanted};
use super::{Buckets, parse_number};
use crate::duration::DAY;
use crate::random::histogram::COUNT_SCALE;
use serde_json::Value;
use std::collections::BTreeMap;
use whitewater_check::types::Nanos;

/// The middle of `99.00th=[ 2212]`.
pub(super) const PERCENTILE_MARK: &str = "th=[";
const MIN_PLAUSIBLE_FSYNC: Nanos = 5_000;
/// Fewer have no 99th percentile.
const MIN_SAMPLES: u64 = 100;
const FSYNC_REMEDY: &str = "run fio with `--rw=write --ioengine=sync --fdatasync=1` on the data disk";

/// One latency of one job.
pub(super) struct Table {
    /// Such as `sync` or `write clat`.
    name: String,
    /// Each percentage, multiplied by [`COUNT_SCALE`], with its latency.
    percentiles: BTreeMap<u128, Nanos>,
    min_max: Option<(Nanos, Nanos)>,
    /// How many operations it covers; 0 if fio does not say.
    sample_count: u64,
}

pub(super) fn text_tables(text: &str) -> Result<Vec<Table>, String> {
    let mut tables = Vec::new();
    let mut direction = None;
    let mut first_of_job = 0;
    let mut extremes = BTreeMap::new();
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()).peekable();
    while let Some((number, line)) = lines.next() {
        let at_line = |problem: &str| format!("line {number} of fio's output: {problem}");
        let words = Vec::from_iter(line.split([' ', '\t', ':', ',', '-']).filter(|word| !word.is_empty()));
        if let [.., kind, "percentiles", unit] = words[..] {
            let mut rows = String::new();
            while let Some((_, row)) = lines.next_if(|(_, row)| row.contains(PERCENTILE_MARK)) {
                rows += row;
            }
            let percentiles = parse_rows(&rows, unit).ok_or_else(|| {
                at_line("these percentiles are cut off or malformed; paste all of their lines")
            })?;
            let name = direction
                .filter(|_| kind != "sync")
                .map_or(kind.to_owned(), |direction| format!("{direction} {kind}"));
            tables.push(Table { name, percentiles, min_max: extremes.remove(kind), sample_count: 0 });
        } else if let Some((_, totals)) = line.split_once("issued rwts: total=") {
            // This line ends a job. A count of 0 says nothing about a table that exists.
            for (operation, count) in
                ["read", "write", "trim", "sync"].into_iter().zip(totals.split([',', ' ']))
            {
                for table in
                    tables[first_of_job..].iter_mut().filter(|table| table.name.starts_with(operation))
                {
                    table.sample_count = count.parse().unwrap_or(0);
                }
            }
            first_of_job = tables.len();
        } else if line.contains(PERCENTILE_MARK) {
            return Err(at_line("percentiles need their heading, such as `sync percentiles (usec):`"));
        } else if let Some(&[kind, unit, min, max]) =
            words.windows(4).find(|words| words[2].starts_with("min="))
        {
            // This line has its own unit, which often differs from that of the percentiles.
            let read = |word: &str, key| to_nanos(word.strip_prefix(key)?, unit);
            extremes.extend(read(min, "min=").zip(read(max, "max=")).map(|min_max| (kind, min_max)));
        } else if let Some(word) = words.into_iter().find(|word| ["read", "write", "trim"].contains(word)) {
            direction = Some(word);
            extremes.clear();
        }
    }
    Ok(tables)
}

/// Every row but the last ends with a comma, so a table that is cut off fails.
fn parse_rows(rows: &str, unit: &str) -> Option<BTreeMap<u128, Nanos>> {
    let parse_cell = |cell: &str| {
        let (percent, latency) = cell.trim_end().strip_suffix(']')?.split_once(PERCENTILE_MARK)?;
        Some((parse_number(percent.rsplit('|').next()?.trim())?, to_nanos(latency.trim(), unit)?))
    };
    rows.split(',').map(parse_cell).collect()
}

/// Converts a number such as `6381.4k` in a unit such as `(nsec)`.
fn to_nanos(number: &str, unit: &str) -> Option<Nanos> {
    let nanos = match unit {
        "(nsec)" => 1,
        "(usec)" => 1_000,
        "(msec)" => 1_000_000,
        _ => return None,
    };
    let number = parse_number(&number.replace(['k', 'K'], "e3").replace('M', "e6"))?;
    Nanos::try_from(number * nanos / COUNT_SCALE).ok()
}

pub(super) fn json_tables(reports: &[Value]) -> Result<Vec<Table>, String> {
    let mut tables = Vec::new();
    let jobs = reports.iter().flat_map(|report| [&report["jobs"], &report["client_stats"]]);
    for job in jobs.filter_map(Value::as_array).flatten() {
        for name in ["sync", "write clat", "write lat", "read clat", "read lat"] {
            let (section, kind) = name.split_once(' ').unwrap_or((name, "lat"));
            let latency = &job[section][format!("{kind}_ns")];
            // An operation that never ran has no percentiles, or only zeros.
            let Some(cells) = latency["percentile"].as_object().filter(|_| latency["max"] != 0) else {
                continue;
            };
            let percentiles: Option<_> =
                cells.iter().map(|(percent, nanos)| parse_number(percent).zip(nanos.as_u64())).collect();
            tables.push(Table {
                name: name.to_owned(),
                percentiles: percentiles
                    .ok_or_else(|| format!("fio's `{name}` percentiles are malformed"))?,
                min_max: latency["min"].as_u64().zip(latency["max"].as_u64()),
                sample_count: latency["N"].as_u64().or(job[section]["total_ios"].as_u64()).unwrap_or(0),
            });
        }
    }
    Ok(tables)
}

pub(super) fn select(tables: &[Table], wanted: Wanted<'_>) -> Result<Buckets, String> {
    if tables.is_empty() {
        return Err(format!("fio's report has no percentiles in nanoseconds; {FSYNC_REMEDY}"));
    }
    let count = |tables: &[Table], name: &str| tables.iter().filter(|table| table.name == name).count();
    // Jobs may differ in their workloads and share a name, so they are numbered, not added up.
    let names = Vec::from_iter(tables.iter().enumerate().map(|(position, Table { name, .. })| {
        if count(tables, name) == 1 {
            name.clone()
        } else {
            format!("{name} {}", count(&tables[..=position], name))
        }
    }));
    let is_fsync = wanted.quantity == Quantity::Fsync;
    let position = wanted.choose(&Vec::from_iter(names.iter().map(String::as_str)), false).map_err(
        |error| match count(tables, "sync") {
            0 if is_fsync => format!(
                "fio timed no fsync, and `clat` includes one only with `--sync=1`; {FSYNC_REMEDY}. Without \
                 that, {error}"
            ),
            2.. => format!("fio's output has several jobs, which are numbered in order; {error}"),
            _ => error,
        },
    )?;
    let (table, name) = (&tables[position], &names[position]);
    let mut buckets = table.to_buckets()?;
    if wanted.metric.is_none() {
        buckets.warnings.push(format!(
            "took fio's `{name}` percentiles, and spread the samples evenly between them; to confirm or \
             change this, write {{\"buckets\": ..., \"metric\": \"{name}\"}}"
        ));
    }
    if (1..MIN_SAMPLES).contains(&table.sample_count) || table.min_max.is_some_and(|(min, max)| min == max) {
        let evidence = if (1..MIN_SAMPLES).contains(&table.sample_count) {
            format!("fio timed only {} of these operations", table.sample_count)
        } else {
            "fio's min equals its max, as with one sample".to_owned()
        };
        buckets.warnings.push(format!("{evidence}, which is too few for a distribution; {FSYNC_REMEDY}"));
    }
    if is_fsync && table.percentiles.range(50 * COUNT_SCALE..).any(|(_, nanos)| *nanos < MIN_PLAUSIBLE_FSYNC)
    {
        buckets.warnings.push(format!(
            "the median is below 5us, so fio probably did not wait for a disk; {FSYNC_REMEDY}"
        ));
    }
    Ok(buckets)
}

impl Table {
    fn to_buckets(&self) -> Result<Buckets, String> {
        let Self { name, percentiles, min_max, .. } = self;
        let total = 100 * COUNT_SCALE;
        if !percentiles.values().is_sorted()
            || percentiles.iter().any(|(percent, nanos)| *percent > total || *nanos > DAY)
        {
            return Err(format!("fio's `{name}` percentiles must ascend, to at most 100% and a day"));
        }
        let lowest = percentiles.range(1..=50 * COUNT_SCALE).next();
        let (Some((_, &lowest)), Some(_)) = (lowest, percentiles.range(99 * COUNT_SCALE..).next()) else {
            return Err(format!("fio's `{name}` percentiles must span at least the 50th to the 99th"));
        };
        // fio rounds percentiles, so they can be equal, or outside its min and max. Bounds must still ascend.
        let mut next_free = 0;
        let mut to_bound = |nanos: Nanos| {
            let bound = u128::from(nanos).max(next_free);
            next_free = bound + 1;
            bound * COUNT_SCALE
        };
        let mut counts = Vec::from_iter(min_max.map(|(min, _)| (to_bound(min.min(lowest)), 0)));
        counts.extend(percentiles.range(1..).map(|(percent, nanos)| (to_bound(*nanos), *percent)));
        let max = min_max.map(|(_, max)| to_bound(max));
        Ok(Buckets { name: name.clone(), counts, total, is_in_nanos: true, max, warnings: Vec::new() })
    }
}
