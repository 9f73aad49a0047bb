//! Reads the buckets of one histogram from Prometheus's text format: a few lines, or the whole pages of several nodes.

use super::choice::Wanted;
use super::sample::{Labels, Sample};
use super::{Buckets, parse_number};
use std::collections::{BTreeMap, BTreeSet};

/// The bound of the `+Inf` bucket.
const INFINITY: u128 = u128::MAX;

const EXPECTED_LINE: &str = r#"expected a line such as `fsync_seconds_bucket{le="0.001"} 1234`"#;
pub(super) const SUMMARY_REMEDY: &str = r#"paste `_bucket` lines or the output of `fio --fdatasync=1`, or write {"lognormal": {"median": ..., "p99": ...}}"#;

/// The lines of one scrape that differ only in `le`: by bound, the count and the line's number.
type Series = BTreeMap<u128, (u128, usize)>;

/// Parses pasted lines, and adds up all series of one metric. `item` is what errors call a line.
pub(super) fn parse(text: &str, item: &str, wanted: Wanted<'_>) -> Result<Buckets, String> {
    let at_line = |number: usize, problem: &str| format!("{item} {number} of the histogram: {problem}");
    let mut samples = Vec::new();
    let mut other_lines = BTreeSet::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        // The command that printed the lines is often pasted with them.
        if line.is_empty() || line.starts_with(['#', '$']) {
            continue;
        }
        if let Some(sample) = Sample::parse(line) {
            samples.push((number, sample));
        } else if ["{le=", ",le=", " le=", "_bucket{"].iter().any(|mark| line.contains(mark)) {
            return Err(at_line(number, EXPECTED_LINE));
        } else {
            other_lines.insert(number);
        }
    }
    let name = choose_metric(&samples, wanted)?;
    let has_more = !other_lines.is_empty() || samples.iter().any(|(_, sample)| sample.metric != name);
    samples.retain(|(_, sample)| sample.metric == name);
    let scrapes = group(samples).map_err(|(number, problem)| at_line(number, &problem))?;
    let scrape_count = scrapes.values().map(Vec::len).max().unwrap_or(0);
    let all_series = Vec::from_iter(scrapes.into_values().flatten());
    for series in &all_series {
        // Amid buckets, a line such as `...` stands for some that are missing.
        let numbers = BTreeSet::from_iter(series.values().map(|(_, number)| *number));
        if let (Some(first), Some(last)) = (numbers.first(), numbers.last())
            && let Some(number) = other_lines.range(first..last).next()
        {
            return Err(at_line(*number, EXPECTED_LINE));
        }
    }
    let mut buckets = add_up(name, item, &all_series)?;
    if has_more && wanted.metric.is_none() {
        let sum = if all_series.len() > scrape_count {
            format!("the sum of {} series of ", all_series.len())
        } else {
            String::new()
        };
        buckets.warnings.push(format!(
            "took {sum}`{name}` and skipped the other lines; to confirm or change this, write \
             {{\"buckets\": ..., \"metric\": \"{name}\"}}"
        ));
    }
    if scrape_count > 1 {
        buckets.warnings.push(format!(
            "the buckets appear {scrape_count} times, and were added up as the scrapes of {scrape_count} \
             nodes; if they are from one node, paste only the last"
        ));
    }
    buckets.warnings.extend(wanted.mismatch(name));
    Ok(buckets)
}

fn choose_metric<'a>(samples: &[(usize, Sample<'a>)], wanted: Wanted<'_>) -> Result<&'a str, String> {
    let with_label = |label| {
        let samples = samples.iter().filter(|(_, sample)| sample.label(label).is_some());
        Vec::from_iter(BTreeSet::from_iter(samples.map(|(_, sample)| sample.metric)))
    };
    let (histograms, summaries) = (with_label("le"), with_label("quantile"));
    let summary = if histograms.is_empty() {
        summaries.iter().min_by_key(|name| (wanted.metric != Some(name), !name.contains("raft")))
    } else {
        summaries.iter().find(|name| wanted.metric == Some(name))
    };
    if let Some(name) = summary {
        return Err(format!(
            "found no buckets: `{name}` is a summary, which has a few quantiles and no tail; {SUMMARY_REMEDY}"
        ));
    }
    if histograms.is_empty() {
        return Err(
            "the histogram has no bucket with a finite bound; paste `_bucket` lines with the label `le`, \
                    or fio's percentiles in its normal or JSON format"
                .to_owned(),
        );
    }
    // If a product times its work with summaries, its only histogram is probably about something else.
    let any_will_do = summaries.iter().all(|name| name.starts_with("go_"));
    Ok(histograms[wanted.choose(&histograms, any_will_do)?])
}

/// Returns a series for each set of labels and each scrape, or a line's number and its problem.
fn group(samples: Vec<(usize, Sample<'_>)>) -> Result<BTreeMap<Labels<'_>, Vec<Series>>, (usize, String)> {
    let mut scrapes: BTreeMap<Labels<'_>, Vec<Series>> = BTreeMap::new();
    let mut totals: BTreeMap<Labels<'_>, Vec<(u128, usize)>> = BTreeMap::new();
    for (number, Sample { suffix, mut labels, value, .. }) in samples {
        let count = || parse_number(value).ok_or_else(|| (number, format!("`{value}` is not a count")));
        if let Some(position) = labels.iter().position(|(label, _)| *label == "le") {
            let (_, bound) = labels.remove(position);
            let is_infinite = bound.trim_start_matches('+').eq_ignore_ascii_case("inf");
            let limit = if is_infinite { Some(INFINITY) } else { parse_number(bound) };
            let limit = limit.ok_or_else(|| (number, format!("`{bound}` is not a bucket's bound")))?;
            // A bucket that appears again belongs to the next scrape.
            let all_series = scrapes.entry(labels).or_default();
            let scrape = all_series.partition_point(|series| series.contains_key(&limit));
            if scrape == all_series.len() {
                all_series.push(Series::new());
            }
            all_series[scrape].insert(limit, (count()?, number));
        } else if suffix == "count" {
            totals.entry(labels).or_default().push((count()?, number));
        } else if !["sum", "created"].contains(&suffix) {
            return Err((number, "a bucket needs the label `le`".to_owned()));
        }
    }
    for (labels, totals) in totals {
        let all_series = scrapes.entry(labels).or_insert_with(|| vec![Series::new()]);
        let last = all_series.len() - 1;
        for (scrape, (total, number)) in totals.into_iter().enumerate() {
            let (counted, _) = *all_series[scrape.min(last)].entry(INFINITY).or_insert((total, number));
            if counted != total {
                let problem = "`_count` differs from the `+Inf` bucket; paste each scrape whole";
                return Err((number, problem.to_owned()));
            }
        }
    }
    Ok(scrapes)
}

fn add_up(name: &str, item: &str, all_series: &[Series]) -> Result<Buckets, String> {
    let mut sums: BTreeMap<u128, u128> = BTreeMap::new();
    for series in all_series {
        for ((smaller, _), (count, number)) in series.values().zip(series.values().skip(1)) {
            if count < smaller {
                return Err(format!(
                    "{item} {number} of the histogram: the count is below that of a smaller bucket, so the buckets are not \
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
        Some(total) => Ok(Buckets {
            name: name.to_owned(),
            counts: sums.into_iter().collect(),
            total,
            ..Buckets::default()
        }),
    }
}
