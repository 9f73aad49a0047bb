//! Retries the saved failures of a campaign's scenarios, systems and bugs before the campaign starts.

use crate::campaign::retry::attempts::{
    Attempt, AttemptResults, Outcome, SavedFailure, attempt_all, default_plan, original_plan,
};
use crate::error::Error;
use crate::files::{find, read};
use crate::output::capsule_store::{CapsuleSize, ProtectedCapsule, file_name};
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_report::failure_groups::{RetriedFailure, RetryResult};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// Nearby schedules are omitted, because the campaign that follows covers them.
const ATTEMPTS: [Attempt; 3] = [Attempt::Recorded, Attempt::Extended, Attempt::OriginalSeed];

/// The result for a saved failure.
pub(crate) struct RetriedCapsule {
    pub(crate) result: RetriedFailure,
    /// A description of the runs that support the result.
    pub(crate) evidence: Option<String>,
    /// Protects the capsule from being overwritten. `None` if the capsule itself is known not to reproduce.
    pub(crate) protected: Option<ProtectedCapsule>,
    /// The causes of the failures that occurred, known or not.
    pub(crate) causes: Vec<Cause>,
}

/// A capsule from the folder.
struct Capsule {
    path: String,
    failure: RecordedFailure,
    size: CapsuleSize,
}

/// Retries the capsules that a campaign of these jobs could have written. The results are sorted by name.
pub(crate) fn retry(
    folder: &ReportFolder,
    jobs: &[Job],
    options: FuzzOptions,
    stop: &AtomicBool,
) -> Result<Vec<RetriedCapsule>, Error> {
    let mut pending: (Vec<Capsule>, Vec<SavedFailure>) = Default::default();
    for file in find(&[folder.failures()]).sources {
        pending.extend(load(&file.path)?.and_then(|scenario| Capsule::new(&file.path, &scenario, jobs)));
    }
    let (capsules, failures) = pending;
    let attempts = capsules.iter().zip(&failures).zip(attempt_all(&failures, &ATTEMPTS, options, stop));
    let mut results: Vec<RetriedCapsule> =
        attempts.map(|((capsule, saved), attempt)| capsule.retry_result(saved, attempt, folder)).collect();
    results.sort_by(|a, b| a.result.capsule.cmp(&b.result.capsule));
    Ok(results)
}

impl Capsule {
    fn new(path: &Path, scenario: &Scenario, jobs: &[Job]) -> Option<(Self, SavedFailure)> {
        let failure = scenario.recorded_failure()?.clone();
        let origin = jobs.iter().find(|job| job.scenario.name() == scenario.name())?;
        let (recorded, original) = (default_plan(scenario), original_plan(scenario, origin));
        let is_same_system = recorded.system.name == original.system.name
            && recorded.system.bugs().collect::<BTreeSet<_>>() == original.system.bugs().collect();
        let saved = SavedFailure {
            failure: Some(failure.clone()),
            recorded,
            original: Some(original),
            runner: origin.runner,
            exemptions: origin.scenario.exemptions().clone(),
        };
        is_same_system.then(|| {
            (
                Self { path: path.display().to_string(), failure, size: CapsuleSize::of(scenario.text()) },
                saved,
            )
        })
    }

    fn retry_result(
        &self,
        saved: &SavedFailure,
        results: AttemptResults,
        folder: &ReportFolder,
    ) -> RetriedCapsule {
        let (mut path, mut property) = (self.path.clone(), self.failure.property);
        let (status, evidence, is_protected) = match &results.outcome {
            Outcome::Passed => {
                match saved.exemption_reason(&results).or_else(|| results.inconclusive_reason()) {
                    Some(reason) => (RetryResult::Refused(reason), None, false),
                    None if saved.is_outdated() => {
                        (RetryResult::Refused(saved.pass_evidence(&results)), None, false)
                    }
                    None => (RetryResult::Fixed, Some(saved.pass_evidence(&results)), false),
                }
            }
            Outcome::Rejected(reason) => (RetryResult::Refused(reason.clone()), None, false),
            Outcome::Interrupted => (RetryResult::Refused("its run was interrupted".to_owned()), None, true),
            Outcome::Failed(attempt, failed) => {
                let (_, run) = &**failed;
                let current = saved.current_capsule(*attempt, run);
                let current_property = current.as_ref().map(|(failure, _)| failure.property);
                if let Some(stored) = current.and_then(|(failure, text)| self.store(&failure, &text, folder))
                {
                    (path, property) = stored;
                }
                let is_protected = current_property.is_none()
                    || saved.shows_same_failure(run) && *attempt != Attempt::OriginalSeed;
                (
                    RetryResult::Fails,
                    Some(saved.failure_evidence(*attempt, run, current_property)),
                    is_protected,
                )
            }
        };
        let protected = is_protected.then(|| ProtectedCapsule {
            size: self.size,
            path: path.clone(),
            is_provisional: false,
        });
        let result = RetriedFailure { capsule: file_name(&self.path), path, property, fate: status };
        RetriedCapsule { result, evidence, protected, causes: results.into_causes() }
    }

    /// Stores the capsule of a failed attempt, unless the saved one records the same run. Returns its path and
    /// property.
    fn store(
        &self,
        failure: &RecordedFailure,
        text: &str,
        folder: &ReportFolder,
    ) -> Option<(String, Property)> {
        let run_key = |failure: &RecordedFailure| (failure.property, failure.step, failure.digest);
        if run_key(failure) == run_key(&self.failure) {
            return None;
        }
        let name = file_name(&self.path);
        let warn = |error| eprint(format_args!("warning: cannot save the current run of {name}: {error}"));
        Some((folder.save_side_copy(&name, text).map_err(warn).ok()?, failure.property))
    }
}

/// Reads a file of the folder. A damaged capsule is an error, because it could hide a failure. Any other file that is
/// not a scenario gets a warning.
fn load(path: &Path) -> Result<Option<Scenario>, Error> {
    let (file, text) = (path.display().to_string(), read(path).map_err(|error| error.to_string()));
    let name = file_name(path).replace('-', "_");
    let is_capsule = Property::ALL.iter().any(|property| name.starts_with(property.name()))
        || text.as_ref().is_ok_and(|text| text.contains("\"found\""));
    match text.and_then(|text| Scenario::parse(&file, &text).map_err(|errors| errors[0].to_string())) {
        Ok(scenario) => Ok(Some(scenario)),
        Err(reason) if is_capsule => Err(Error::diagnostics([reason])
            .with_help(format!("the saved failure {file} cannot be retried; repair or delete it"))),
        Err(reason) => {
            eprint(format_args!("warning: ignoring {file}: not a capsule"));
            eprint(format_args!("    {}", reason.lines().next().unwrap_or_default()));
            Ok(None)
        }
    }
}
