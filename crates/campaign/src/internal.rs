//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::component::capsule::{ComponentCapsule, capsule_kind};
pub use crate::component::details::{ClusterDisk, ComponentDetails, MachineDetails, StoreDetails};
pub use crate::component::kind::{ComponentKind, ComponentScenario};
pub use crate::component::results::{ComponentFailure, ComponentResults, RunCounts, ScenarioResults};
pub use crate::machine::capsule::{MachineCapsule, Origin};
pub use crate::machine::cause::{causes_of, group_name, property_of, symptom_name};
pub use crate::machine::explain::{ComponentExplanation, explain, step_count, trace_lines};
pub use crate::machine::shrink::{depends_on_generator, reproduce, shrink_script};
pub use crate::why::single_run::explain_single_run;

use crate::runner::summary::Summary;
use whitewater_sim::internal::ExpectationKind;

/// The number of runs in which the linearizability search did not finish.
#[must_use]
pub fn undecided_runs(summary: &Summary) -> u64 {
    summary.runs_failing_expectation(ExpectationKind::SearchFinishes)
}
