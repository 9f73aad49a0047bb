//! What a scenario expects of its runs, in addition to the properties that are always checked.

use crate::model::measure::MeasureBound;
use crate::predicate::Condition;
use whitewater_check::markers::Marker;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;

/// What an expectation says.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Claim {
    /// The run violates this property.
    Violates(Property),
    /// A leader is elected by this time.
    LeaderWithin(Nanos),
    /// At least this many client commands are committed.
    CommittedAtLeast(u64),
    /// The condition is true when the quantifier says.
    Condition(Quantifier, Condition),
    /// A percentile of a measure is within a bound.
    Bound(MeasureBound),
}

impl Claim {
    /// Returns true if the claim is about all seeds of a scenario together, rather than about each run.
    #[must_use]
    pub fn spans_seeds(&self) -> bool {
        match self {
            Self::Condition(quantifier, _) => *quantifier == Quantifier::Sometimes,
            Self::Bound(bound) => !bound.measure.needs_capacity(),
            Self::Violates(_) | Self::LeaderWithin(_) | Self::CommittedAtLeast(_) => false,
        }
    }

    /// Returns true for a `sometimes` of one of these markers.
    pub(crate) fn expects_marker(&self, markers: &[Marker]) -> bool {
        let Self::Condition(Quantifier::Sometimes, Condition::Marker { name, .. }) = self else {
            return false;
        };
        markers.iter().any(|marker| marker.name() == *name)
    }
}

/// When an expectation's condition is evaluated during a run, and what result is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Quantifier {
    /// The condition must hold at the end of the run.
    Finally,
    /// The condition must hold after at least one step. With many seeds, one such run is enough.
    Sometimes,
    /// The condition must be false after every step.
    Never,
    /// The condition must hold at the end of `run_for`, before the recovery check.
    BeforeRecovery,
    /// The condition must hold after every step of `run_for`.
    Always,
    /// The condition must hold at the end of `run_for`, or else once the faults have ended. Holding earlier does not count,
    /// because a condition such as `logs equal` holds before the first fault of any run.
    Eventually,
}

impl Quantifier {
    /// The quantifier's keyword in a scenario file, such as `"finally"`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Finally => "finally",
            Self::Sometimes => "sometimes",
            Self::Never => "never",
            Self::BeforeRecovery => "before_recovery",
            Self::Always => "always",
            Self::Eventually => "eventually",
        }
    }
}
