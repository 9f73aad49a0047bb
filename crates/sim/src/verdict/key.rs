//! Identifies an expectation in the results of runs and campaigns.
//!
//! Capsules, campaign results and known failures store the text of a key, so that text never changes.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use whitewater_check::property::Property;
use whitewater_scenario::measure::{Measure, MeasureBound};
use whitewater_scenario::plan::{Bound, Claim, Quantifier};
use whitewater_scenario::text::format_duration;

const QUANTIFIERS: [Quantifier; 6] = [
    Quantifier::Finally,
    Quantifier::Sometimes,
    Quantifier::Never,
    Quantifier::BeforeRecovery,
    Quantifier::Always,
    Quantifier::Eventually,
];

/// What an expectation is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationKind {
    /// The property is violated.
    Violation(Property),
    /// A leader is elected in time.
    LeaderWithin,
    /// Enough client commands are committed.
    CommittedAtLeast,
    /// A condition holds at the times that the quantifier specifies.
    Condition(Quantifier),
    /// A percentile of a measure is within a bound.
    Percentile(Measure),
    /// Like `Percentile`, for a measure that needs `capacity`.
    CapacityBound(Measure),
    /// Not an expectation, but the highest value of a measure that needs `capacity` and has no bound. It counts as met.
    Measurement(Measure),
    /// The cluster recovers after faults end.
    Recovery,
    /// The recovery check was skipped because an injected fault prevents recovery. It counts as met.
    RecoverySkipped,
    /// Part of the recovery check, such as retrying an unfinished request, could not run. It counts as met.
    ProbeOmitted,
    /// The linearizability search finishes within its budget. Otherwise the run is undecided.
    SearchFinishes,
    /// Every action of the timeline runs.
    TimelineRuns,
    /// The run terminates.
    Termination,
    /// A stored key that this release does not know.
    Unknown,
}

impl ExpectationKind {
    /// Returns true for what a scenario can expect, and false for the simulator's own checks and measurements.
    #[must_use]
    pub fn is_declared(self) -> bool {
        matches!(
            self,
            Self::Violation(_)
                | Self::LeaderWithin
                | Self::CommittedAtLeast
                | Self::Condition(_)
                | Self::Percentile(_)
                | Self::CapacityBound(_)
                | Self::Unknown
        )
    }

    /// How the text of a key of this kind begins.
    fn prefix(self) -> String {
        match self {
            Self::Violation(property) => format!("violates {}", property.name()),
            Self::LeaderWithin => "leader within ".to_owned(),
            Self::CommittedAtLeast => "committed at least ".to_owned(),
            Self::Condition(quantifier) => format!("{} ", quantifier.name()),
            Self::Percentile(measure) => format!("{measure} p"),
            Self::CapacityBound(measure) => format!("{} p", measure.name()),
            Self::Measurement(measure) => format!("{} p100", measure.name()),
            Self::Recovery => "settles once faults have ended".to_owned(),
            Self::RecoverySkipped => "settles as far as Raft promises it".to_owned(),
            Self::ProbeOmitted => "probe omitted".to_owned(),
            Self::SearchFinishes => "the judge comes to an end".to_owned(),
            Self::TimelineRuns => "every act of the timeline comes due".to_owned(),
            Self::Termination => "comes to an end".to_owned(),
            Self::Unknown => String::new(),
        }
    }

    fn of_bound(measure: Measure) -> Self {
        if measure.needs_capacity() { Self::CapacityBound(measure) } else { Self::Percentile(measure) }
    }

    /// The kinds whose prefix is the whole key.
    fn without_argument() -> impl Iterator<Item = Self> {
        let own_checks = [
            Self::Recovery,
            Self::RecoverySkipped,
            Self::ProbeOmitted,
            Self::SearchFinishes,
            Self::TimelineRuns,
            Self::Termination,
        ];
        let measurements = Measure::ALL.into_iter().filter(|it| it.needs_capacity()).map(Self::Measurement);
        own_checks.into_iter().chain(Property::ALL.map(Self::Violation)).chain(measurements)
    }

    fn with_argument() -> impl Iterator<Item = Self> {
        let counters = [Self::LeaderWithin, Self::CommittedAtLeast];
        counters.into_iter().chain(QUANTIFIERS.map(Self::Condition)).chain(Measure::ALL.map(Self::of_bound))
    }
}

/// The identity of an expectation. Keys compare and sort by their text, to which they dereference.
#[derive(Clone, Debug)]
pub struct ExpectationKey {
    kind: ExpectationKind,
    text: String,
    argument_start: usize,
}

impl ExpectationKey {
    fn new(kind: ExpectationKind, argument: &str) -> Self {
        let prefix = kind.prefix();
        Self { kind, argument_start: prefix.len(), text: prefix + argument }
    }

    /// The key of a scenario's expectation.
    #[must_use]
    pub fn of(claim: &Claim) -> Self {
        match claim {
            Claim::Violates(property) => ExpectationKind::Violation(*property).into(),
            Claim::LeaderWithin(time) => Self::new(ExpectationKind::LeaderWithin, &format_duration(*time)),
            Claim::CommittedAtLeast(count) => {
                Self::new(ExpectationKind::CommittedAtLeast, &count.to_string())
            }
            Claim::Condition(quantifier, condition) => Self::of_condition(*quantifier, condition),
            Claim::Bound(bound) => (*bound).into(),
        }
    }

    /// Reads the key that a file has stored.
    #[must_use]
    pub fn from_stored(text: &str) -> Self {
        let kind = ExpectationKind::without_argument()
            .find(|kind| text == kind.prefix())
            .or_else(|| ExpectationKind::with_argument().find(|kind| text.starts_with(&kind.prefix())))
            .unwrap_or(ExpectationKind::Unknown);
        Self { kind, text: text.to_owned(), argument_start: kind.prefix().len() }
    }

