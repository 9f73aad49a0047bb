//! Runs one seed, and returns its HTML page and a scenario file for the CLI.

use crate::setup::{FILE_NAME, LoadedSetup, Setup, join_lines, runner};
use serde_json::{Value, json};
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::html::run_page;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::scenario::Seeds;

/// The limit on edits, because each edit repeats the run.
const MAX_EDITS: usize = 100;

pub(crate) fn run(setup: &Setup) -> Result<Value, String> {
    if setup.edits.len() > MAX_EDITS {
        return Err(format!(
            "A run can have at most {MAX_EDITS} changes. Download it, and open that file to continue."
        ));
    }
    let original = setup.load()?;
    original.run_seed(original.batch().new_runner().as_mut(), original.seed)?;
    let mut warnings = join_lines(original.scenario.warnings());
    let (is_capsule, has_fixed_seed) = (
        original.scenario.recorded_failure().is_some(),
        matches!(original.scenario.seeds(), Seeds::Fixed(_)),
    );
    let name = original.scenario.name().to_owned();

    let mut debugger = Debugger::from_batch(&original.batch(), false).map_err(|error| error.to_string())?;
    setup.edits.iter().try_for_each(|edit| edit.apply(&mut debugger))?;
    let file = match debugger.dispatch(&Command::Save(FILE_NAME.to_owned())) {
        Response::Save(_, text) if !is_capsule || !setup.edits.is_empty() => text,
        _ => original.scenario.text().to_owned(),
    };

    // An edited run is rendered from its saved file, whose timeline contains the edits.
    let saved = LoadedSetup::new(&file, "", "")?;
    let command = if saved.scenario.recorded_failure().is_some() { "replay" } else { "run" };
    let LoadedSetup { scenario, overrides, seed } = if setup.edits.is_empty() { original } else { saved };
    let options = CommandOptions { program: "whitewater".to_owned(), overrides, ..CommandOptions::default() };
    let subject = Subject {
        name: name.clone(),
        file: FILE_NAME.to_owned(),
        scenario,
        seeds: SeedRange::single(seed),
        fixed: has_fixed_seed,
        asked: options,
    };
    let recorded = RecordedRun::new(subject, runner).map_err(|error| error.to_string())?;
    if !setup.edits.is_empty() && recorded.view().verdict.unmet_except_stall().next().is_some() {
        warnings += "\nThe scenario's expectations were written for the run without your changes.";
    }
    if !recorded.is_reproduced() {
        warnings += "\nThis run differs from the one that the capsule records: the capsule was edited, or is from another version.";
    }
    let view = recorded.with_aftermath();
    Ok(json!({
        "page": run_page(&view),
        "file": file,
        "command": command,
        "name": name,
        "digest": format!("{:#018x}", view.verdict.digest),
        "bug": view.verdict.bug,
        "nodes": view.verdict.nodes,
        "is_capsule": is_capsule,
        "has_fixed_seed": has_fixed_seed,
        "changed_at": debugger.current_stop().noted,
        "warnings": warnings.trim(),
    }))
}
