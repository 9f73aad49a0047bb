//! Converts between the key of an expectation, [`ExpectationResult::what`], and its kind.
//!
//! Capsules, campaign folders and known failures store the keys, so their text never changes.
//! [`ExpectationKind::of`] is the only function that interprets that text.

use crate::verdict::{ExpectationResult, JUDGE_DECIDES, PROBE_OMITTED, SETTLES, SETTLES_IF_IT_CAN};
use std::fmt;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Quantifier;

const TIMELINE_RUNS: &str = "every act of the timeline comes due";
const TERMINATES: &str = "comes to an end";

const VIOLATES_PREFIX: &str = "violates ";
const LEADER_WITHIN: &str = "leader within ";
const COMMITTED_AT_LEAST: &str = "committed at least ";

const QUANTIFIERS: [Quantifier; 4] =
    [Quantifier::Finally, Quantifier::Sometimes, Quantifier::Never, Quantifier::BeforeRecovery];

/// What an expectation is about. Parameters keep the text that they have in the key, and the
/// [`fmt::Display`] implementation writes the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationKind<'a> {
    /// The property with this name is violated.
    Violation(&'a str),
    /// A leader is elected within this time.
    LeaderWithin(&'a str),
    /// At least this many client commands are committed.
    CommittedAtLeast(&'a str),
    /// This condition holds when the quantifier says so.
    Condition(Quantifier, &'a str),
    /// A percentile of a measure is within a bound. The text begins with the percentile: `99 at most 1s`.
    Percentile(Measure, &'a str),
    /// The cluster recovers after faults end.
    Recovery,
    /// The liveness check was skipped, because an injected fault prevents recovery. This counts as met.
    RecoverySkipped,
    /// A liveness probe could not run. This counts as met.
    ProbeOmitted,
    /// The linearizability search finishes.
    SearchFinishes,
    /// Every action of the timeline runs.
    TimelineRuns,
    /// The run terminates.
    Termination,
    /// A key that the simulator does not produce, for example from a custom runner.
    Other(&'a str),
}

impl<'a> ExpectationKind<'a> {
    /// Decodes the key of an expectation, without allocating.
    #[must_use]
    pub fn of(key: &'a str) -> Self {
        let condition = |quantifier: Quantifier| {
            Some(Self::Condition(quantifier, key.strip_prefix(quantifier.name())?.strip_prefix(' ')?))
        };
        let percentile = |measure: Measure| {
            // A key has spaces where the name of the measure has underscores.
            let mut words = measure.name().split('_');
            let rest = words.try_fold(key, |rest, word| rest.strip_prefix(word)?.strip_prefix(' '))?;
            Some(Self::Percentile(measure, rest.strip_prefix('p')?))
        };
        match key {
            SETTLES => Self::Recovery,
            SETTLES_IF_IT_CAN => Self::RecoverySkipped,
            PROBE_OMITTED => Self::ProbeOmitted,
            JUDGE_DECIDES => Self::SearchFinishes,
            TIMELINE_RUNS => Self::TimelineRuns,
            TERMINATES => Self::Termination,
            _ => key
                .strip_prefix(VIOLATES_PREFIX)
                .map(Self::Violation)
                .or_else(|| key.strip_prefix(LEADER_WITHIN).map(Self::LeaderWithin))
                .or_else(|| key.strip_prefix(COMMITTED_AT_LEAST).map(Self::CommittedAtLeast))
                .or_else(|| QUANTIFIERS.into_iter().find_map(condition))
                .or_else(|| Measure::ALL.into_iter().find_map(percentile))
                .unwrap_or(Self::Other(key)),
        }
    }
}

impl fmt::Display for ExpectationKind<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Violation(property) => write!(f, "{VIOLATES_PREFIX}{property}"),
            Self::LeaderWithin(limit) => write!(f, "{LEADER_WITHIN}{limit}"),
            Self::CommittedAtLeast(min) => write!(f, "{COMMITTED_AT_LEAST}{min}"),
            Self::Condition(quantifier, condition) => write!(f, "{} {condition}", quantifier.name()),
            Self::Percentile(measure, bound) => write!(f, "{measure} p{bound}"),
            Self::Recovery => f.write_str(SETTLES),
            Self::RecoverySkipped => f.write_str(SETTLES_IF_IT_CAN),
            Self::ProbeOmitted => f.write_str(PROBE_OMITTED),
            Self::SearchFinishes => f.write_str(JUDGE_DECIDES),
            Self::TimelineRuns => f.write_str(TIMELINE_RUNS),
            Self::Termination => f.write_str(TERMINATES),
            Self::Other(key) => f.write_str(key),
        }
    }
}

/// Gives the result of an expectation its [`ExpectationKind`].
pub trait HasExpectationKind {
    /// What the expectation is about.
    fn kind(&self) -> ExpectationKind<'_>;
}

impl HasExpectationKind for ExpectationResult {
    fn kind(&self) -> ExpectationKind<'_> {
        ExpectationKind::of(&self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::ExpectationKind as Kind;
    use super::*;

    fn assert_round_trip(key: &str, kind: Kind<'_>) {
        assert_eq!(Kind::of(key), kind);
        assert_eq!(kind.to_string(), key);
    }

    #[test]
    fn stored_keys_decode_and_encode_unchanged() {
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
                Kind::Percentile(Measure::ElectionTime, "99 at most 1.000s"),
            ),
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
    fn percentile_key_decodes_for_every_measure() {
        for measure in Measure::ALL {
            assert_round_trip(
                &format!("{measure} p50 at least 1"),
                Kind::Percentile(measure, "50 at least 1"),
            );
        }
    }

    #[test]
    fn similar_but_unknown_key_is_other() {
        for key in
            ["", "violates", "nevertheless", "probe omitted twice", "election time", "election_time p50"]
        {
            assert_round_trip(key, Kind::Other(key));
        }
    }
}
