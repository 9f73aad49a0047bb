//! Turns the argument of `shrink` into a capsule, and chooses the file for the result.

use crate::args::{GlobalArgs, Shrink};
use crate::atomic_file::write;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::LoadedScenario;
use crate::input::single_run::usage_error;
use crate::output::{protect_inputs, report_write_error};
use crate::replay::selection::Selection;
use std::fs::create_dir_all;
use std::path::{Path, PathBuf};
use std::slice;
use whitewater_campaign::capsule::capsule;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;
use whitewater_systems::SystemEntry;

/// The default folder for capsules that are shrunk from scenarios.
const SHRUNK_DIR: &str = "reports/shrunk";

/// The file for the shrunk capsule. It is never the scenario itself.
pub(super) fn destination(
    shrink: &Shrink,
    selection: &Selection,
    common: &GlobalArgs,
) -> Result<PathBuf, Error> {
    let Some(path) = &shrink.output else {
        return Ok(if selection.is_capsule() {
            PathBuf::from(&selection.loaded.file)
        } else {
            unused_path(selection, common)
        });
    };
    if path == Path::new("-") || path.exists() && !path.is_file() {
        return Err(Error::usage(format!(
            "-o {}: not a regular file; give the capsule a file name",
            path.display()
        )));
    }
    if !selection.is_capsule() {
        protect_inputs(Some(path), slice::from_ref(&shrink.which.file))?;
    }
    Ok(path.clone())
}

fn unused_path(selection: &Selection, common: &GlobalArgs) -> PathBuf {
    let name = selection.loaded.name.replace(|c: char| !c.is_alphanumeric(), "-");
    let folder =
        common.project.as_ref().map_or_else(|| SHRUNK_DIR.into(), |project| project.folder.join(SHRUNK_DIR));
    let path = |suffix: &str| folder.join(format!("{name}-seed-{}{suffix}.json", selection.seed));
    let (mut candidate, mut counter) = (path(""), 1);
    while candidate.exists() {
        counter += 1;
        candidate = path(&format!("-{counter}"));
    }
    candidate
}

/// Runs a scenario and returns the capsule of its failure. A capsule is returned as it is.
pub(super) fn record_failure(
    selection: Selection,
    program: &str,
    systems: &[SystemEntry],
) -> Result<LoadedScenario, Error> {
    if selection.is_capsule() {
        return Ok(selection.loaded);
    }
    let Selection { loaded, seed, .. } = &selection;
    let batch = selection.batch(program, systems)?;
    let plan = batch.plan(*seed);
    let verdict = batch.new_runner().run(plan.clone(), &Settings { ladder: true, ..Settings::default() });
    let verdict = verdict.map_err(|refusal| selection.report_unsupported(refusal, &batch, program))?;
    let violation = match verdict.outcome() {
        Outcome::Unmet => verdict.stalled.as_ref().ok_or_else(|| reject_unmet_expectation(&loaded.file))?,
        Outcome::Held | Outcome::Violated => verdict.failures().next().ok_or_else(|| {
            usage_error(
                loaded,
                &format!("seed {seed} passes, so there is nothing to shrink; pass a failing --seed"),
            )
        })?,
    };
    let text = capsule(&batch, &plan, &verdict, violation, None);
    let scenario =
        Scenario::parse(&loaded.file, &text).map_err(|errors| Error::verbatim(Exit::Internal, errors))?;
    Ok(LoadedScenario { scenario, ..selection.loaded })
}

/// Writes the capsule before shrinking starts, so that an interrupt does not lose it.
pub(super) fn save(path: &Path, text: &str) -> Result<(), Error> {
    let written = path.parent().map_or(Ok(()), create_dir_all).and_then(|()| write(path, text));
    written.map_err(|error| report_write_error(&path.display().to_string(), &error))
}

/// The error that says why a run that only misses an expectation cannot be shrunk.
pub(super) fn reject_unmet_expectation(file: &str) -> Error {
    let help =
        "the expectation was written for this scenario, and a correct Raft could miss it in a smaller one";
    Error::usage(format!("{file}: an unmet expectation cannot be shrunk")).with_help(help)
}
