//! Runs one seed. Returns the run's HTML report, and a scenario file that reproduces the run with
//! the CLI.

use crate::setup::{LoadedSetup, RunSetup, SCENARIO_FILE_NAME, join_lines, new_built_in_runner};
use serde_json::{Value, json};
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::html::run_page;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Seeds;

/// The maximum number of user edits to a run. Each edit simulates the run again.
const MAX_EDITS: usize = 100;

pub(crate) fn run(setup: &RunSetup) -> Result<Value, String> {
    if setup.edits.len() > MAX_EDITS {
        return Err(format!(
            "A run can have at most {MAX_EDITS} changes. Download it, and open that file to continue."
        ));
    }
    let original_setup = setup.load()?;
    original_setup.run()?;
    let mut warnings = join_lines(original_setup.scenario.warnings());
    let (is_saved_failure, has_fixed_seed) = (
        original_setup.scenario.recorded_failure().is_some(),
        matches!(original_setup.scenario.seeds(), Seeds::Fixed(_)),
    );
    let scenario_name = original_setup.scenario.name().to_owned();

    let mut debugger =
        Debugger::from_batch(&original_setup.batch(), false).map_err(|error| error.to_string())?;
    setup.edits.iter().try_for_each(|edit| edit.apply(&mut debugger))?;
    let file_text = match debugger.dispatch(&Command::Save(SCENARIO_FILE_NAME.to_owned())) {
        Response::Save(_, text) if !is_saved_failure || !setup.edits.is_empty() => text,
        _ => original_setup.scenario.text().to_owned(),
    };

    // Load the saved file again. If the user edited the run, the report is generated from this file,
    // whose timeline contains the injected faults and requests.
    let reloaded_setup = LoadedSetup::new(&file_text, "", "")?;
    let cli_subcommand = if reloaded_setup.scenario.recorded_failure().is_some() { "replay" } else { "run" };
    let LoadedSetup { scenario, overrides, seed } =
        if setup.edits.is_empty() { original_setup } else { reloaded_setup };
    let options = CommandOptions { program: "whitewater".to_owned(), overrides, ..CommandOptions::default() };
    let subject = Subject {
        variant: None,
        is_required: false,
        name: scenario_name.clone(),
        file: SCENARIO_FILE_NAME.to_owned(),
        scenario,
        seeds: SeedRange::single(seed),
        fixed: has_fixed_seed,
        asked: options,
    };
    let recorded_run = RecordedRun::new(subject, new_built_in_runner).map_err(|error| error.to_string())?;
    if !setup.edits.is_empty() && recorded_run.view().verdict.unmet_except_stall().next().is_some() {
        warnings += "\nThe scenario's expectations were written for the run without your changes.";
    }
    if !recorded_run.is_reproduced() {
        warnings += "\nThis run differs from the one that the capsule records: the capsule was edited, or is from another version.";
    }
    let run_view = recorded_run.view_past_violation();
    Ok(json!({
        "page": run_page(&run_view),
        "file": file_text,
        "command": cli_subcommand,
        "name": scenario_name,
        "digest": format!("{:#018x}", run_view.verdict.digest),
        "bug": run_view.verdict.bug,
        "nodes": run_view.verdict.nodes,
        "is_capsule": is_saved_failure,
        "has_fixed_seed": has_fixed_seed,
        "changed_at": debugger.current_stop().noted,
        "warnings": warnings.trim(),
    }))
}
