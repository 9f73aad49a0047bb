//! Turns a plan back into a scenario.

use crate::model::plan::Plan;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::Diagnostic;

/// The scenario that [`Scenario::format_plan`] describes. `about` says what it shows.
///
/// # Errors
///
/// Every error in the plan, and at least one. A plan that code has changed need not be valid.
pub fn from_plan(plan: &Plan, about: &str) -> Result<Scenario, Vec<Diagnostic>> {
    // A scenario keeps its text, from which capsules are made, and only the parser validates it.
    Scenario::parse(&plan.name, &Scenario::format_plan(plan, None, about))
}
