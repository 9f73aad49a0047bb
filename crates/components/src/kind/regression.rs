//! Runs a component's saved failures as regression tests.

use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{Component, Retest, RetestVerdict};
use crate::kind::results::ComponentFailure;
use whitewater_campaign::printable;
use whitewater_check::exemptions::Exemptions;

/// Runs one regression test on each call, in the same processes.
pub type RegressionRunner<'a> =
    Box<dyn FnMut(&ComponentCapsule, &Exemptions) -> Retest<Box<FailedRegression>> + 'a>;

pub struct FailedRegression {
    /// How the failure compares with the saved one.
    pub evidence: String,
    pub failure: ComponentFailure,
    /// The run as it fails now.
    pub capsule: ComponentCapsule,
}

pub(super) fn regression_runner(component: &impl Component) -> RegressionRunner<'_> {
    let mut worker = component.worker();
    Box::new(move |saved, exemptions| {
        let Retest { verdict, runs, causes } = component.retest(&mut worker, &saved.content(), exemptions);
        let verdict = match verdict {
            RetestVerdict::Failed(example) => {
                let failure = component.explain(&mut worker, &example);
                RetestVerdict::Failed(Box::new(compare(saved, component.capsule(&example), failure)))
            }
            RetestVerdict::Passed(evidence) => RetestVerdict::Passed(evidence),
            RetestVerdict::Known => RetestVerdict::Known,
            RetestVerdict::Inconclusive(reason) => RetestVerdict::Inconclusive(reason),
            RetestVerdict::Aborted(reason) => RetestVerdict::Aborted(reason),
        };
        Retest { verdict, runs, causes }
    })
}

fn compare(
    saved: &ComponentCapsule,
    capsule: ComponentCapsule,
    mut failure: ComponentFailure,
) -> FailedRegression {
    let (old_name, old_symptom) = (printable(&saved.component_name), printable(&saved.symptom));
    let evidence = if saved.symptom == capsule.symptom {
        "the saved steps still fail".to_owned()
    } else if saved.component_name == capsule.component_name {
        format!("the saved steps now fail differently (before: {old_symptom})")
    } else {
        // This component may never receive those commands, so a diagnosis would accuse it wrongly.
        failure.explanation.cause = None;
        format!(
            "it came from another {} ({old_name}), and now fails differently (before: {old_symptom}); \
             delete it if its steps no longer apply",
            saved.kind.noun
        )
    };
    FailedRegression { evidence, failure, capsule }
}
