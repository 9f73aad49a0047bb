//! Runs a log store's saved failure as a regression test.

use crate::kind::component::{Retest, RetestVerdict};
use crate::store::target::example::{Example, cause_of};
use crate::store::target::host::StoreHost;
use whitewater_campaign::pluralize;
use whitewater_check::exemptions::Exemptions;
use whitewater_store::internal::{Evidence, Failure, Outcome, Scenario, StoreCapsule, run_script};

/// Runs the saved steps, and tries most of their crash states.
pub(super) fn retest(
    host: &mut StoreHost<'_>,
    capsule: &StoreCapsule,
    exemptions: &Exemptions,
) -> Retest<Example> {
    let StoreCapsule { found, script, .. } = capsule;
    let (Outcome { failures, evidence, aborted, .. }, runs) = run_script(host, script, &found.symptom);
    let causes = Vec::from_iter(failures.iter().map(cause_of));
    let new_failures = failures.into_iter().filter(|failure| !exemptions.is_known(&cause_of(failure)));
    let failure = preferred_failure(new_failures, Some(&found.symptom));
    let verdict = match (failure, aborted) {
        (Some(failure), _) => {
            RetestVerdict::Failed(Example::new(failure, found.scenario, found.seed, found.shrunk_from))
        }
        (None, Some(reason)) => RetestVerdict::Aborted(reason),
        (None, None) if !causes.is_empty() => RetestVerdict::Known,
        (None, None) if !has_injected_fault(script.scenario, &evidence) => {
            RetestVerdict::Inconclusive("its fault no longer occurs in the saved steps; delete it".to_owned())
        }
        (None, None) => RetestVerdict::Passed(format!(
            "the saved steps pass in {}",
            pluralize(evidence.crash_states, "crash state")
        )),
    };
    Retest { verdict, runs, causes }
}

/// The failure with the saved symptom if there is one, and otherwise the worst under the weakest model.
pub(crate) fn preferred_failure(
    failures: impl IntoIterator<Item = Failure>,
    symptom: Option<&str>,
) -> Option<Failure> {
    failures.into_iter().min_by_key(|failure| {
        (Some(&failure.heading()[..]) != symptom, !failure.loses_data(), failure.model())
    })
}

fn has_injected_fault(scenario: Scenario, evidence: &Evidence) -> bool {
    let count = match scenario {
        Scenario::Crash
        | Scenario::Aged
        | Scenario::Segments
        | Scenario::Values
        | Scenario::Long
        | Scenario::Cleanup => evidence.crash_states,
        Scenario::SecondCrash => evidence.second_crashes,
        Scenario::FailedFsync => evidence.failed_fsyncs,
        Scenario::FullDisk => evidence.full_disks + evidence.failed_renames,
        Scenario::FlippedBit => evidence.flipped_bits,
    };
    count > 0
}
