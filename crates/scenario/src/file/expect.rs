//! Expectations in a scenario file: assertions about a run, checked in addition to Raft's safety
//! properties.

use crate::bytes::Size;
use crate::duration::DurationSpec;
use crate::file::condition::ConditionSpec;
use crate::file::names::PropertyName;
use crate::model::measure::{Group, Measure, MeasureBound, Quantity};
use crate::model::plan::{Bound, Claim, Quantifier};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::{self, Deserializer, IntoDeserializer, Visitor};
use std::fmt;

/// An assertion about a run, in addition to the properties that are always checked.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "an expectation such as {\"finally\": \"logs equal\"}")]
#[schemars(rename = "Expect")]
pub(crate) enum Expectation {
    /// The run violates this property. A run without the violation fails.
    Violates(PropertyName),
    /// The first leader is elected within this time from the start.
    LeaderWithin(DurationSpec),
    /// At least this many client commands are committed, at the latest before the recovery check writes or crashes anything.
    CommittedAtLeast(u64),
    /// The predicate is true at the end of the run, after recovery.
    Finally(ConditionSpec),
    /// The predicate is true at the end of `run_for`, before the recovery check ends faults or crashes a node.
    BeforeRecovery(ConditionSpec),
    /// The predicate is true after at least one step. In a campaign, one seed is enough.
    Sometimes(ConditionSpec),
    /// The predicate is false after every step of `run_for`.
    Never(ConditionSpec),
    /// The predicate is true after every step of `run_for`.
    Always(ConditionSpec),
    /// The predicate ends up true in every run: at the end of `run_for`, or else once the faults have ended. With
    /// `within 2s of ID` at its end, it becomes true by that deadline instead.
    Eventually(ConditionSpec),
    /// A percentile of a measure is within a bound.
    Measured(MeasureBoundSpec),
}

/// A bound on a percentile of a measure.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `what`, and `at_most` or `at_least`")]
#[schemars(extend(
    "oneOf" = [{"required": ["at_most"]}, {"required": ["at_least"]}],
    "examples" = [
        {"what": "election_time", "percent": 99, "at_most": "1s"},
        {"what": "throughput", "at_least": 100},
    ],
))]
#[schemars(rename = "Measured")]
pub(crate) struct MeasureBoundSpec {
    /// The measure. It is recorded even if `measure` omits it.
    pub(crate) what: Measure,
    /// The percentile: 0 is the min, 50 the median and 100 the max. Default: 50, but the worst run for the
    /// measures with one value per run other than `throughput`, and 100 for the measures that need `capacity`.
    #[schemars(extend("maximum" = 100))]
    pub(crate) percent: Option<u64>,
    /// The inclusive upper bound.
    pub(crate) at_most: Option<MeasureLimit>,
    /// The inclusive lower bound.
    pub(crate) at_least: Option<MeasureLimit>,
}

/// A bound on a measured value. Only the measure tells which units its text may have.
#[derive(Clone, Debug)]
pub(crate) enum MeasureLimit {
    /// A duration or a size.
    Text(String),
    /// A count, a rate per second or a ratio.
    Number(u64),
    /// A ratio that is written with a decimal point, in its unit.
    Ratio(u64),
}

impl MeasureLimit {
    /// The limit in the measure's unit, or what is wrong with it.
    pub(crate) fn value_for(&self, measure: Measure) -> Result<u64, String> {
        let wrong_kind = |expected: &str| format!("`{}` is {expected}", measure.name());
        let (wanted, other, expected): (UnitParser, UnitParser, _) = match (measure.quantity(), self) {
            (Quantity::PerSecond | Quantity::Count, Self::Number(number)) => return Ok(*number),
            (Quantity::PerSecond, Self::Text(text)) => {
                let rate = text.strip_suffix("/s").and_then(|number| number.replace(',', "").parse().ok());
                return rate.ok_or_else(|| wrong_kind("a rate per second: expected a whole number"));
            }
            (Quantity::PerSecond, Self::Ratio(_)) => {
                return Err(wrong_kind("a rate per second: expected a whole number"));
            }
            (Quantity::Ratio, Self::Number(number)) => {
                return Ok(number.saturating_mul(Quantity::RATIO_SCALE));
            }
            (Quantity::Ratio, Self::Ratio(ratio)) => return Ok(*ratio),
            (Quantity::Ratio, Self::Text(_)) => {
                return Err(wrong_kind("a ratio: expected a number such as 6.5"));
            }
            (Quantity::Count, _) => return Err(wrong_kind("a count: expected a whole number")),
            (Quantity::Time, _) => (parse_time, parse_size, "a duration: expected a value such as \"150ms\""),
            (Quantity::Size, _) => (parse_size, parse_time, "a size: expected a value such as \"5GB\""),
        };
        match self {
            Self::Text(text) if wanted(text).is_ok() || other(text).is_err() => {
                wanted(text).map_err(|error| error.to_string())
            }
            Self::Text(_) | Self::Number(_) | Self::Ratio(_) => Err(wrong_kind(expected)),
        }
    }
}

