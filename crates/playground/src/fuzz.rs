//! Runs seeds and shrinks a failing run. The web page requests one seed at a time, so that it can show
//! progress, let the user cancel, and tell which seed has panicked.

use crate::setup::{RunSetup, new_built_in_runner};
use serde_json::{Value, json};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::capsule::shrunk_capsule;
use whitewater_campaign::shrink::{FailingCase, ShrinkOptions, shrink_with};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::capsule::ShrunkFrom;
use whitewater_sim::verdict::Outcome;

/// The max number of simulated steps to spend on shrinking. It is a quarter of what the CLI spends
/// on its worst failure, because WebAssembly is slower and single-threaded.
const SHRINK_STEP_BUDGET: u64 = 1_000_000;

/// Runs one seed of a search, and returns whether it fails.
pub(crate) fn fuzz(setup: &RunSetup) -> Result<Value, String> {
    let loaded_setup = setup.load()?;
    if matches!(loaded_setup.scenario.seeds(), Seeds::Fixed(_)) {
        return Err("This scenario has one fixed run. Choose a scenario under campaign/ to fuzz.".to_owned());
    }
    Ok((loaded_setup.run()?.outcome() != Outcome::Held).into())
}

/// Shrinks a failing run, and returns it as a saved failure file. Returns null if the run violates
/// no property: a run that only misses one of the scenario's expectations cannot be shrunk.
pub(crate) fn shrink(setup: &RunSetup) -> Result<Value, String> {
    let loaded_setup = setup.load()?;
    let verdict = loaded_setup.run()?;
    let Some(property) = verdict.failures().next().map(|violation| violation.property) else {
        return Ok(Value::Null);
    };
    let (failing_case, exemptions) = (
        FailingCase {
            plan: loaded_setup.batch().plan(loaded_setup.seed),
            property,
            runner: new_built_in_runner,
        },
        loaded_setup.scenario.exemptions(),
    );
    let options = ShrinkOptions { budget: SHRINK_STEP_BUDGET, threads: 1 };
    let Some(shrunk_run) =
        shrink_with(&failing_case, exemptions, &options, &AtomicBool::new(false), &mut |_| ())
    else {
        return Ok(Value::Null);
    };
    let shrunk_from = ShrunkFrom {
        scenario: failing_case.plan.name,
        seed: loaded_setup.seed,
        steps: shrunk_run.from.steps.into(),
        faults: shrunk_run.from.faults as u64,
        nodes: shrunk_run.from.nodes.into(),
    };
    let failure_file_text =
        shrunk_capsule(&shrunk_run, property, new_built_in_runner, &shrunk_from, None, exemptions);
    Ok(failure_file_text
        .map(|text| json!({ "text": text, "from": shrunk_run.from.steps, "to": shrunk_run.to.steps }))
        .into())
}
