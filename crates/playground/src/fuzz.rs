//! Runs seeds and shrinks a failure. The page requests a few seeds at a time, so that it can show
//! progress and cancel.

use crate::setup::{Setup, runner};
use serde_json::{Value, json};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::capsule::shrunk_capsule_with;
use whitewater_campaign::shrink::{FailingCase, ShrinkOptions, shrink_with};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::capsule::ShrunkFrom;
use whitewater_sim::verdict::Outcome;

/// A quarter of the CLI's budget for its worst failure, because WebAssembly is slower and single-threaded.
const SHRINK_BUDGET: u64 = 1_000_000;

/// Runs `count` seeds starting at `first`, and returns those that fail.
pub(crate) fn fuzz(setup: &Setup, first: u32, count: u32) -> Result<Value, String> {
    let loaded = setup.load()?;
    if matches!(loaded.scenario.seeds(), Seeds::Fixed(_)) {
        return Err("This scenario has one fixed run. Choose a scenario under campaign/ to fuzz.".to_owned());
    }
    let (mut runner, mut failures) = (loaded.batch().new_runner(), Vec::new());
    for seed in first..first.saturating_add(count) {
        let verdict = loaded.run_seed(runner.as_mut(), seed.into())?;
        if verdict.outcome() != Outcome::Held {
            failures.push(json!({ "seed": seed, "is_unsafe": verdict.violation.is_some() }));
        }
    }
    Ok(failures.into())
}

/// Returns the shrunk capsule, or null if only an expectation is unmet, which cannot be shrunk.
pub(crate) fn shrink(setup: &Setup) -> Result<Value, String> {
    let loaded = setup.load()?;
    let verdict = loaded.run_seed(loaded.batch().new_runner().as_mut(), loaded.seed)?;
    let Some(property) = verdict.failures().next().map(|violation| violation.property) else {
        return Ok(Value::Null);
    };
    let (case, exemptions) = (
        FailingCase { plan: loaded.batch().plan(loaded.seed), property, runner },
        loaded.scenario.exemptions(),
    );
    let options = ShrinkOptions { budget: SHRINK_BUDGET, threads: 1 };
    let Some(shrunk) = shrink_with(&case, exemptions, &options, &AtomicBool::new(false), &mut |_| ()) else {
        return Ok(Value::Null);
    };
    let shrunk_from = ShrunkFrom {
        scenario: case.plan.name,
        seed: loaded.seed,
        steps: shrunk.from.steps.into(),
        faults: shrunk.from.faults as u64,
        nodes: shrunk.from.nodes.into(),
    };
    let capsule = shrunk_capsule_with(&shrunk, property, runner, &shrunk_from, None, exemptions);
    Ok(capsule.map(|text| json!({ "text": text, "from": shrunk.from.steps, "to": shrunk.to.steps })).into())
}
