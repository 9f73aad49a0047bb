//! Expectations in a scenario file: what must hold in addition to safety.

use crate::duration::Time;
use crate::file::condition::Condition;
use crate::file::names::{MeasureName, PropertyName};
use crate::measure::{Measure, Unit};
use crate::model::plan;
use crate::model::plan::{Action, Annotated, Bound, Quantifier, TimelineEntry, Trigger};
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
    LeaderWithin(Time),
    /// At least this many client commands are committed.
    CommittedAtLeast(u64),
    /// The predicate is true at the end of the run, after recovery.
    Finally(Condition),
    /// The predicate is true at the end of `run_for`, before the recovery check ends faults or crashes a node.
    BeforeRecovery(Condition),
    /// The predicate is true after at least one step. In a campaign, one seed is enough.
    Sometimes(Condition),
    /// The predicate is false after every step.
    Never(Condition),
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
    /// The percentile: 0 is the min, 50 the median and 100 the max.
    #[serde(default = "median")]
    #[schemars(extend("maximum" = 100))]
    pub(crate) percent: u64,
    /// The inclusive upper bound.
    pub(crate) at_most: Option<Limit>,
    /// The inclusive lower bound.
    pub(crate) at_least: Option<Limit>,
}

fn median() -> u64 {
    50
}

/// A bound on a measured value: a duration, or an integer rate per second.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Limit {
    /// A duration.
    Time(Time),
    /// A rate per second.
    PerSecond(u64),
}

impl Limit {
    /// Returns true if the limit is in the unit of `measure`.
    pub(crate) fn matches_unit(self, measure: Measure) -> bool {
        match (self, measure.unit()) {
            (Self::Time(_), Unit::Nanoseconds) | (Self::PerSecond(_), Unit::PerSecond) => true,
            (Self::Time(_), Unit::PerSecond) | (Self::PerSecond(_), Unit::Nanoseconds) => false,
        }
    }

    fn to_number(self) -> u64 {
        match self {
            Self::Time(time) => time.0,
            Self::PerSecond(number) => number,
        }
    }
}

impl Expectation {
    /// Converts the expectation for a plan. Returns `None` if it must be carried by an annotation.
    pub(crate) fn resolve(&self) -> Option<plan::Expect> {
        Some(match self {
            Self::Violates(property) => plan::Expect::Violates(property.0),
            Self::LeaderWithin(time) => plan::Expect::LeaderWithin(time.0),
            Self::CommittedAtLeast(commands) => plan::Expect::CommittedAtLeast(*commands),
            Self::Finally(condition) => plan::Expect::Finally(condition.as_predicate()?),
            Self::Sometimes(condition) => plan::Expect::Sometimes(condition.as_predicate()?),
            Self::Never(condition) => plan::Expect::Never(condition.as_predicate()?),
            Self::BeforeRecovery(_) => return None,
            Self::Measured(measured) => measured.resolve(),
        })
    }

    /// The timeline entry that carries an expectation which `resolve` cannot represent.
    pub(crate) fn annotation(&self) -> Option<TimelineEntry> {
        let (quantifier, condition) = self.condition().filter(|_| self.resolve().is_none())?;
        let expect = Some((quantifier, condition.parsed().clone()));
        let action = Annotated { action: Action::Nothing, id: None, when: None, expect }.into_action();
        Some(TimelineEntry { due: Trigger::At(0), act: action, lasts: None, standing: false, note: None })
    }

    pub(crate) fn condition(&self) -> Option<(Quantifier, &Condition)> {
        match self {
            Self::Finally(condition) => Some((Quantifier::Finally, condition)),
            Self::Sometimes(condition) => Some((Quantifier::Sometimes, condition)),
            Self::Never(condition) => Some((Quantifier::Never, condition)),
            Self::BeforeRecovery(condition) => Some((Quantifier::BeforeRecovery, condition)),
            Self::Violates(_) | Self::LeaderWithin(_) | Self::CommittedAtLeast(_) | Self::Measured(_) => None,
        }
    }
}

impl MeasureBound {
    fn resolve(self) -> plan::Expect {
        let min = self.at_least.map(|min| Bound::AtLeast(min.to_number()));
        let bound = self.at_most.map(|max| Bound::AtMost(max.to_number())).or(min);
        plan::Expect::Measured {
            measure: self.what.0,
            percent: self.percent as u8,
            bound: bound.expect("a measured value without a bound was refused"),
        }
    }
}

impl<'de> Deserialize<'de> for Limit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LimitVisitor)
    }
}

struct LimitVisitor;

impl Visitor<'_> for LimitVisitor {
    type Value = Limit;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"150ms\", or a whole number per second")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Limit, E> {
        Time::deserialize(text.into_deserializer()).map(Limit::Time)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Limit, E> {
        Ok(Limit::PerSecond(number))
    }
}
