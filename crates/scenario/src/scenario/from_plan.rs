//! Turns a plan back into a scenario.

use crate::model::plan::Plan;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::Diagnostic;

/// Converts a plan to a scenario by serializing the plan with [`Scenario::format_plan`] and parsing
/// the text. `description` becomes the scenario's description.
///
/// # Errors
///
/// Returns every validation error (at least one) if the plan is invalid, which can happen after code
/// has edited the plan.
pub fn from_plan(plan: &Plan, description: &str) -> Result<Scenario, Vec<Diagnostic>> {
    // Go through text for two reasons: a scenario must keep its source text in order to save failing
    // runs, and validation is only done during parsing.
    Scenario::parse(&plan.name, &Scenario::format_plan(plan, None, description))
}