    /// What the expectation is about.
    #[must_use]
    pub fn kind(&self) -> ExpectationKind {
        self.kind
    }

    /// What the kind leaves open, as text: a time limit, a count, a condition, or a percentile and its bound.
    #[must_use]
    pub fn argument(&self) -> &str {
        &self.text[self.argument_start..]
    }

    /// The text of the key, as files store it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The key, or plain words for one of the simulator's own checks.
    #[must_use]
    pub fn name(&self) -> &str {
        match self.kind {
            ExpectationKind::Recovery => "cluster recovers after faults end",
            ExpectationKind::RecoverySkipped => "recovery not checked",
            ExpectationKind::ProbeOmitted => "recovery partly checked",
            ExpectationKind::SearchFinishes => "linearizability search finishes",
            ExpectationKind::TimelineRuns => "every timeline action runs",
            ExpectationKind::Termination => "run terminates",
            ExpectationKind::Violation(_)
            | ExpectationKind::LeaderWithin
            | ExpectationKind::CommittedAtLeast
            | ExpectationKind::Condition(_)
            | ExpectationKind::Percentile(_)
            | ExpectationKind::CapacityBound(_)
            | ExpectationKind::Measurement(_)
            | ExpectationKind::Unknown => &self.text,
        }
    }

    /// What reports call the expectation.
    #[must_use]
    pub fn title(&self) -> String {
        if self.kind == ExpectationKind::LeaderWithin {
            return format!("first {self}");
        }
        let extreme =
            [(" p100 at ", "max"), (" p0 at ", "min")].into_iter().find_map(|(percentile, word)| {
                self.split_once(percentile).map(|(measure, limit)| format!("{word} {measure} at {limit}"))
            });
        extreme.unwrap_or_else(|| self.name().to_owned())
    }

    pub(crate) fn of_condition(quantifier: Quantifier, condition: &impl fmt::Display) -> Self {
        Self::new(ExpectationKind::Condition(quantifier), &condition.to_string())
    }
}

/// For the kinds that have no argument.
impl From<ExpectationKind> for ExpectationKey {
    fn from(kind: ExpectationKind) -> Self {
        debug_assert!(ExpectationKind::without_argument().any(|other| other == kind), "{kind:?}");
        Self::new(kind, "")
    }
}

impl From<MeasureBound> for ExpectationKey {
    fn from(MeasureBound { measure, percent, bound }: MeasureBound) -> Self {
        let argument = match bound {
            Bound::AtMost(max) => format!("{percent} at most {}", measure.format_value(max)),
            Bound::AtLeast(min) => format!("{percent} at least {}", measure.format_value(min)),
        };
        Self::new(ExpectationKind::of_bound(measure), &argument)
    }
}

impl Deref for ExpectationKey {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl Borrow<str> for ExpectationKey {
    fn borrow(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for ExpectationKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl PartialEq for ExpectationKey {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl PartialEq<&str> for ExpectationKey {
    fn eq(&self, other: &&str) -> bool {
        self.text == *other
    }
}

impl Eq for ExpectationKey {}

impl PartialOrd for ExpectationKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ExpectationKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.text.cmp(&other.text)
    }
}

#[cfg(test)]
mod tests {
    use super::ExpectationKind as Kind;
    use super::*;

    fn assert_round_trip(text: &str, kind: Kind, argument: &str) {
        let key = ExpectationKey::from_stored(text);
        assert_eq!((key.kind(), key.argument()), (kind, argument), "{text}");
        assert_eq!(ExpectationKey::new(kind, argument), text);
    }

    #[test]
    fn stored_keys_round_trip() {
        for (text, kind, argument) in [
            ("violates election_safety", Kind::Violation(Property::ElectionSafety), ""),
            ("leader within 1.000s", Kind::LeaderWithin, "1.000s"),
            ("committed at least 5", Kind::CommittedAtLeast, "5"),
            ("finally logs equal", Kind::Condition(Quantifier::Finally), "logs equal"),
            ("sometimes term > 1", Kind::Condition(Quantifier::Sometimes), "term > 1"),
            ("never joint", Kind::Condition(Quantifier::Never), "joint"),
            ("before_recovery joint", Kind::Condition(Quantifier::BeforeRecovery), "joint"),
            (
                "election time p99 at most 1.000s",
                Kind::Percentile(Measure::ElectionTime),
                "99 at most 1.000s",
            ),
            ("link_bytes p100", Kind::Measurement(Measure::LinkBytes), ""),
            ("link_bytes p100 at most 1", Kind::CapacityBound(Measure::LinkBytes), "100 at most 1"),
            ("settles once faults have ended", Kind::Recovery, ""),
            ("settles as far as Raft promises it", Kind::RecoverySkipped, ""),
            ("probe omitted", Kind::ProbeOmitted, ""),
            ("the judge comes to an end", Kind::SearchFinishes, ""),
            ("every act of the timeline comes due", Kind::TimelineRuns, ""),
            ("comes to an end", Kind::Termination, ""),
        ] {
            assert_round_trip(text, kind, argument);
        }
    }

    #[test]
    fn key_of_a_bound_round_trips_for_every_measure() {
        for measure in Measure::ALL {
            let key = ExpectationKey::from(MeasureBound { measure, percent: 50, bound: Bound::AtLeast(1) });
            assert_round_trip(&key, key.kind(), key.argument());
        }
    }

    #[test]
    fn text_that_only_resembles_a_key_is_unknown() {
        for text in
            ["", "violates", "nevertheless", "probe omitted twice", "election time", "election_time p50"]
        {
            assert_round_trip(text, Kind::Unknown, text);
        }
    }
}
