//! Distributions in a scenario file: a constant duration, `{"uniform": [a, b]}`,
//! `{"exponential": {"mean": m}}` or `{"lognormal": {"median": m, "p99": p}}`. Each parameter may
//! itself be random.

use crate::duration::Time;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::random::distribution::Distribution;
use crate::syntax::path::Path;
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
    Constant(MaybeRandom<Time>),
    /// Uniform between a min and a max.
    Uniform(MaybeRandom<Time>, MaybeRandom<Time>),
    /// An exponential distribution.
    Exponential(Exponential),
    /// A lognormal distribution.
    Lognormal(Lognormal),
}

/// An exponential distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `mean`")]
pub(crate) struct Exponential {
    /// The mean.
    pub(crate) mean: MaybeRandom<Time>,
}

/// A lognormal distribution.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `median` and `p99`")]
pub(crate) struct Lognormal {
    /// The median.
    pub(crate) median: MaybeRandom<Time>,
    /// The 99th percentile.
    pub(crate) p99: MaybeRandom<Time>,
}

impl DistributionSpec {
    /// A lower bound on the median over all seeds, in nanoseconds.
    pub(crate) fn min_median(&self) -> Nanos {
        let min = |value: &MaybeRandom<Time>| value.range().map_or(0, |(low, _)| low);
        match self {
            Self::Constant(time) => min(time),
            Self::Uniform(low, high) => min(low) / 2 + min(high) / 2,
            Self::Exponential(params) => Distribution::exponential(min(&params.mean)).sample(1 << 31),
            Self::Lognormal(params) => min(&params.median),
        }
    }

    /// A representative duration in nanoseconds. If that parameter is random, returns its minimum, or
    /// `None` if its range is empty.
    pub(crate) fn typical(&self) -> Option<Nanos> {
        let time = match self {
            Self::Constant(time) | Self::Uniform(_, time) => time,
            Self::Exponential(params) => &params.mean,
            Self::Lognormal(params) => &params.median,
        };
        time.range().map(|(low, _)| low)
    }

    /// Converts the distribution for one run, sampling its random parameters.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> Distribution {
        match self {
            Self::Constant(time) => Distribution::constant(sampler.sample(path, time).0),
            Self::Uniform(low, high) => {
                let path = path.field("uniform");
                let low = sampler.sample(&path.item(0), low);
                Distribution::uniform(low.0, sampler.sample(&path.item(1), high).0)
            }
            Self::Exponential(params) => {
                let path = path.field("exponential");
                Distribution::exponential(sampler.sample(&path.field("mean"), &params.mean).0)
            }
            Self::Lognormal(params) => {
                let path = path.field("lognormal");
                let median = sampler.sample(&path.field("median"), &params.median);
                Distribution::lognormal(median.0, sampler.sample(&path.field("p99"), &params.p99).0)
            }
        }
    }
}

/// The object forms accepted here: the distributions, and the two forms of a random constant.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Form {
    Uniform(MaybeRandom<Time>, MaybeRandom<Time>),
    Exponential(Exponential),
    Lognormal(Lognormal),
    Between(Time, Time),
    OneOf(Vec<Time>),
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
        f.write_str("or a distribution, such as {\"uniform\": [\"1ms\", \"10ms\"]}")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<DistributionSpec, E> {
        Time::deserialize(text.into_deserializer()).map(MaybeRandom::Plain).map(DistributionSpec::Constant)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<DistributionSpec, A::Error> {
        Ok(match Form::deserialize(MapAccessDeserializer::new(map))? {
            Form::Uniform(low, high) => DistributionSpec::Uniform(low, high),
            Form::Exponential(params) => DistributionSpec::Exponential(params),
            Form::Lognormal(params) => DistributionSpec::Lognormal(params),
            Form::Between(low, high) => DistributionSpec::Constant(MaybeRandom::Between(low, high)),
            Form::OneOf(times) => DistributionSpec::Constant(MaybeRandom::OneOf(times)),
        })
    }
}
