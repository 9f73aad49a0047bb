//! Lists what one run has left unchecked, for the commands that show a single run.

use crate::sections::exemptions::describe_cause;
use crate::sections::preset::validation_notes;
use crate::subject::Subject;
use std::slice;
use whitewater_sim::names_probe;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Outcome, Verdict};

pub(crate) const LATE_COMMITS_NOTE: &str = "`committed_at_least` was met only during the recovery check";
pub(crate) const LATE_CONDITION_NOTE: &str = "`eventually` was met only after the faults ended";

pub(crate) const STALE_READS_NOTE: &str =
    "`allow_stale_reads` leaves reads unchecked after any clock jump, or drift beyond `lease_drift`";

/// Completes the reason why a recovery was partly checked. By itself, the title of a probe would read as its failure.
pub(crate) fn describe_partial_check(reason: &str) -> String {
    if names_probe(reason) {
        format!("{reason}, and no probe could tell whether that is a bug")
    } else {
        reason.to_owned()
    }
}

/// One note for each check that was skipped, each expectation that this run does not decide, and an unvalidated prediction.
#[must_use]
pub fn unchecked_in_run(subject: &Subject, verdict: &Verdict) -> Vec<String> {
    let is_skipped_check = |result: &&ExpectationResult| {
        matches!(result.kind(), ExpectationKind::RecoverySkipped | ExpectationKind::ProbeOmitted)
    };
    let mut notes =
        Vec::from_iter(verdict.expected.iter().filter(is_skipped_check).map(ExpectationResult::sentence));
    let undecided = verdict.expected.iter().filter(|result| result.over_seeds && !result.held);
    let undecided = Vec::from_iter(undecided.map(|result| format!("`{}`", result.what)));
    if !undecided.is_empty() {
        notes.push(format!("not met in this run, and judged only over many seeds: {}", undecided.join(", ")));
    }
    if verdict.outcome() == Outcome::Held {
        notes.extend(verdict.failures().next().map(|failure| {
            format!(
                "the run passes, because its failure ({}) is expected or accepted",
                failure.property.name()
            )
        }));
        let plan = subject.scenario.plan(verdict.seed);
        let is_missing = |key: &ExpectationKey| verdict.expected.iter().all(|result| result.what != *key);
        let missing_keys = plan.expect.iter().map(ExpectationKey::of).filter(is_missing);
        notes.extend(
            missing_keys.map(|key| format!("not checked, because the run ended before it was due: `{key}`")),
        );
    }
    notes.extend(subject.scenario.plan(verdict.seed).allow_stale_reads.then(|| STALE_READS_NOTE.to_owned()));
    let old_causes = verdict.details.releases.iter().flat_map(|releases| &releases.old_release_causes);
    notes.extend(
        old_causes.map(|cause| format!("the old release fails by itself: `{}`", describe_cause(cause))),
    );
    notes.extend(verdict.has_late_commits().then(|| LATE_COMMITS_NOTE.to_owned()));
    notes.extend(verdict.has_late_condition().then(|| LATE_CONDITION_NOTE.to_owned()));
    notes.extend(validation_notes(slice::from_ref(subject)));
    notes
}
