//! One run, as its page and as a file for the command.

use crate::setup::{FILE, Loaded, Setup, lines, runner};
use serde_json::{Value, json};
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::debug::{Answer, Debugger};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::html::recorded::RecordedRun;
use whitewater_report::html::run_page;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::scenario::Seeds;

/// Each change repeats the run.
const MAX_EDITS: usize = 100;

pub(crate) fn run(setup: &Setup) -> Result<Value, String> {
    if setup.edits.len() > MAX_EDITS {
        return Err(format!(
            "A run can have at most {MAX_EDITS} changes. Download it, and open that file to continue."
        ));
    }
    let original = setup.load()?;
    original.try_seed(original.batch().new_runner().as_mut(), original.seed)?;
    let mut warnings = lines(original.scenario.warnings());
    let (is_capsule, has_fixed_seed) =
        (original.scenario.found().is_some(), matches!(original.scenario.seeds(), Seeds::Fixed(_)));
    let name = original.scenario.name().to_owned();

    let mut debugger = Debugger::of_batch(&original.batch(), false).map_err(|why| why.to_string())?;
    setup.edits.iter().try_for_each(|edit| edit.apply(&mut debugger))?;
    let file = match debugger.obey(&Command::Save(FILE.to_owned())) {
        Answer::Save(_, text) if !is_capsule || !setup.edits.is_empty() => text,
        _ => original.scenario.text().to_owned(),
    };

    // A changed run is drawn from its file, whose timeline has the changes.
    let written = Loaded::new(&file, "", "")?;
    let command = if written.scenario.found().is_some() { "replay" } else { "run" };
    let Loaded { scenario, overrides, seed } = if setup.edits.is_empty() { original } else { written };
    let asked = Asked { program: "whitewater".to_owned(), overrides, ..Asked::default() };
    let subject = Subject {
        name: name.clone(),
        file: FILE.to_owned(),
        scenario,
        seeds: SeedRange::one(seed),
        fixed: has_fixed_seed,
        asked,
    };
    let recorded = RecordedRun::new(subject, runner).map_err(|why| why.to_string())?;
    if !setup.edits.is_empty() && recorded.shown().verdict.unmet_but_stall().next().is_some() {
        warnings += "\nThe scenario's expectations were written for the run without your changes.";
    }
    if !recorded.is_reproduced() {
        warnings += "\nThis run differs from the one that the capsule records: the capsule was edited, or is from another version.";
    }
    let shown = recorded.with_aftermath();
    Ok(json!({
        "page": run_page(&shown),
        "file": file,
        "command": command,
        "name": name,
        "digest": format!("{:#018x}", shown.verdict.digest),
        "bug": shown.verdict.bug,
        "nodes": shown.verdict.nodes,
        "is_capsule": is_capsule,
        "has_fixed_seed": has_fixed_seed,
        "changed_at": debugger.moment().noted,
        "warnings": warnings.trim(),
    }))
}
