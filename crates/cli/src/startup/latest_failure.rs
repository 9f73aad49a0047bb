//! Lets `why`, `replay` and `report` take the worst failure of a campaign in place of a capsule.

use crate::args::{CliCommand, GlobalArgs};
use crate::component::read_if_capsule;
use crate::error::CliError;
use crate::output::eprint;
use crate::output::report_folder::find_report;
use crate::replay::stored_report::read_report;
use std::path::{Path, PathBuf};
use whitewater_components::kinds;
use whitewater_report::FailureSection;
use whitewater_report::format::printable;

/// If the command's input is a campaign's folder, replaces it with the capsule of the failure that the campaign
/// printed last. `is_default` says that the user gave no input, so that it is the default report folder.
///
/// # Errors
///
/// Returns an error if there is no such campaign or capsule.
pub(super) fn select_worst_failure(
    command: &mut CliCommand,
    global_args: &GlobalArgs,
    is_default: bool,
    program: &str,
) -> Result<(), CliError> {
    let is_report = matches!(command, CliCommand::Report(_));
    let Some(selector) = command.failure_selector() else { return Ok(()) };
    let report_dir = find_report(&selector.file);
    // `report FOLDER` shows the whole campaign.
    if !is_default && (is_report || report_dir.is_none()) {
        return Ok(());
    }
    if selector.has_overrides() {
        return Err(CliError::usage("--seed, --set, --system and --bug need a scenario")
            .with_help("name one, or remove these options to take the campaign's worst failure"));
    }
    let Some(report_dir) = report_dir else {
        return Err(CliError::usage(format!(
            "no campaign has left its report in the folder `{}`",
            selector.file.display()
        ))
        .with_help(format!("run `{program} test`, or name a capsule, a scenario or another report folder")));
    };
    let report = read_report(&selector.file, &report_dir, program)?.report;
    let failure = report.worst_failure();
    match failure.as_ref().and_then(FailureSection::capsule).map(PathBuf::from) {
        // A state machine or a log store has no page for one run, but the campaign's page explains its failure.
        Some(capsule) if is_report && read_if_capsule(&capsule).is_some() => {}
        Some(capsule) => {
            failure.iter().try_for_each(|failure| require_same_programs(failure, global_args))?;
            eprint(format_args!(
                "The latest campaign's worst failure: {}",
                printable(&capsule.to_string_lossy())
            ));
            selector.file = capsule;
        }
        None if is_report => {}
        None if failure.is_none() && report.interrupted => {
            let failures_dir = selector.file.join("failures");
            return Err(CliError::usage("the latest campaign did not finish, and its report has no failure")
                .with_help(format!("name a capsule; any that it saved are in {}", failures_dir.display())));
        }
        None => return Err(no_capsule_error(&selector.file, failure.as_ref())),
    }
    Ok(())
}

/// Only the command line or the project file may start a program, so a report cannot supply the campaign's flags.
/// Without them, the project's own program would run, and the failure would seem to be fixed.
fn require_same_programs(failure: &FailureSection, global_args: &GlobalArgs) -> Result<(), CliError> {
    let text = failure.text().to_string();
    let command = text.lines().last().unwrap_or_default().trim();
    let given_flags = global_args.component_flags.to_cli_flags()
        + global_args.program.as_ref().map_or("", |_| " --program ")
        + global_args.old_program.as_ref().map_or("", |_| " --old-program ");
    let flags = ["--program", "--old-program"]
        .map(str::to_owned)
        .into_iter()
        .chain(kinds().flat_map(|kind| kind.flags()));
    match flags
        .map(|flag| format!(" {flag} "))
        .find(|flag| command.contains(flag) && !given_flags.contains(flag))
    {
        Some(flag) => {
            Err(CliError::usage(format!("the latest campaign ran with {}; pass it again", flag.trim()))
                .with_help(command))
        }
        None => Ok(()),
    }
}

fn no_capsule_error(root: &Path, failure: Option<&FailureSection>) -> CliError {
    let campaign = format!("the latest campaign in {}", root.display());
    match failure {
        Some(failure) => CliError::usage(format!(
            "the worst failure of {campaign} has no capsule:\n{}",
            failure.text().to_string().trim_end()
        )),
        None => {
            CliError::usage(format!("{campaign} has no failure")).with_help("name a capsule or a scenario")
        }
    }
}
