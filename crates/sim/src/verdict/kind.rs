//! Converts between the key of an expectation, [`ExpectationResult::what`], and its kind.
//!
//! Saved failing runs, campaign results and known-failure lists store the keys, so the text of a
//! key never changes. [`ExpectationKind::from_key`] is the only function that parses that text.

use crate::verdict::{
    ExpectationResult, PROBE_OMITTED_KEY, RECOVERY_EXPECTATION_KEY, RECOVERY_SKIPPED_KEY, SEARCH_FINISHES_KEY,
};
use std::fmt;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Quantifier;

const TIMELINE_RUNS_KEY: &str = "every act of the timeline comes due";
const TERMINATION_KEY: &str = "comes to an end";

/// How the reason for ending a run begins if the run has outgrown the simulator, which is no fault of the system.
pub(crate) const SIMULATOR_LIMIT: &str = "simulator limit reached";

const VIOLATES_PREFIX: &str = "violates ";
const LEADER_WITHIN_PREFIX: &str = "leader within ";
const COMMITTED_AT_LEAST_PREFIX: &str = "committed at least ";

const QUANTIFIERS: [Quantifier; 6] = [
    Quantifier::Finally,
    Quantifier::Sometimes,
    Quantifier::Never,
    Quantifier::BeforeRecovery,
    Quantifier::Always,
    Quantifier::Eventually,
];

