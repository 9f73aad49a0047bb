//! A `histogram` in a scenario file: the pasted output of Prometheus or fio, alone or with further fields.

use crate::duration::{DAY, DisplayDuration, DurationSpec};
use crate::file::pasted::choice::{Quantity, Wanted};
use crate::file::pasted::unit::Unit;
use crate::file::pasted::{self, Buckets};
use crate::file::probability::Probability;
use crate::random::histogram::{COUNT_SCALE, Histogram};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;
use std::sync::{Arc, OnceLock};
use whitewater_check::types::Nanos;

/// No latency has such a median, so a name that implies one is probably wrong about its unit.
const MAX_PLAUSIBLE_MEDIAN: Nanos = 10_000_000_000;
const MIN_PLAUSIBLE_BOUND: Nanos = 1_000;

/// Two probers feed it (`rafthttp/transport.go`), and that of the streams keeps no idle connection (`NewTimeoutTransport`).
const ETCD_ROUND_TRIP: &str = "etcd_network_peer_round_trip_time_seconds";

/// A measured distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")]
#[schemars(rename = "Histogram")]
pub(crate) struct HistogramSpec {
    /// The output of Prometheus or fio, as one text or as a list of lines.
    buckets: PastedLines,
    /// The histogram to take, or one of fio's latencies, such as `write clat`. Default: the one that suits the field.
    metric: Option<String>,
    /// The unit of the bounds. Default: the one that ends the metric's name, as in `_seconds`.
    unit: Option<Unit>,
    /// The longest sample above the last finite bucket. Default: fio's max, or twice that bucket's bound.
    max: Option<DurationSpec>,
    /// Keep only this share of the samples, from the fastest on. Default: all.
    fastest: Option<Probability>,
    /// Every seed needs the result, and a page has thousands of lines.
    #[serde(skip)]
    reading: Arc<OnceLock<Result<Reading, String>>>,
}

/// The output of Prometheus or fio. Text between backticks may span lines.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected the lines of a histogram, as a string or a list of strings")]
pub(crate) enum PastedLines {
    /// All lines in one string.
    Text(String),
    /// One string for each line.
    List(Vec<String>),
}

/// A histogram that has been read.
#[derive(Debug)]
pub(crate) struct Reading {
    pub(crate) histogram: Histogram,
    /// What was chosen or assumed, unless the file says it.
    pub(crate) warnings: Vec<String>,
}

impl HistogramSpec {
    fn new(buckets: PastedLines) -> Self {
        Self { buckets, metric: None, unit: None, max: None, fastest: None, reading: Arc::default() }
    }

    /// `quantity` is that of the enclosing field, and so the same in every call. Validation reports the error.
    pub(crate) fn read(&self, quantity: Quantity) -> Result<&Reading, &String> {
        self.reading.get_or_init(|| self.parse(Wanted { quantity, metric: self.metric.as_deref() })).as_ref()
    }

