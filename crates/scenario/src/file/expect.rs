//! Expectations in a scenario file: assertions about a run, checked in addition to Raft's safety
//! properties.

use crate::bytes::Size;
use crate::duration::DurationSpec;
use crate::file::condition::ConditionSpec;
use crate::file::names::{MeasureName, PropertyName, Quantity};
use crate::model::capacity::CapacityMeasure;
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
    /// A leader is elected within this time from the start.
    LeaderWithin(DurationSpec),
    /// At least this many client commands are committed.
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
    /// The predicate ends up true in every run: at the end of `run_for`, or else once the faults have ended.
    Eventually(ConditionSpec),
    /// A percentile of a measure is within a bound.
    Measured(MeasureBound),
}

/// A bound on a percentile of a measure.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `what`, and `at_most` or `at_least`")]
#[schemars(extend(
    "oneOf" = [{"required": ["at_most"]}, {"required": ["at_least"]}],
    "examples" = [
        {"what": "election_time", "percent": 99, "at_most": "1s"},
        {"what": "throughput", "at_least": 100},
    ],
))]
#[schemars(rename = "Measured")]
pub(crate) struct MeasureBound {
    /// The measure. It must also be listed in `measure`.
    pub(crate) what: MeasureName,
    /// The percentile: 0 is the min, 50 the median and 100 the max. Default: 50, but 100 for the measures
    /// that need `capacity`.
    #[schemars(extend("maximum" = 100))]
    pub(crate) percent: Option<u64>,
    /// The inclusive upper bound.
    pub(crate) at_most: Option<MeasureLimit>,
    /// The inclusive lower bound.
    pub(crate) at_least: Option<MeasureLimit>,
}

/// A bound on a measured value: a duration, a size, or an integer rate per second.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MeasureLimit {
    /// A duration.
    Time(DurationSpec),
    /// A rate per second.
    PerSecond(u64),
    /// A number of bytes.
    Size(Size),
}

impl MeasureLimit {
    pub(crate) fn quantity(self) -> Quantity {
        match self {
            Self::Time(_) => Quantity::Time,
            Self::PerSecond(_) => Quantity::PerSecond,
            Self::Size(_) => Quantity::Size,
        }
    }

    fn to_number(self) -> u64 {
        match self {
            Self::Time(time) => time.0,
            Self::Size(size) => size.0,
            Self::PerSecond(number) => number,
        }
    }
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
            Self::Measured(measure_bound) => plan::Expect::Measured {
                measure: measure_bound.what.basic()?,
                percent: measure_bound.percent.unwrap_or(50) as u8,
                bound: measure_bound.bound(),
            },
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

    pub(crate) fn capacity_bound(&self) -> Option<(CapacityMeasure, u8, Bound)> {
        let Self::Measured(measure_bound) = self else { return None };
        // The median link is an idle one between followers, so a bound on it would say nothing.
        Some((
            measure_bound.what.of_capacity()?,
            measure_bound.percent.unwrap_or(100) as u8,
            measure_bound.bound(),
        ))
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

impl MeasureBound {
    fn bound(self) -> Bound {
        let lower_bound = self.at_least.map(|min| Bound::AtLeast(min.to_number()));
        let bound = self.at_most.map(|max| Bound::AtMost(max.to_number())).or(lower_bound);
        bound.expect("a measured value without a bound was refused")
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
        f.write_str("a duration such as \"150ms\", a size such as \"5GB\", or a whole number per second")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<MeasureLimit, E> {
        // Every unit of size has this letter, and no unit of time does.
        if text.contains(['B', 'b']) {
            return Size::deserialize(text.into_deserializer()).map(MeasureLimit::Size);
        }
        DurationSpec::deserialize(text.into_deserializer()).map(MeasureLimit::Time)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<MeasureLimit, E> {
        Ok(MeasureLimit::PerSecond(number))
    }
}
