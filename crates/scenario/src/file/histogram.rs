//! A `histogram` in a scenario file: pasted Prometheus buckets, alone or with their `unit` and `max`.

use crate::duration::{DAY, DisplayDuration, DurationSpec};
use crate::file::prometheus::{self, Buckets};
use crate::random::histogram::{COUNT_SCALE, Histogram};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;
use whitewater_check::types::Nanos;

/// No latency has such a median, so a name that implies one is probably wrong about its unit.
const MAX_PLAUSIBLE_MEDIAN: Nanos = 10_000_000_000;
const MIN_PLAUSIBLE_BOUND: Nanos = 1_000;

/// A measured distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, remote = "Self")]
#[schemars(rename = "Histogram")]
pub(crate) struct HistogramSpec {
    /// The lines of one Prometheus histogram, as one text or as a list.
    buckets: PastedLines,
    /// The unit of the bounds. Default: the one that ends the metric's name, as in `_seconds`.
    unit: Option<Unit>,
    /// The longest sample above the last finite bucket. Default: twice that bucket's bound.
    max: Option<DurationSpec>,
}

/// The lines of a Prometheus histogram. Text between backticks may span lines.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected the lines of a histogram, as a string or a list of strings")]
pub(crate) enum PastedLines {
    /// All lines in one string.
    Text(String),
    /// One string for each line.
    List(Vec<String>),
}

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", expecting = "\"s\", \"ms\", \"us\" or \"ns\"")]
enum Unit {
    /// Seconds.
    S,
    /// Milliseconds.
    Ms,
    /// Microseconds.
    Us,
    /// Nanoseconds.
    Ns,
}

impl Unit {
    fn of_metric(name: &str) -> Option<Self> {
        match name.rsplit('_').next()? {
            "seconds" => Some(Self::S),
            "milliseconds" | "ms" => Some(Self::Ms),
            "microseconds" | "us" => Some(Self::Us),
            "nanoseconds" | "ns" => Some(Self::Ns),
            _ => None,
        }
    }

    fn nanos(self) -> u128 {
        match self {
            Self::S => 1_000_000_000,
            Self::Ms => 1_000_000,
            Self::Us => 1_000,
            Self::Ns => 1,
        }
    }
}

/// A histogram that has been read.
pub(crate) struct Reading {
    pub(crate) histogram: Histogram,
    /// What was assumed for the samples above the last finite bucket, unless the file says it.
    pub(crate) assumption: Option<String>,
}

impl HistogramSpec {
    /// Validation reports the error.
    pub(crate) fn read(&self) -> Result<Reading, String> {
        let buckets = match &self.buckets {
            PastedLines::Text(text) => prometheus::parse(text),
            PastedLines::List(lines) => prometheus::parse(&lines.join("\n")),
        }?;
        let unit = self.unit_of(&buckets)?;
        let to_nanos =
            |bound: u128| Nanos::try_from(bound * unit.nanos() / COUNT_SCALE).unwrap_or(Nanos::MAX);
        let mut counts =
            Vec::from_iter(buckets.counts.iter().map(|&(bound, count)| (to_nanos(bound), count)));
        let (last_bound, finite_count) = *counts.last().expect("a histogram has a finite bucket");
        let median_bucket = counts.partition_point(|(_, count)| 2 * count < buckets.total);
        let is_too_slow =
            counts[..median_bucket].last().is_some_and(|(bound, _)| *bound >= MAX_PLAUSIBLE_MEDIAN);
        if self.unit.is_none() && (is_too_slow || last_bound < MIN_PLAUSIBLE_BOUND) {
            let doubt = if is_too_slow { "the median is above 10s" } else { "every bound is below 1us" };
            return Err(format!("in the unit that `{}` names, {doubt}; {UNIT_REMEDY}", buckets.name));
        }
        let mut assumption = None;
        if finite_count < buckets.total {
            let max = self.max.map_or(last_bound.saturating_mul(2), |max| max.0);
            let (last, longest) = (DisplayDuration(last_bound), DisplayDuration(max));
            if max <= last_bound {
                return Err(format!(
                    "some samples exceed the last finite bucket, so `max` must be above {last}"
                ));
            }
            counts.push((max, buckets.total));
            let one_in = buckets.total / (buckets.total - finite_count);
            assumption = self.max.is_none().then(|| {
                format!(
                    "1 sample in {one_in} is above the last finite bucket, and is assumed to take {last} to {longest}; \
                     for another limit, write {{\"buckets\": ..., \"max\": \"1m\"}}"
                )
            });
        }
        let histogram = Histogram::new(&counts);
        if histogram.sample(u32::MAX) > DAY {
            return Err(format!("the histogram has samples above a day; {UNIT_REMEDY}"));
        }
        Ok(Reading { histogram, assumption })
    }

    fn unit_of(&self, Buckets { name, .. }: &Buckets) -> Result<Unit, String> {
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
        f.write_str("the lines of a Prometheus histogram, or an object with them as `buckets`")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<HistogramSpec, E> {
        Ok(HistogramSpec { buckets: PastedLines::Text(text.to_owned()), unit: None, max: None })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<HistogramSpec, A::Error> {
        let lines = Vec::deserialize(SeqAccessDeserializer::new(seq))?;
        Ok(HistogramSpec { buckets: PastedLines::List(lines), unit: None, max: None })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<HistogramSpec, A::Error> {
        // This is the derived function, which `remote` makes an inherent one.
        HistogramSpec::deserialize(MapAccessDeserializer::new(map))
    }
}
