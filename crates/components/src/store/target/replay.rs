//! One run of a log store.

use crate::kind::component::{Component, ComponentError, Replay, ReplayOptions, RunInput};
use crate::store::capsule::to_capsule;
use crate::store::target::StoreTarget;
use crate::store::target::example::{Example, describe};
use crate::store::target::regression::preferred_failure;
use whitewater_store::internal::{Aborted, Outcome, Scenario, StoreCapsule, run_script, run_seed};

/// The remedy for a failure that only its saved folder shows.
const FOLDER_ONLY_NOTE: &str = "The steps pass now, but the store still fails on the folder of this old run.";

pub(super) fn replay(
    target: &StoreTarget<'_>,
    input: &RunInput<StoreCapsule>,
    options: ReplayOptions<'_>,
) -> Result<Replay, ComponentError> {
    let (capsule, scenario, seed) = match input {
        RunInput::Seed(scenario, seed) => (None, Scenario::ALL[scenario.position], *seed),
        RunInput::Capsule(capsule) => (Some(capsule), capsule.found.scenario, capsule.found.seed),
    };
    let mut host = target.worker();
    let (Outcome { failures, warnings, aborted, .. }, attempts) = match capsule {
        Some(capsule) => run_script(&mut host, &capsule.script, &capsule.found.symptom),
        None => (run_seed(&mut host, scenario, seed), 1),
    };
    let abort_error = |reason: String| ComponentError::unfinished(&reason);
    aborted.filter(|_| failures.is_empty()).map_or(Ok(()), |reason| Err(abort_error(reason)))?;
    let is_warning = failures.is_empty() && !warnings.is_empty() && capsule.is_none();
    let found = capsule.map(|capsule| &capsule.found);
    let failure = preferred_failure(
        if is_warning { warnings } else { failures },
        found.map(|found| &found.symptom[..]),
    );
    let failure = match (failure, capsule.and_then(|capsule| Some((capsule, capsule.crashed.as_ref()?)))) {
        (Some(failure), _) => {
            let heading = failure.heading();
            let mut example =
                Example::new(failure, scenario, seed, found.and_then(|found| found.shrunk_from));
            // Even a shrunk script has crash states that lose more than the failure needs.
            if !options.is_traced || found.is_none_or(|found| found.shrunk_from.is_some()) {
                // A capsule is about one failure, which must not give way to another bug that needs less.
                example.shrink(&mut host, &|other| capsule.is_none() || other.heading() == heading);
            }
            Some((target.explain(&mut host, &example), target.capsule(&example)))
        }
        // With threads, the same steps need not lead to the same files. The saved folder does not depend on that.
        (None, Some((capsule, crashed))) => {
            crashed.check(&mut host).map_err(|Aborted(reason)| abort_error(reason))?.map(|mut explanation| {
                (explanation.cause, explanation.remedy) = (None, Some(FOLDER_ONLY_NOTE.to_owned()));
                (describe(capsule, explanation), to_capsule(capsule))
            })
        }
        (None, None) => None,
    };
    Ok(Replay { failure, is_warning, attempts, trace: Vec::new(), saved_calls: None })
}
