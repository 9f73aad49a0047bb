//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::outcome::test_report::conclusion::TestReportExt;
pub use crate::outcome::test_report::machine::MachineReportExt;
pub use crate::outcome::test_report::suite::SuiteExt;
pub use crate::sections::checks::unexercised_core_check_messages;
pub use crate::sections::machine::MachineRunReport;

use whitewater_campaign::internal::MachineResults;

/// Formats the JSON line with the results of a state machine.
#[must_use]
pub fn machine_line(results: &MachineResults) -> String {
    crate::documents::campaign_lines::machine_line(results)
}
