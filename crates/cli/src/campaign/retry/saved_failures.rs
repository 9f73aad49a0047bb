//! Before a campaign starts, retries the failures that earlier campaigns saved for the same
//! scenarios, system and planted bugs.

use crate::campaign::retry::attempts::{Attempt, SavedFailure};
use crate::campaign::retry::origin::{default_plan, is_scenario_edited, judge_as_scenario, plan_for_retry};
use crate::campaign::retry::verdict::{FailedAttempt, Retried, RetryVerdict, retry_failures};
use crate::component::read_if_capsule;
use crate::error::CliError;
use crate::files::paths::file_name;
use crate::files::{find_scenarios, read, read_generated_file};
use crate::output::capsule_store::{CapsuleSortKey, ProtectedCapsule};
use crate::output::eprint;
use crate::output::progress::ProgressKind;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_report::failure_groups::{RetriedFailure, RetryResult};
use whitewater_report::failure_name;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// The attempts at a saved failure before a campaign. Timing variations and other
/// seeds are omitted, because the campaign itself explores those.
const ATTEMPTS: [Attempt; 3] = [Attempt::AsRecorded, Attempt::ExtendedDuration, Attempt::OriginalSeed];

/// The result of retrying one capsule (saved failing run).
pub(crate) struct RetriedCapsule {
    pub(crate) result: RetriedFailure,
    /// Describes which retries passed or failed, for the report.
    pub(crate) retry_description: Option<String>,
    /// Keeps the campaign from overwriting the saved file. `None` if the saved run no longer
    /// reproduces.
    pub(crate) overwrite_protection: Option<ProtectedCapsule>,
    /// The causes of the failures seen during the retries, including accepted known failures.
    pub(crate) causes: Vec<Cause>,
}

/// A capsule (saved failing run) found in the report folder.
struct StoredCapsule {
    path: String,
    failure: RecordedFailure,
    size: CapsuleSortKey,
}

/// Retries each saved failure whose scenario, system and planted bugs match one of `jobs`. The
/// results are sorted by file name.
pub(crate) fn retry_saved_failures(
    folder: &ReportFolder,
    jobs: &[Job],
    options: FuzzOptions,
    stop_flag: &AtomicBool,
) -> Result<Vec<RetriedCapsule>, CliError> {
    let mut to_retry: (Vec<StoredCapsule>, Vec<SavedFailure>) = Default::default();
    for file in find_scenarios(&[folder.failures_dir()]).sources {
        // A component's saved failures are retried as the regression tests of `test`.
        if read_if_capsule(&file.path).is_some() {
            continue;
        }
        to_retry.extend(
            load_capsule_file(&file.path)?
                .and_then(|scenario| StoredCapsule::new(&file.path, &scenario, jobs)),
        );
    }
    let (capsules, failures) = to_retry;
    let retried = retry_failures(&failures, &ATTEMPTS, options, stop_flag, ProgressKind::Silent);
    let mut results = Vec::from_iter(
        capsules.iter().zip(retried).map(|(capsule, retried)| capsule.retry_result(retried, folder)),
    );
    results.sort_by(|a, b| a.result.capsule.cmp(&b.result.capsule));
    Ok(results)
}

impl StoredCapsule {
    fn new(path: &Path, scenario: &Scenario, jobs: &[Job]) -> Option<(Self, SavedFailure)> {
        let failure = scenario.recorded_failure()?.clone();
        let origin_job = jobs.iter().find(|job| job.scenario.name() == scenario.name())?;
        let mut recorded_plan = default_plan(scenario);
        judge_as_scenario(&mut recorded_plan, scenario, origin_job);
        let unshrunk_plan = plan_for_retry(scenario, origin_job);
        let is_same_system = recorded_plan.system.name == unshrunk_plan.system.name
            && recorded_plan.system.bugs().collect::<BTreeSet<_>>() == unshrunk_plan.system.bugs().collect();
        let saved_failure = SavedFailure {
            failure: Some(failure.clone()),
            recorded_plan,
            unshrunk_plan: Some(unshrunk_plan),
            is_scenario_edited: is_scenario_edited(scenario, origin_job),
            runner_factory: origin_job.runner,
            exemptions: origin_job.scenario.exemptions().clone(),
        };
        is_same_system.then(|| {
            (
                Self {
                    path: path.display().to_string(),
                    failure,
                    size: CapsuleSortKey::from_capsule_text(scenario.text()),
                },
                saved_failure,
            )
        })
    }

