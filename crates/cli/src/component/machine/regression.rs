//! Runs a state machine's saved failure as a regression test.

use crate::component::machine::example::Example;
use crate::component::machine::{MachineTarget, Worker};
use crate::component::regression::RegressionRun;
use whitewater_campaign::internal::{MachineCapsule, causes_of, reproduce, symptom_name};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_machine::internal::{Conditions, Evidence, Verdict};
use whitewater_report::format::pluralize;
use whitewater_report::internal::component_failure_name;
use whitewater_report::test_report::RegressionStatus;

/// Runs the saved steps, with the saved and with other random numbers and map orders.
pub(crate) fn run_regression(
    name: &str,
    capsule: &MachineCapsule,
    (target, worker): (&MachineTarget, &mut Worker<'_>),
    exemptions: &Exemptions,
) -> RegressionRun {
    let without_failure =
        |status, evidence, runs| RegressionRun::new(name, &capsule.found.property, (status, evidence), runs);
    if capsule.script.needs_old_build() && !target.has_old_build() {
        return without_failure(
            RegressionStatus::Skipped,
            "it tests an upgrade, and no `old_machine` is set".to_owned(),
            0,
        );
    }
    let (outcome, runs) = reproduce(&mut worker.hosts(), &capsule.script, Conditions::default());
    // Rejecting a command is a proper fix for a panic or a broken invariant, but not for a divergence.
    let may_be_rejected =
        capsule.found.property == Property::Panicked.name() || capsule.found.symptom.contains("invariant");
    let Evidence { commands, rejected_commands, runs_with_changes, .. } = outcome.evidence;
    let has_no_effect = runs_with_changes == 0 || (commands > 0 && rejected_commands == commands);
    let (status, evidence) = match &outcome.verdict {
        Verdict::Passed if capsule.found.changes_state && has_no_effect && !may_be_rejected => (
            RegressionStatus::Inconclusive,
            "its commands are now rejected or change nothing; update or delete it".to_owned(),
        ),
        Verdict::Passed => {
            (RegressionStatus::Passed, format!("the saved steps pass in {}", pluralize(runs, "run")))
        }
        Verdict::Aborted(reason) => (RegressionStatus::CannotRun, format!("cannot run: {reason}")),
        Verdict::OldBuildFailed(failure) => (
            RegressionStatus::Inconclusive,
            format!("the old build fails on its own: {}", symptom_name(failure)),
        ),
        Verdict::Failed(failure) => match causes_of(failure).iter().all(|cause| exemptions.is_known(cause)) {
            true => (RegressionStatus::Skipped, "its failure is a known failure".to_owned()),
            false => (RegressionStatus::Failed, "the saved steps still fail".to_owned()),
        },
    };
    let mut run = without_failure(status, evidence, runs);
    let Some(example) =
        Example::new(outcome, capsule.found.scenario, capsule.found.seed, capsule.found.shrunk_from)
    else {
        return run;
    };
    run.causes = causes_of(example.failure());
    if status == RegressionStatus::Failed {
        let failure = example.explain(worker, None);
        run.result.heading = Some(component_failure_name(&failure));
        run.result.property = Some(failure.property);
        run.result.facts.extend(failure.explanation.cause.map(|cause| format!("Likely cause: {cause}.")));
        run.capsule_text = Some(example.capsule(&target.declarations().name).to_text());
    }
    run
}
