//! One run of a log store.

use crate::args::GlobalArgs;
use crate::commands::component_run::request::RunRequest;
use crate::component::runs::Component;
use crate::component::store::example::{Example, describe};
use crate::component::store::regression::preferred_failure;
use crate::component::store::{CRASHED_FOLDERS, StoreTarget};
use crate::error::CliError;
use crate::exit::Exit;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ComponentFailure, ComponentKind};
use whitewater_report::internal::ComponentRunReport;
use whitewater_store::internal::{Aborted, Outcome, Scenario, StoreCapsule, run_script, run_seed};

/// The remedy for a failure that only its saved folder shows.
const FOLDER_ONLY_NOTE: &str = "The steps pass now, but the store still fails on the folder of this old run.";

pub(super) fn run(
    request: &RunRequest<'_>,
    (capsule, scenario): (Option<&StoreCapsule>, Scenario),
    global_args: &GlobalArgs,
    stop_flag: &AtomicBool,
) -> Result<ComponentRunReport, CliError> {
    let target = StoreTarget::start(global_args, stop_flag)?;
    let mut target = target.ok_or_else(|| request.missing_component_error(ComponentKind::Store))?;
    target.crashed_folders = Some(RunRequest::default_report_dir(global_args).join(CRASHED_FOLDERS));
    let mut host = target.worker();
    let seed = request.selector.seed.unwrap_or(1);
    let (Outcome { failures, warnings, aborted, .. }, attempts) = match capsule {
        Some(capsule) => run_script(&mut host, &capsule.script, &capsule.found.symptom),
        None => (run_seed(&mut host, scenario, seed), 1),
    };
    let abort_error = |reason| CliError::new(Exit::Unmet, format!("the run cannot finish: {reason}"));
    aborted.filter(|_| failures.is_empty()).map_or(Ok(()), |reason| Err(abort_error(reason)))?;
    let is_warning = failures.is_empty() && !warnings.is_empty() && capsule.is_none();
    let found = capsule.map(|capsule| &capsule.found);
    let failure = preferred_failure(
        if is_warning { warnings } else { failures },
        found.map(|found| &found.symptom[..]),
    );
    let mut capsule_path = capsule.map(|_| request.selector.file.display().to_string());
    let failure = match (failure, capsule.and_then(|capsule| Some((capsule, capsule.crashed.as_ref()?)))) {
        (Some(failure), _) => {
            let (scenario, seed) = found.map_or((scenario, seed), |found| (found.scenario, found.seed));
            let heading = failure.heading();
            let mut example =
                Example::new(failure, scenario, seed, found.and_then(|found| found.shrunk_from));
            // Even a shrunk script has crash states that lose more than the failure needs.
            if !request.is_traced || found.is_none_or(|found| found.shrunk_from.is_some()) {
                // A capsule is about one failure, which must not give way to another bug that needs less.
                example.shrink(&mut host, &|other| capsule.is_none() || other.heading() == heading);
            }
            if request.shrink_to.is_some() && !is_warning {
                capsule_path =
                    Some(request.save_shrunk(&target.capsule(&example), capsule.is_some(), global_args)?);
            }
            Some(target.explain(&mut host, &example, capsule_path))
        }
        // With threads, the same steps need not lead to the same files. The saved folder does not depend on that.
        (None, Some((capsule, crashed))) => {
            crashed.check(&mut host).map_err(|Aborted(reason)| abort_error(reason))?.map(|mut explanation| {
                (explanation.cause, explanation.remedy) = (None, Some(FOLDER_ONLY_NOTE.to_owned()));
                ComponentFailure {
                    capsule: capsule_path,
                    ..describe(capsule, explanation, target.crashed_folders.as_deref())
                }
            })
        }
        (None, None) => None,
    };
    let exit = request.exit(failure.is_some() && !is_warning, capsule.is_some()).code();
    let name = target.declarations().name.clone();
    Ok(ComponentRunReport {
        kind: ComponentKind::Store,
        name,
        failure,
        is_warning,
        attempts,
        trace: Vec::new(),
        exit,
    })
}
