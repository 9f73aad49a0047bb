//! Runs a state machine's saved failure as a regression test.

use crate::kind::component::{Retest, RetestVerdict};
use crate::machine::capsule::MachineCapsule;
use crate::machine::cause::{causes_of, is_broken_invariant, symptom_name};
use crate::machine::shrink::reproduce;
use crate::machine::target::Worker;
use crate::machine::target::example::Example;
use whitewater_campaign::pluralize;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_machine::internal::{Conditions, Evidence, Verdict};

/// Runs the saved steps, with the saved and with other random numbers and map orders.
pub(super) fn retest(
    worker: &mut Worker<'_>,
    capsule: &MachineCapsule,
    exemptions: &Exemptions,
) -> Retest<Example> {
    if capsule.script.needs_old_build() && worker.old.is_none() {
        let verdict = RetestVerdict::Inconclusive(
            "it tests an upgrade; set `old_machine` or `--old-machine`, or delete it".to_owned(),
        );
        return Retest { verdict, runs: 0, causes: Vec::new() };
    }
    let (outcome, runs) = reproduce(&mut worker.hosts(), &capsule.script, Conditions::default());
    // Rejecting a command is a proper fix for a panic or a broken invariant, but not for a divergence.
    let may_be_rejected =
        capsule.found.property == Property::Panicked.name() || is_broken_invariant(&capsule.found.symptom);
    let Evidence { commands, rejected_commands, runs_with_changes, .. } = outcome.evidence;
    let has_no_effect = runs_with_changes == 0 || (commands > 0 && rejected_commands == commands);
    let (found, causes) = (&capsule.found, outcome.failure().map(causes_of).unwrap_or_default());
    let verdict = match &outcome.verdict {
        Verdict::Passed if found.changes_state && has_no_effect && !may_be_rejected => {
            RetestVerdict::Inconclusive(
                "its commands are now rejected or change nothing; update or delete it".to_owned(),
            )
        }
        Verdict::Passed => {
            RetestVerdict::Passed(format!("the saved steps pass in {}", pluralize(runs, "run")))
        }
        Verdict::Skipped(gap) => RetestVerdict::Inconclusive(format!("not tested: {gap}")),
        Verdict::Aborted(reason) => RetestVerdict::Aborted(reason.clone()),
        Verdict::OldBuildFailed(failure) => {
            RetestVerdict::Inconclusive(format!("the old build fails on its own: {}", symptom_name(failure)))
        }
        Verdict::Failed(_) if causes.iter().all(|cause| exemptions.is_known(cause)) => RetestVerdict::Known,
        Verdict::Failed(_) => RetestVerdict::Failed(
            Example::new(outcome, found.scenario, found.seed, found.shrunk_from).expect("the run has failed"),
        ),
    };
    Retest { verdict, runs, causes }
}