/// Reads a value of a measure as it is printed, such as `150ms` or `6.5`.
///
/// # Errors
///
/// Says what the measure's values look like.
pub fn parse_measure_value(measure: Measure, text: &str) -> Result<u64, String> {
    let number = serde_json::from_str(text).ok().filter(|_| !text.starts_with('"'));
    number.unwrap_or_else(|| MeasureLimit::Text(text.to_owned())).value_for(measure)
}

type UnitParser = fn(&str) -> Result<u64, de::value::Error>;

fn parse_time(text: &str) -> Result<u64, de::value::Error> {
    DurationSpec::deserialize(text.into_deserializer()).map(|time| time.0)
}

fn parse_size(text: &str) -> Result<u64, de::value::Error> {
    Size::deserialize(text.into_deserializer()).map(|size| size.0)
}

impl MeasureBoundSpec {
    fn resolve(&self) -> MeasureBound {
        let Self { what: measure, percent, at_most, at_least } = self;
        let value = |limit: &MeasureLimit| limit.value_for(*measure).expect("a wrong limit was refused");
        let bound = match (at_most, at_least) {
            (Some(max), _) => Bound::AtMost(value(max)),
            (None, min) => Bound::AtLeast(value(min.as_ref().expect("a missing limit was refused"))),
        };
        let default_percent = match (measure.group(), bound) {
            (Group::Samples, _) => 50,
            // A limit on downtime is meant for every run, not for half of them.
            (Group::PerRun, Bound::AtMost(_)) => 100,
            (Group::PerRun, Bound::AtLeast(_)) => 0,
            // The median link is an idle one between followers, so a bound on it would say nothing.
            (Group::Capacity, _) => 100,
        };
        MeasureBound { measure: *measure, percent: percent.unwrap_or(default_percent) as u8, bound }
    }
}

impl Expectation {
    pub(crate) fn claim(&self) -> Claim {
        let claim =
            |quantifier, spec: &ConditionSpec| Claim::Condition(quantifier, spec.parsed_condition().clone());
        match self {
            Self::Violates(property) => Claim::Violates(property.0),
            Self::LeaderWithin(time) => Claim::LeaderWithin(time.0),
            Self::CommittedAtLeast(count) => Claim::CommittedAtLeast(*count),
            Self::Finally(spec) => claim(Quantifier::Finally, spec),
            Self::BeforeRecovery(spec) => claim(Quantifier::BeforeRecovery, spec),
            Self::Sometimes(spec) => claim(Quantifier::Sometimes, spec),
            Self::Never(spec) => claim(Quantifier::Never, spec),
            Self::Always(spec) => claim(Quantifier::Always, spec),
            Self::Eventually(spec) => claim(Quantifier::Eventually, spec),
            Self::Measured(spec) => Claim::Bound(spec.resolve()),
        }
    }

    pub(crate) fn quantifier_and_condition(&self) -> Option<(Quantifier, &ConditionSpec)> {
        match self {
            Self::Finally(condition) => Some((Quantifier::Finally, condition)),
            Self::Sometimes(condition) => Some((Quantifier::Sometimes, condition)),
            Self::Never(condition) => Some((Quantifier::Never, condition)),
            Self::Always(condition) => Some((Quantifier::Always, condition)),
            Self::Eventually(condition) => Some((Quantifier::Eventually, condition)),
            Self::BeforeRecovery(condition) => Some((Quantifier::BeforeRecovery, condition)),
            Self::Violates(_) | Self::LeaderWithin(_) | Self::CommittedAtLeast(_) | Self::Measured(_) => None,
        }
    }
}

impl<'de> Deserialize<'de> for MeasureLimit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(MeasureLimitVisitor)
    }
}

struct MeasureLimitVisitor;

impl Visitor<'_> for MeasureLimitVisitor {
    type Value = MeasureLimit;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"150ms\", a size such as \"5GB\", or a number")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<MeasureLimit, E> {
        Ok(MeasureLimit::Text(text.to_owned()))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MeasureLimit, E> {
        Ok(MeasureLimit::Number(number))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<MeasureLimit, E> {
        let ratio = (number >= 0.0).then(|| (number * Quantity::RATIO_SCALE as f64).round() as u64);
        ratio.map(MeasureLimit::Ratio).ok_or_else(|| E::invalid_value(de::Unexpected::Float(number), &self))
    }
}
