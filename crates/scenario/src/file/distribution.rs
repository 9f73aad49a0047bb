//! Distributions in a scenario file: a constant duration, `"a-b"` or `{"uniform": [a, b]}`,
//! `{"exponential": {"mean": m}}`, `{"lognormal": {"median": m, "p99": p}}` or `{"histogram": lines}`. Each
//! duration may itself be random.

use crate::duration::{DAY, DurationSpec};
use crate::file::histogram::HistogramSpec;
use crate::file::pasted::choice::Quantity;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::random::distribution::Distribution;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use std::fmt;
use whitewater_check::types::Nanos;

/// A distribution of durations whose parameters may be sampled once per run.
#[derive(Clone, Debug)]
pub(crate) enum DistributionSpec {
    /// A constant duration.
    Constant(MaybeRandom<DurationSpec>),
    /// Uniform between a min and a max.
    Uniform(MaybeRandom<DurationSpec>, MaybeRandom<DurationSpec>),
    /// An exponential distribution.
    ExponentialParams(ExponentialParams),
    /// A lognormal distribution.
    LognormalParams(LognormalParams),
    /// A measured distribution.
    Histogram(HistogramSpec),
}

/// An exponential distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `mean`")]
#[schemars(rename = "Exponential")]
pub(crate) struct ExponentialParams {
    /// The mean.
    pub(crate) mean: MaybeRandom<DurationSpec>,
}

/// A lognormal distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `median` and `p99`")]
#[schemars(rename = "Lognormal")]
pub(crate) struct LognormalParams {
    /// The median.
    pub(crate) median: MaybeRandom<DurationSpec>,
    /// The 99th percentile.
    pub(crate) p99: MaybeRandom<DurationSpec>,
}

impl DistributionSpec {
    /// A lower bound, in nanoseconds, on the distribution's median, whichever parameter values a seed
    /// samples.
    pub(crate) fn median_lower_bound(&self, quantity: Quantity) -> Nanos {
        let lower_bound =
            |value: &MaybeRandom<DurationSpec>| value.possible_range().map_or(0, |(low, _)| low);
        match self {
            Self::Constant(duration) => lower_bound(duration),
            Self::Uniform(low, high) => lower_bound(low) / 2 + lower_bound(high) / 2,
            Self::ExponentialParams(params) => {
                Distribution::exponential(lower_bound(&params.mean)).sample(1 << 31)
            }
            Self::LognormalParams(params) => lower_bound(&params.median),
            Self::Histogram(spec) => {
                spec.read(quantity).map_or(0, |reading| reading.histogram.sample(1 << 31))
            }
        }
    }

    /// A representative interval in nanoseconds: the constant, the uniform maximum, the exponential
    /// mean or else the median. If this parameter is random, returns its smallest possible value,
    /// or `None` if it has no possible value.
    pub(crate) fn typical_duration(&self) -> Option<Nanos> {
        let duration = match self {
            Self::Constant(time) | Self::Uniform(_, time) => time,
            Self::ExponentialParams(params) => &params.mean,
            Self::LognormalParams(params) => &params.median,
            Self::Histogram(spec) => return Some(spec.read(Quantity::Other).ok()?.histogram.sample(1 << 31)),
        };
        duration.possible_range().map(|(low, _)| low)
    }

    /// Converts the distribution to its form in one run's plan, sampling any random parameters. Invalid ones
    /// must not cause a panic, because validation resolves actions to find their targets.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Distribution {
        match self {
            Self::Constant(duration) => Distribution::constant(sampler.sample(path, duration).0),
            Self::Uniform(low, high) => {
                let path = path.field("uniform");
                let low = sampler.sample(&path.item(0), low);
                Distribution::uniform(low.0, sampler.sample(&path.item(1), high).0.max(low.0))
            }
            Self::ExponentialParams(params) => {
                let path = path.field("exponential");
                Distribution::exponential(sampler.sample(&path.field("mean"), &params.mean).0)
            }
            Self::LognormalParams(params) => {
                let path = path.field("lognormal");
                let median = sampler.sample(&path.field("median"), &params.median).0.clamp(1, DAY);
                Distribution::lognormal(
                    median,
                    sampler.sample(&path.field("p99"), &params.p99).0.clamp(median, DAY),
                )
            }
            Self::Histogram(spec) => {
                spec.read(Quantity::of_field(path)).map_or(Distribution::constant(0), |reading| {
                    Distribution::measured(reading.histogram.clone())
                })
            }
        }
    }
}

/// The JSON objects that are accepted as a distribution. `between` and `one_of` give a constant
/// duration that is sampled once per run.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum DistributionObject {
    Uniform(MaybeRandom<DurationSpec>, MaybeRandom<DurationSpec>),
    Exponential(ExponentialParams),
    Lognormal(LognormalParams),
    Histogram(HistogramSpec),
    Between(DurationSpec, DurationSpec),
    OneOf(Vec<DurationSpec>),
}

impl<'de> Deserialize<'de> for DistributionSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DistributionVisitor)
    }
}

struct DistributionVisitor;

impl<'de> Visitor<'de> for DistributionVisitor {
    type Value = DistributionSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"150ms\", ")?;
        f.write_str("a range such as \"1ms-10ms\", or a distribution")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<DistributionSpec, E> {
        Ok(match MaybeRandom::deserialize(IntoDeserializer::<E>::into_deserializer(text))? {
            MaybeRandom::Between(min, max) => {
                DistributionSpec::Uniform(MaybeRandom::Constant(min), MaybeRandom::Constant(max))
            }
            duration @ (MaybeRandom::Constant(_) | MaybeRandom::OneOf(_)) => {
                DistributionSpec::Constant(duration)
            }
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<DistributionSpec, A::Error> {
        Ok(match DistributionObject::deserialize(MapAccessDeserializer::new(map))? {
            DistributionObject::Uniform(low, high) => DistributionSpec::Uniform(low, high),
            DistributionObject::Exponential(params) => DistributionSpec::ExponentialParams(params),
            DistributionObject::Lognormal(params) => DistributionSpec::LognormalParams(params),
            DistributionObject::Histogram(spec) => DistributionSpec::Histogram(spec),
            DistributionObject::Between(low, high) => {
                DistributionSpec::Constant(MaybeRandom::Between(low, high))
            }
            DistributionObject::OneOf(durations) => DistributionSpec::Constant(MaybeRandom::OneOf(durations)),
        })
    }
}
