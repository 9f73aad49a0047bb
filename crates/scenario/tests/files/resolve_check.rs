//! The invariants of a resolved scenario, shared by several tests.

use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// Formats the parts of a plan that affect the simulation.
fn simulated_fields(plan: Plan) -> String {
    format!("{:?}", Plan { free: false, drawn: Vec::new(), ..plan })
}

/// Checks that the resolved text parses, has no random values, and yields the same plan.
///
/// # Errors
///
/// A description of the first check that fails.
pub(crate) fn check_resolved_text(scenario: &Scenario, seed: u64) -> Result<(), String> {
    let text = scenario.resolved_text(&scenario.plan(seed), scenario.recorded_failure());
    let reparsed =
        Scenario::parse("resolved.json", &text).map_err(|errors| format!("{}\n{text}", errors[0]))?;
    let plan = reparsed.plan(seed);
    let checks = [
        (plan.drawn.is_empty(), "something is left open"),
        (!plan.free && reparsed.seeds() == Seeds::Fixed(seed), "the seed is not fixed"),
        (reparsed.recorded_failure() == scenario.recorded_failure(), "what was found is another"),
        (reparsed.resolved_text(&plan, reparsed.recorded_failure()) == text, "resolving it changes it"),
        (simulated_fields(plan) == simulated_fields(scenario.plan(seed)), "the plan is another"),
    ];
    match checks.iter().find(|(passed, _)| !passed) {
        Some((_, message)) => Err(format!("{message}, with seed {seed}:\n{text}")),
        None => Ok(()),
    }
}
