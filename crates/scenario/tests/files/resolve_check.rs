//! A check shared by several tests of resolved scenarios, in which every random value has been
//! replaced by the value drawn for one seed.

use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// Formats the parts of a plan that affect the simulation.
fn format_plan_for_comparison(plan: Plan) -> String {
    format!("{:?}", Plan { free: false, drawn: Vec::new(), ..plan })
}

/// Writes the scenario with every random value replaced by the value drawn for `seed`. Checks that the
/// resulting text parses, has no random values left, and yields the same plan.
///
/// # Errors
///
/// A description of the first check that fails.
pub(crate) fn check_derandomized_text(scenario: &Scenario, seed: u64) -> Result<(), String> {
    let text = scenario.resolved_text(&scenario.plan(seed), scenario.recorded_failure());
    let reparsed_scenario =
        Scenario::parse("resolved.json", &text).map_err(|errors| format!("{}\n{text}", errors[0]))?;
    let plan = reparsed_scenario.plan(seed);
    let checks = [
        (plan.drawn.is_empty(), "something is left open"),
        (!plan.free && reparsed_scenario.seeds() == Seeds::Fixed(seed), "the seed is not fixed"),
        (reparsed_scenario.recorded_failure() == scenario.recorded_failure(), "what was found is another"),
        (
            reparsed_scenario.resolved_text(&plan, reparsed_scenario.recorded_failure()) == text,
            "resolving it changes it",
        ),
        (
            format_plan_for_comparison(plan) == format_plan_for_comparison(scenario.plan(seed)),
            "the plan is another",
        ),
    ];
    match checks.iter().find(|(passed, _)| !passed) {
        Some((_, message)) => Err(format!("{message}, with seed {seed}:\n{text}")),
        None => Ok(()),
    }
}