/// The parsed form of an expectation's key. Parameters are slices of the key's text, and the
/// [`fmt::Display`] implementation formats the key again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationKind<'a> {
    /// The property with this name is violated.
    Violation(&'a str),
    /// A leader is elected within this time.
    LeaderWithin(&'a str),
    /// At least this many client commands are committed.
    CommittedAtLeast(&'a str),
    /// The condition holds at the times that the quantifier specifies.
    Condition(Quantifier, &'a str),
    /// A percentile of a metric is within a bound. The text has the percentile and then the bound, as
    /// in `99 at most 1s`.
    Percentile(Measure, &'a str),
    /// Not an expectation, but the highest value of a measure that needs `capacity` and has no bound. It counts as met.
    Measurement(Measure),
    /// The cluster recovers after faults end.
    Recovery,
    /// The liveness check was skipped because an injected fault prevents recovery. The expectation
    /// counts as met.
    RecoverySkipped,
    /// Part of the liveness check, such as retrying an unfinished request, could not run. The
    /// expectation counts as met.
    ProbeOmitted,
    /// The linearizability search finishes.
    SearchFinishes,
    /// Every scripted action in the scenario's timeline runs.
    TimelineRuns,
    /// The run terminates.
    Termination,
    /// A bound on a measure that needs `capacity`, or a key from a custom runner.
    Other(&'a str),
}

impl<'a> ExpectationKind<'a> {
    /// Decodes the key of an expectation, without allocating.
    #[must_use]
    pub fn from_key(key: &'a str) -> Self {
        let parse_condition = |quantifier: Quantifier| {
            Some(Self::Condition(quantifier, key.strip_prefix(quantifier.name())?.strip_prefix(' ')?))
        };
        let parse_percentile = |measure: Measure| {
            // Underscores in the metric's name appear as spaces in the key.
            let mut name_words = measure.name().split('_');
            let rest = name_words.try_fold(key, |rest, word| rest.strip_prefix(word)?.strip_prefix(' '))?;
            Some(Self::Percentile(measure, rest.strip_prefix('p')?))
        };
        let is_of_capacity = |measure: &Measure| measure.needs_capacity();
        match key {
            RECOVERY_EXPECTATION_KEY => Self::Recovery,
            RECOVERY_SKIPPED_KEY => Self::RecoverySkipped,
            PROBE_OMITTED_KEY => Self::ProbeOmitted,
            SEARCH_FINISHES_KEY => Self::SearchFinishes,
            TIMELINE_RUNS_KEY => Self::TimelineRuns,
            TERMINATION_KEY => Self::Termination,
            _ => key
                .strip_prefix(VIOLATES_PREFIX)
                .map(Self::Violation)
                .or_else(|| key.strip_prefix(LEADER_WITHIN_PREFIX).map(Self::LeaderWithin))
                .or_else(|| key.strip_prefix(COMMITTED_AT_LEAST_PREFIX).map(Self::CommittedAtLeast))
                .or_else(|| QUANTIFIERS.into_iter().find_map(parse_condition))
                .or_else(|| Measure::ALL.into_iter().find_map(parse_percentile))
                .or_else(|| {
                    key.strip_suffix(" p100")
                        .and_then(Measure::from_name)
                        .filter(is_of_capacity)
                        .map(Self::Measurement)
                })
                .unwrap_or(Self::Other(key)),
        }
    }

    /// Returns true for what a scenario can expect, and false for the simulator's own checks and measurements.
    #[must_use]
    pub fn is_declared(self) -> bool {
        matches!(
            self,
            Self::Violation(_)
                | Self::LeaderWithin(_)
                | Self::CommittedAtLeast(_)
                | Self::Condition(..)
                | Self::Percentile(..)
                | Self::Other(_)
        )
    }
}

impl fmt::Display for ExpectationKind<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Violation(property) => write!(f, "{VIOLATES_PREFIX}{property}"),
            Self::LeaderWithin(time_limit) => write!(f, "{LEADER_WITHIN_PREFIX}{time_limit}"),
            Self::CommittedAtLeast(min_commits) => write!(f, "{COMMITTED_AT_LEAST_PREFIX}{min_commits}"),
            Self::Condition(quantifier, condition) => write!(f, "{} {condition}", quantifier.name()),
            Self::Percentile(measure, bound) => write!(f, "{measure} p{bound}"),
            Self::Measurement(measure) => write!(f, "{} p100", measure.name()),
            Self::Recovery => f.write_str(RECOVERY_EXPECTATION_KEY),
            Self::RecoverySkipped => f.write_str(RECOVERY_SKIPPED_KEY),
            Self::ProbeOmitted => f.write_str(PROBE_OMITTED_KEY),
            Self::SearchFinishes => f.write_str(SEARCH_FINISHES_KEY),
            Self::TimelineRuns => f.write_str(TIMELINE_RUNS_KEY),
            Self::Termination => f.write_str(TERMINATION_KEY),
            Self::Other(key) => f.write_str(key),
        }
    }
}

/// What reports call the expectation with this key.
#[must_use]
pub fn expectation_title(key: &str) -> String {
    if let ExpectationKind::LeaderWithin(_) = ExpectationKind::from_key(key) {
        return format!("first {key}");
    }
    let extreme = [(" p100 at ", "max"), (" p0 at ", "min")].into_iter().find_map(|(percentile, word)| {
        key.split_once(percentile).map(|(measure, limit)| format!("{word} {measure} at {limit}"))
    });
    extreme.unwrap_or_else(|| ExpectationResult::title_for_key(key).to_owned())
}

/// An extension trait that parses the key of an [`ExpectationResult`] into an [`ExpectationKind`].
pub trait HasExpectationKind {
    /// The kind of the expectation, parsed from its key.
    fn kind(&self) -> ExpectationKind<'_>;
}

impl HasExpectationKind for ExpectationResult {
    fn kind(&self) -> ExpectationKind<'_> {
        ExpectationKind::from_key(&self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::ExpectationKind as Kind;
    use super::*;

    fn measure(name: &str) -> Measure {
        Measure::from_name(name).unwrap()
    }

    fn assert_round_trip(key: &str, kind: Kind<'_>) {
        assert_eq!(Kind::from_key(key), kind);
        assert_eq!(kind.to_string(), key);
    }

    #[test]
    fn persisted_expectation_keys_round_trip() {
        for (key, kind) in [
            ("violates election_safety", Kind::Violation("election_safety")),
            ("leader within 1.000s", Kind::LeaderWithin("1.000s")),
            ("committed at least 5", Kind::CommittedAtLeast("5")),
            ("finally logs equal", Kind::Condition(Quantifier::Finally, "logs equal")),
            ("sometimes term > 1", Kind::Condition(Quantifier::Sometimes, "term > 1")),
            ("never joint", Kind::Condition(Quantifier::Never, "joint")),
            ("before_recovery joint", Kind::Condition(Quantifier::BeforeRecovery, "joint")),
            (
                "election time p99 at most 1.000s",
                Kind::Percentile(measure("election_time"), "99 at most 1.000s"),
            ),
            ("link_bytes p100", Kind::Measurement(measure("link_bytes"))),
            ("settles once faults have ended", Kind::Recovery),
            ("settles as far as Raft promises it", Kind::RecoverySkipped),
            ("probe omitted", Kind::ProbeOmitted),
            ("the judge comes to an end", Kind::SearchFinishes),
            ("every act of the timeline comes due", Kind::TimelineRuns),
            ("comes to an end", Kind::Termination),
        ] {
            assert_round_trip(key, kind);
        }
    }

    #[test]
    fn percentile_expectation_key_round_trips_for_every_metric() {
        for measure in Measure::ALL.into_iter() {
            assert_round_trip(
                &format!("{measure} p50 at least 1"),
                Kind::Percentile(measure, "50 at least 1"),
            );
        }
    }

    #[test]
    fn text_that_only_resembles_an_expectation_key_parses_as_other() {
        for key in
            ["", "violates", "nevertheless", "probe omitted twice", "election time", "election_time p50"]
        {
            assert_round_trip(key, Kind::Other(key));
        }
    }
}
