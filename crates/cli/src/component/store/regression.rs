//! Runs a log store's saved failure as a regression test.

use crate::component::regression::RegressionRun;
use crate::component::store::StoreTarget;
use crate::component::store::example::{Example, cause_of};
use crate::component::store::host::StoreHost;
use whitewater_check::exemptions::Exemptions;
use whitewater_report::format::pluralize;
use whitewater_report::internal::component_failure_name;
use whitewater_report::test_report::RegressionStatus;
use whitewater_store::internal::{Evidence, Failure, Outcome, Scenario, StoreCapsule, run_script};

/// Runs the saved steps, and tries most of their crash states.
pub(crate) fn run_regression(
    name: &str,
    capsule: &StoreCapsule,
    (target, host): (&StoreTarget<'_>, &mut StoreHost<'_>),
    exemptions: &Exemptions,
) -> RegressionRun {
    let StoreCapsule { found, script, .. } = capsule;
    let (Outcome { failures, evidence, aborted, .. }, runs) = run_script(host, script, &found.symptom);
    let causes = Vec::from_iter(failures.iter().map(cause_of));
    let new_failures = failures.into_iter().filter(|failure| !exemptions.is_known(&cause_of(failure)));
    let failure = preferred_failure(new_failures, Some(&found.symptom));
    let verdict = match (&failure, aborted) {
        (Some(_), _) => (RegressionStatus::Failed, "the saved steps still fail".to_owned()),
        (None, Some(reason)) => (RegressionStatus::CannotRun, format!("cannot run: {reason}")),
        (None, None) if !causes.is_empty() => {
            (RegressionStatus::Skipped, "its failure is a known failure".to_owned())
        }
        (None, None) if !has_injected_fault(script.scenario, &evidence) => (
            RegressionStatus::Inconclusive,
            "its fault no longer occurs in the saved steps; delete it".to_owned(),
        ),
        (None, None) => (
            RegressionStatus::Passed,
            format!("the saved steps pass in {}", pluralize(evidence.crash_states, "crash state")),
        ),
    };
    let mut run = RegressionRun { causes, ..RegressionRun::new(name, &found.property, verdict, runs) };
    if let Some(failure) = failure {
        let example = Example::new(failure, found.scenario, found.seed, found.shrunk_from);
        let store_name = &target.declarations().name;
        let failure = example.explain(store_name, None);
        run.result.heading = Some(component_failure_name(&failure));
        run.result.property = Some(failure.property);
        run.result.facts.extend(failure.explanation.cause.map(|cause| format!("Likely cause: {cause}.")));
        run.capsule_text = Some(example.capsule(store_name).to_text());
    }
    run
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
        Scenario::Crash => evidence.crash_states,
        Scenario::SecondCrash => evidence.second_crashes,
        Scenario::FailedFsync => evidence.failed_fsyncs,
        Scenario::FullDisk => evidence.full_disks,
        Scenario::FlippedBit => evidence.flipped_bits,
    };
    count > 0
}
