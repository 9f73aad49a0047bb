//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::baseline::file::{BaselineError, BaselineFile};
pub use crate::baseline::{BASELINE_SEEDS, Baseline, MAX_TIME_SCALE, Pace, takes_part_in_baseline};
pub use crate::comparison::{COMPARED_MEASURES, Comparison, SeedGroups, Variant};
pub use crate::histories::history_import::initial::judge_history;
pub use crate::html::recorded::record_for;
pub use crate::outcome::supersede::supersedes;
pub use crate::outcome::test_report::component::ComponentReportExt;
pub use crate::outcome::test_report::conclusion::TestReportExt;
pub use crate::outcome::test_report::suite::SuiteExt;
pub use crate::outcome::test_report::suite_version::SUITE_VERSION;
pub use crate::overview::RunOverview;
pub use crate::sections::checks::{check_not_run_message, unexercised_core_check_messages};
pub use crate::sections::component::{ComponentRunReport, component_failure_name};
pub use crate::sections::headline::{FailureSection, failure_name};
pub use whitewater_campaign::internal::RunOutput;

use crate::outcome::test_report::TestReport;
use crate::sections::totals::{sum_totals, totals_of_scenarios};
use crate::text::styled::StyledText;
use whitewater_check::types::Nanos;
use whitewater_components::internal::ComponentResults;

/// Formats a virtual time briefly, such as `3h12m`.
#[must_use]
pub fn format_time(time: Nanos) -> String {
    crate::format::format_time(time)
}

/// Formats the totals over all runs of a report.
#[must_use]
pub fn totals_text(report: &TestReport) -> StyledText {
    totals_of_scenarios(&sum_totals(&report.record.summaries), &report.record.subjects)
}

/// Formats the JSON line with the results of a state machine or a log store.
#[must_use]
pub fn component_line(results: &ComponentResults) -> String {
    crate::documents::campaign_lines::component_line(results)
}
pub use crate::sections::unchecked::unchecked_in_run;
