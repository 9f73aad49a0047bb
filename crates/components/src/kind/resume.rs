//! Checks that a component still behaves as its checkpoint says.
//!
//! Checksums cover only the files that its command names. A few repeated runs can also notice a change in a library.

use crate::kind::component::Component;
use crate::kind::results::ComponentResults;
use crate::kind::schedule::SeedPlan;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

/// One in this many finished runs of a scenario is repeated, up to [`MAX_REFERENCE_RUNS`].
const RUNS_PER_REFERENCE_RUN: u64 = 8;
const MAX_REFERENCE_RUNS: u64 = 16;

/// The example of each failure in a checkpoint, by symptom.
#[derive(Default)]
pub struct Examples(BTreeMap<String, Box<dyn Any>>);

impl Examples {
    pub(super) fn take<E: 'static>(&mut self, symptom: &str) -> E {
        let example = self.0.remove(symptom).and_then(|example| example.downcast().ok());
        *example.expect("this component has verified the checkpoint")
    }
}

pub(super) fn verify_checkpoint(
    component: &impl Component,
    plan: &SeedPlan<'_>,
    results: &ComponentResults,
) -> Result<Examples, String> {
    let mut worker = component.worker();
    let mut new_failures = |run| {
        if plan.stop_flag.load(Ordering::Relaxed) {
            return Err("interrupted".to_owned());
        }
        let mut outcome = component.run_seed(&mut worker, run, plan.exemptions);
        outcome
            .failures
            .retain(|failure| !failure.causes.iter().all(|cause| plan.exemptions.is_known(cause)));
        outcome.aborted.map_or(Ok(outcome.failures), Err)
    };
    let mut examples = Examples::default();
    for saved in &results.failures {
        let failures = new_failures((saved.scenario, saved.seed))?.into_iter();
        let failure =
            failures.filter(|failure| failure.group == saved.symptom).min_by_key(|failure| failure.rank);
        let failure =
            failure.ok_or_else(|| format!("a failure of the {} did not reproduce", results.kind().noun))?;
        examples.0.insert(saved.symptom.clone(), Box::new(failure.example));
    }
    for (row, seeds) in results.scenarios.iter().zip(plan.seeds) {
        let count = row.runs.finished().div_ceil(RUNS_PER_REFERENCE_RUN).min(MAX_REFERENCE_RUNS);
        for seed in (0..count).filter_map(|position| plan.shard.seed(*seeds, position)) {
            if new_failures((row.scenario, seed))?
                .iter()
                .any(|failure| !examples.0.contains_key(&failure.group))
            {
                return Err(format!("seed {seed} of {} has a new failure", row.scenario.name()));
            }
        }
    }
    Ok(examples)
}
