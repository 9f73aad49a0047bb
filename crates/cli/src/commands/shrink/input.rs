//! Turns the argument of `shrink` into a capsule (saved failing run), and chooses the output file.

use crate::args::{GlobalArgs, ShrinkArgs};
use crate::atomic_file::write;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::LoadedScenario;
use crate::input::single_run::usage_error;
use crate::output::{refuse_to_overwrite_input, write_error};
use crate::replay::selection::SelectedRun;
use std::fs::create_dir_all;
use std::path::{Path, PathBuf};
use std::slice;
use whitewater_campaign::capsule::capsule;
use whitewater_campaign::{Keep, SeedRequest};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{ExpectationResult, Outcome};
use whitewater_systems::SystemEntry;

/// The default output folder when `shrink` is given a scenario and a seed.
const SHRUNK_OUTPUT_DIR: &str = "reports/shrunk";

/// Chooses the file for the shrunk run. A saved failing run is shrunk in place by default, but a
/// scenario file is never overwritten.
pub(super) fn output_path(
    args: &ShrinkArgs,
    selection: &SelectedRun,
    global_args: &GlobalArgs,
) -> Result<PathBuf, CliError> {
    let Some(path) = &args.output else {
        return Ok(if selection.is_capsule() {
            PathBuf::from(&selection.loaded_scenario.file)
        } else {
            unused_path(selection, global_args)
        });
    };
    if path == Path::new("-") || path.exists() && !path.is_file() {
        return Err(CliError::usage(format!(
            "-o {}: not a regular file; give the capsule a file name",
            path.display()
        )));
    }
    if !selection.is_capsule() {
        refuse_to_overwrite_input(Some(path), slice::from_ref(&args.which.file))?;
    }
    Ok(path.clone())
}

fn unused_path(selection: &SelectedRun, global_args: &GlobalArgs) -> PathBuf {
    let name = selection.loaded_scenario.name.replace(|c: char| !c.is_alphanumeric(), "-");
    let folder = global_args
        .project
        .as_ref()
        .map_or_else(|| SHRUNK_OUTPUT_DIR.into(), |project| project.folder.join(SHRUNK_OUTPUT_DIR));
    let path_with_suffix = |suffix: &str| folder.join(format!("{name}-seed-{}{suffix}.json", selection.seed));
    let (mut candidate, mut counter) = (path_with_suffix(""), 1);
    while candidate.exists() {
        counter += 1;
        candidate = path_with_suffix(&format!("-{counter}"));
    }
    candidate
}

/// Runs the selected scenario and returns its failure as a capsule (replayable failing run). If
/// the selection is already a capsule, returns it unchanged.
pub(super) fn record_failure(
    selection: SelectedRun,
    program: &str,
    systems: &[SystemEntry],
) -> Result<LoadedScenario, CliError> {
    if selection.is_capsule() {
        return Ok(selection.loaded_scenario);
    }
    let SelectedRun { loaded_scenario, seed, .. } = &selection;
    let batch = selection.prepare_run(program, systems)?;
    let plan = batch.plan(*seed);
    let request = SeedRequest::new(Settings { ladder: true, ..Settings::default() }, Keep::Verdict);
    let verdict = selection.run(&batch, request, program)?;
    let violation = match verdict.outcome() {
        Outcome::Unmet => {
            let error = || {
                let sentences = Vec::from_iter(verdict.unmet().map(ExpectationResult::sentence));
                unmet_expectation_error(&format!(
                    "{}: seed {seed} fails: {}",
                    loaded_scenario.file,
                    sentences.join("; ")
                ))
            };
            verdict.unexpected_stall().ok_or_else(error)?
        }
        Outcome::Held | Outcome::Violated => verdict.failures().next().ok_or_else(|| {
            usage_error(
                loaded_scenario,
                &format!("seed {seed} passes, so there is nothing to shrink; pass a failing --seed"),
            )
        })?,
    };
    let text = capsule(&batch, &plan, &verdict, violation, None);
    let scenario = Scenario::parse(&loaded_scenario.file, &text)
        .map_err(|errors| CliError::unprefixed(Exit::Internal, errors))?;
    Ok(LoadedScenario { scenario, ..selection.loaded_scenario })
}

/// Writes the failing run before shrinking starts, so that the run is not lost on an interrupt.
pub(super) fn save_unshrunk_capsule(path: &Path, text: &str) -> Result<(), CliError> {
    let write_result = path.parent().map_or(Ok(()), create_dir_all).and_then(|()| write(path, text));
    write_result.map_err(|error| write_error(&path.display().to_string(), &error))
}

/// Returns the usage error for an attempt to shrink a run whose only failure is an unmet
/// expectation.
pub(super) fn unmet_expectation_error(failure: &str) -> CliError {
    let help =
        "the expectation was written for this scenario, and a correct Raft could miss it in a smaller one";
    CliError::usage(format!("{failure}: an unmet expectation cannot be shrunk")).with_help(help)
}
