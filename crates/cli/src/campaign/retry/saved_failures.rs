//! Retries the saved failures of a campaign's scenarios, systems and bugs before the campaign starts.

use crate::campaign::retry::attempts::{
    Attempt, Attempted, Outcome, SavedFailure, attempt_all, original_plan, own_plan,
};
use crate::error::Error;
use crate::files::{find, read};
use crate::output::capsule_store::{Protected, Size, file_name};
use crate::output::report_folder::Folder;
use crate::output::say;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::{How, Job};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_report::caught::{Earlier, Fate};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::found::Found;

/// The campaign that follows takes the place of nearby schedules.
const ATTEMPTS: [Attempt; 3] = [Attempt::Recorded, Attempt::Extended, Attempt::OriginalSeed];

/// The result for a saved failure.
pub(crate) struct Retried {
    pub(crate) result: Earlier,
    /// The runs that the result rests on.
    pub(crate) evidence: Option<String>,
    /// Set unless the capsule itself is known not to reproduce.
    pub(crate) protected: Option<Protected>,
    /// The causes of the failures that occurred, known or not.
    pub(crate) causes: Vec<Cause>,
}

/// A capsule from the folder.
struct Capsule {
    path: String,
    found: Found,
    size: Size,
}

/// Retries the capsules that a campaign of these jobs could have written. The results are sorted by name.
pub(crate) fn retry(
    folder: &Folder,
    jobs: &[Job],
    how: How,
    stop: &AtomicBool,
) -> Result<Vec<Retried>, Error> {
    let mut open: (Vec<Capsule>, Vec<SavedFailure>) = Default::default();
    for file in find(&[folder.failures()]).found {
        open.extend(load(&file.path)?.and_then(|scenario| Capsule::new(&file.path, &scenario, jobs)));
    }
    let (capsules, failures) = open;
    let attempted = capsules.iter().zip(&failures).zip(attempt_all(&failures, &ATTEMPTS, how, stop));
    let mut results: Vec<Retried> =
        attempted.map(|((capsule, saved), attempted)| capsule.result(saved, attempted, folder)).collect();
    results.sort_by(|a, b| a.result.capsule.cmp(&b.result.capsule));
    Ok(results)
}

impl Capsule {
    fn new(path: &Path, scenario: &Scenario, jobs: &[Job]) -> Option<(Self, SavedFailure)> {
        let found = scenario.found()?.clone();
        let origin = jobs.iter().find(|job| job.scenario.name() == scenario.name())?;
        let (recorded, original) = (own_plan(scenario), original_plan(scenario, origin));
        let is_ours = recorded.system.name == original.system.name
            && recorded.system.bugs().collect::<BTreeSet<_>>() == original.system.bugs().collect();
        let saved = SavedFailure {
            found: Some(found.clone()),
            recorded,
            original: Some(original),
            runner: origin.runner,
            exemptions: origin.scenario.exemptions().clone(),
        };
        is_ours.then(|| {
            (Self { path: path.display().to_string(), found, size: Size::of(scenario.text()) }, saved)
        })
    }

    fn result(&self, saved: &SavedFailure, attempted: Attempted, folder: &Folder) -> Retried {
        let (mut path, mut property) = (self.path.clone(), self.found.property);
        let (fate, evidence, is_protected) = match &attempted.outcome {
            Outcome::Passed => match saved.exemption(&attempted).or_else(|| attempted.inconclusive()) {
                Some(why) => (Fate::Refused(why), None, false),
                None if saved.is_outdated() => (Fate::Refused(saved.pass_evidence(&attempted)), None, false),
                None => (Fate::Fixed, Some(saved.pass_evidence(&attempted)), false),
            },
            Outcome::Refused(why) => (Fate::Refused(why.clone()), None, false),
            Outcome::Interrupted => (Fate::Refused("its run was interrupted".to_owned()), None, true),
            Outcome::Failed(attempt, failed) => {
                let (_, run) = &**failed;
                let current = saved.current_capsule(*attempt, run);
                let now = current.as_ref().map(|(found, _)| found.property);
                if let Some(stored) = current.and_then(|(found, text)| self.store(&found, &text, folder)) {
                    (path, property) = stored;
                }
                let is_protected = now.is_none() || saved.is_same(run) && *attempt != Attempt::OriginalSeed;
                (Fate::Fails, Some(saved.failure_evidence(*attempt, run, now)), is_protected)
            }
        };
        let protected =
            is_protected.then(|| Protected { size: self.size, path: path.clone(), is_provisional: false });
        let result = Earlier { capsule: file_name(&self.path), path, property, fate };
        Retried { result, evidence, protected, causes: attempted.into_causes() }
    }

    /// Stores the capsule of a failed attempt, unless the saved one records the same run. Returns its path and
    /// property.
    fn store(&self, found: &Found, text: &str, folder: &Folder) -> Option<(String, Property)> {
        let run = |found: &Found| (found.property, found.step, found.digest);
        if run(found) == run(&self.found) {
            return None;
        }
        let name = file_name(&self.path);
        let warn = |error| say(format_args!("warning: cannot save the current run of {name}: {error}"));
        Some((folder.keep_aside(&name, text).map_err(warn).ok()?, found.property))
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
        Err(why) if is_capsule => Err(Error::diagnostics([why])
            .with_help(format!("the saved failure {file} cannot be retried; repair or delete it"))),
        Err(why) => {
            say(format_args!("warning: ignoring {file}: not a capsule"));
            say(format_args!("    {}", why.lines().next().unwrap_or_default()));
            Ok(None)
        }
    }
}
