//! Expectations in a scenario file: assertions about a run, checked in addition to Raft's safety
//! properties.

use crate::bytes::Size;
use crate::duration::DurationSpec;
use crate::file::condition::ConditionSpec;
use crate::file::names::PropertyName;
use crate::model::capacity::CapacityMeasure;
use crate::model::claims::Claim;
use crate::model::measure::catalog::{MeasureBound, MeasureName, Quantity};
use crate::model::plan;
use crate::model::plan::{Action, AnnotatedAction, Bound, Quantifier, TimelineEntry, Trigger};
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
    pub(crate) what: MeasureName,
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
    pub(crate) fn value_for(&self, measure: MeasureName) -> Result<u64, String> {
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
pub fn parse_measure_value(measure: MeasureName, text: &str) -> Result<u64, String> {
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

impl Expectation {
    /// Converts the expectation to a `plan::Expect`. Returns `None` if that type cannot represent the
    /// expectation, in which case `to_timeline_entry` stores it in the plan's timeline.
    pub(crate) fn resolve(&self) -> Option<plan::Expect> {
        Some(match self {
            Self::Violates(property) => plan::Expect::Violates(property.0),
            Self::LeaderWithin(time) => plan::Expect::LeaderWithin(time.0),
            Self::CommittedAtLeast(command_count) => plan::Expect::CommittedAtLeast(*command_count),
            Self::Finally(condition) => plan::Expect::Finally(condition.as_predicate()?),
            Self::Sometimes(condition) => plan::Expect::Sometimes(condition.as_predicate()?),
            Self::Never(condition) => plan::Expect::Never(condition.as_predicate()?),
            Self::BeforeRecovery(_) | Self::Always(_) | Self::Eventually(_) => return None,
            Self::Measured(_) => {
                let MeasureBound { measure, percent, bound } = self.measure_bound()?;
                plan::Expect::Measured { measure: measure.basic()?, percent, bound }
            }
        })
    }

    /// Stores an expectation that `plan::Expect` has no variant for in a timeline entry that runs no
    /// action, so that it still reaches the simulator. Returns `None` for all other expectations.
    pub(crate) fn to_timeline_entry(&self) -> Option<TimelineEntry> {
        let (quantifier, condition) = self.quantifier_and_condition().filter(|_| self.resolve().is_none())?;
        let expectation = Some((quantifier, condition.parsed_condition().clone()));
        let action = AnnotatedAction { expectation, ..AnnotatedAction::new(Action::Nothing) }.into_action();
        Some(TimelineEntry { due: Trigger::At(0), act: action, lasts: None, standing: false, note: None })
    }

    pub(crate) fn claim(&self) -> Claim {
        if let Some((quantifier, condition)) =
            self.quantifier_and_condition().filter(|_| self.resolve().is_none())
        {
            return Claim::Condition(quantifier, condition.parsed_condition().clone());
        }
        let claim = self.measure_bound().map(Claim::Bound).or_else(|| Some(Claim::from(&self.resolve()?)));
        claim.expect("`Expect` represents all other expectations")
    }

    pub(crate) fn measure_bound(&self) -> Option<MeasureBound> {
        let Self::Measured(MeasureBoundSpec { what: measure, percent, at_most, at_least }) = self else {
            return None;
        };
        let value = |limit: &MeasureLimit| limit.value_for(*measure).expect("a wrong limit was refused");
        let bound = match (at_most, at_least) {
            (Some(max), _) => Bound::AtMost(value(max)),
            (None, min) => Bound::AtLeast(value(min.as_ref().expect("a missing limit was refused"))),
        };
        let default_percent = match (measure, bound) {
            (MeasureName::Basic(_) | MeasureName::TransferTime, _) => 50,
            // A limit on downtime is meant for every run, not for half of them.
            (MeasureName::PerRun(_), Bound::AtMost(_)) => 100,
            (MeasureName::PerRun(_), Bound::AtLeast(_)) => 0,
            // The median link is an idle one between followers, so a bound on it would say nothing.
            (MeasureName::Capacity(_), _) => 100,
        };
        Some(MeasureBound { measure: *measure, percent: percent.unwrap_or(default_percent) as u8, bound })
    }

    pub(crate) fn capacity_bound(&self) -> Option<(CapacityMeasure, u8, Bound)> {
        let MeasureBound { measure, percent, bound } = self.measure_bound()?;
        Some((measure.of_capacity()?, percent, bound))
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