    fn parse(&self, wanted: Wanted<'_>) -> Result<Reading, String> {
        let mut buckets = match &self.buckets {
            PastedLines::Text(text) => pasted::parse(text, wanted),
            PastedLines::List(lines) => pasted::parse(&lines.join("\n"), wanted),
        }?;
        if self.fastest.is_none() && buckets.name.ends_with(ETCD_ROUND_TRIP) {
            buckets.warnings.push(format!(
                "half of the probes in `{ETCD_ROUND_TRIP}` open a new connection, and include its handshakes; for the \
                 network's own round trips, write {{\"buckets\": ..., \"fastest\": \"50%\"}}"
            ));
        }
        let kept_count = self.fastest.map_or(buckets.total, |share| share_of(buckets.total, share));
        if kept_count == 0 {
            return Err("`fastest` leaves no samples; raise it".to_owned());
        }
        let unit = self.unit_of(&buckets)?;
        let to_nanos =
            |bound: u128| Nanos::try_from(bound * unit.nanos() / COUNT_SCALE).unwrap_or(Nanos::MAX);
        let mut counts =
            Vec::from_iter(buckets.counts.iter().map(|&(bound, count)| (to_nanos(bound), count)));
        let (last_bound, finite_count) = *counts.last().expect("a histogram has a finite bucket");
        let median_bucket = counts.partition_point(|(_, count)| 2 * count < buckets.total);
        let is_too_slow =
            counts[..median_bucket].last().is_some_and(|(bound, _)| *bound >= MAX_PLAUSIBLE_MEDIAN);
        if self.unit.is_none() && !buckets.is_in_nanos && (is_too_slow || last_bound < MIN_PLAUSIBLE_BOUND) {
            let doubt = if is_too_slow { "the median is above 10s" } else { "every bound is below 1us" };
            return Err(format!("in the unit that `{}` names, {doubt}; {UNIT_REMEDY}", buckets.name));
        }
        let mut assumption = None;
        if finite_count < kept_count {
            let known_max = self.max.map(|max| max.0).or(buckets.max.map(to_nanos));
            let max = known_max.unwrap_or(last_bound.saturating_mul(2));
            let (last, longest) = (DisplayDuration(last_bound), DisplayDuration(max));
            if max <= last_bound {
                return Err(format!(
                    "some samples exceed the last finite bucket, so `max` must be above {last}"
                ));
            }
            counts.push((max, buckets.total));
            let one_in = kept_count / (kept_count - finite_count);
            let share =
                if one_in > 1 { format!("1 sample in {one_in}") } else { "the typical sample".to_owned() };
            assumption = known_max.is_none().then(|| {
                format!(
                    "{share} is above the last finite bucket, and is assumed to take {last} to {longest}; \
                     for another limit, write {{\"buckets\": ..., \"max\": \"1m\"}}"
                )
            });
        }
        keep_fastest(&mut counts, kept_count);
        let histogram = Histogram::new(&counts);
        if histogram.sample(u32::MAX) > DAY {
            return Err(format!("the histogram has samples above a day; {UNIT_REMEDY}"));
        }
        Ok(Reading { histogram, warnings: buckets.warnings.into_iter().chain(assumption).collect() })
    }

    fn unit_of(&self, Buckets { name, is_in_nanos, .. }: &Buckets) -> Result<Unit, String> {
        if *is_in_nanos {
            return match self.unit {
                None => Ok(Unit::Ns),
                Some(_) => Err("fio states its units; remove `unit`".to_owned()),
            };
        }
        if name.ends_with("_bytes") {
            return Err(format!("`{name}` measures sizes; paste a histogram of durations"));
        }
        // A stated unit wins, because it is the remedy for a name that is wrong.
        let unit = self.unit.or_else(|| Unit::of_metric(name));
        unit.ok_or_else(|| {
            format!("the metric's name does not end with a unit such as `_seconds`; {UNIT_REMEDY}")
        })
    }
}

fn share_of(count: u128, share: Probability) -> u128 {
    const BILLION: u128 = 1_000_000_000;
    let share = u128::from(share.to_per_billion());
    count / BILLION * share + count % BILLION * share / BILLION
}

/// Ends the cumulative `counts` at `kept_count`. Samples are uniform within a bucket, so the last one's bound moves in proportion.
fn keep_fastest(counts: &mut Vec<(Nanos, u128)>, kept_count: u128) {
    counts.truncate(counts.partition_point(|(_, count)| *count < kept_count) + 1);
    let (upper_bound, count) = counts.pop().expect("the last bucket has every sample");
    let (lower_bound, count_below) = counts.last().copied().unwrap_or_default();
    let fraction = ((kept_count - count_below) << 32) / (count - count_below);
    let width = (u128::from(upper_bound - lower_bound) * fraction).div_ceil(1 << 32).max(1);
    counts.push((upper_bound.min(lower_bound + width as Nanos), kept_count));
}

const UNIT_REMEDY: &str = r#"state the unit, as in {"buckets": ..., "unit": "ms"}"#;

impl<'de> Deserialize<'de> for HistogramSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(HistogramVisitor)
    }
}

struct HistogramVisitor;

impl<'de> Visitor<'de> for HistogramVisitor {
    type Value = HistogramSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the output of Prometheus or fio, or an object with it as `buckets`")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<HistogramSpec, E> {
        Ok(HistogramSpec::new(PastedLines::Text(text.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<HistogramSpec, A::Error> {
        let lines = Vec::deserialize(SeqAccessDeserializer::new(seq))?;
        Ok(HistogramSpec::new(PastedLines::List(lines)))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<HistogramSpec, A::Error> {
        // This is the derived function, which `remote` makes an inherent one.
        HistogramSpec::deserialize(MapAccessDeserializer::new(map))
    }
}