    fn retry_result(&self, retried: Retried, folder: &ReportFolder) -> RetriedCapsule {
        let (mut path, mut property) = (self.path.clone(), self.failure.property);
        let (status, retry_description, must_keep_file) = match retried.verdict {
            RetryVerdict::Passed(description) => (RetryResult::Fixed, Some(description), false),
            RetryVerdict::Skipped(reason)
            | RetryVerdict::Inconclusive(reason)
            | RetryVerdict::Rejected(reason) => (RetryResult::Refused(reason), None, false),
            RetryVerdict::Interrupted => {
                (RetryResult::Refused("its run was interrupted".to_owned()), None, true)
            }
            RetryVerdict::Failed(failed) => {
                let FailedAttempt { attempt, is_same_failure, capsule, mut description, .. } = *failed;
                let facts = &capsule.as_ref().map_or(&self.failure, |(failure, _)| failure).facts;
                if let Some(path_and_property) =
                    capsule.as_ref().and_then(|(failure, text)| self.save_failed_retry(failure, text, folder))
                {
                    (path, property) = path_and_property;
                }
                let must_keep_file = capsule.is_none() || is_same_failure && attempt != Attempt::OriginalSeed;
                // A stall and a missed expectation have the same property, so only the facts tell them apart.
                if property == Property::Progress {
                    description = format!("{}: {description}", failure_name(property, facts));
                }
                (RetryResult::Fails, Some(description), must_keep_file)
            }
        };
        let overwrite_protection = must_keep_file.then(|| ProtectedCapsule {
            size: self.size,
            path: path.clone(),
            compare_after_shrinking: false,
        });
        let result = RetriedFailure { capsule: file_name(&self.path), path, property, fate: status };
        RetriedCapsule { result, retry_description, overwrite_protection, causes: retried.causes }
    }

    /// Saves the run of a failed retry as a separate file, unless it is identical to the run already
    /// saved. Returns the path of the new file and the violated property.
    fn save_failed_retry(
        &self,
        failure: &RecordedFailure,
        text: &str,
        folder: &ReportFolder,
    ) -> Option<(String, Property)> {
        let run_identity = |failure: &RecordedFailure| (failure.property, failure.step, failure.digest);
        if run_identity(failure) == run_identity(&self.failure) {
            return None;
        }
        let name = file_name(&self.path);
        let print_warning =
            |error| eprint(format_args!("warning: cannot save the current run of {name}: {error}"));
        Some((folder.save_as_reproduced(&name, text).map_err(print_warning).ok()?, failure.property))
    }
}

/// Parses a file in the failures folder. An unreadable capsule (saved failing run) is an error,
/// because it could hide a failure. Any other invalid file gets only a warning.
fn load_capsule_file(path: &Path) -> Result<Option<Scenario>, CliError> {
    let (file, text) = (path.display().to_string(), read(path).map_err(|error| error.to_string()));
    let name = file_name(path).replace('-', "_");
    let is_capsule = Property::ALL.iter().any(|property| name.starts_with(property.name()))
        || name.starts_with("expectation_")
        // `read` refuses a file with conflict markers.
        || read_generated_file(path).is_ok_and(|text| text.contains("\"found\""));
    match text.and_then(|text| Scenario::parse(&file, &text).map_err(|errors| errors[0].to_string())) {
        Ok(scenario) => Ok(Some(scenario)),
        Err(reason) if is_capsule => Err(CliError::diagnostics([reason])
            .with_help(format!("the saved failure {file} cannot be retried; repair or delete it"))),
        Err(reason) => {
            eprint(format_args!("warning: ignoring {file}: not a capsule"));
            eprint(format_args!("    {}", reason.lines().next().unwrap_or_default()));
            Ok(None)
        }
    }
}
