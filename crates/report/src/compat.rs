//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::check::CheckedFile;
use crate::check::FileDiagnostic;
use crate::columns::ShortTraceTable;
use crate::explanation::ExplainedRun;
use crate::explore::Counterexample;
use crate::explore::FullReport;
use crate::explore::Report;
use crate::figure::PublishedStatistics;
use crate::figure::Samples;
use crate::history_import::CheckResult;
use crate::history_import::ImportedHistory;
use crate::html::RunView;
use crate::html::recorded::RecordedRun;
use crate::identity::Identity;
use crate::record::Shards;
use crate::replay::ReplayReport;
use crate::run_json::CommandSummary;
use crate::run_json::Document;
use crate::run_json::Env;
use crate::scenario::Verbosity;
use crate::styled::Style;
use crate::styled::StyledText;
use crate::styled::Wrap;
use crate::subject::Subject;
use crate::test_report::Suite;
use crate::test_report::TestReport;
use crate::zoo::BugResult;
use std::ops::Range;
use whitewater_campaign::explore::Outcome;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::trace::Record;

pub(crate) mod plot {
    #[doc(hidden)]
    pub use crate::plot::LineStyle as Dash;
}

pub(crate) mod github {
    #[doc(hidden)]
    pub use crate::github::{campaign_with_paths as campaign_at, report_with_paths as report_at};
}

pub(crate) mod columns {
    #[doc(hidden)]
    pub use crate::columns::ShortTraceTable as Table;
}

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::{
        admin_requests as administered, campaign_lines as campaign, check as checked, debugger as debug,
        explanation as why, explore as explored, failure_groups as caught, format as words,
        history_export as history, history_import as judged, merge as merged, messages as flights,
        replay as replayed, run_json as json, scenario as entry, scenario_line as line, schema as reference,
        styled as page, test_report as result,
    };
}

pub(crate) mod admin_requests {
    #[doc(hidden)]
    pub use crate::admin_requests::admin_request_totals as administered;
}

pub(crate) mod campaign_lines {
    #[doc(hidden)]
    pub use crate::campaign_lines::{FailedRun as Failed, group_line as kind_line};
}

pub(crate) mod check {
    #[doc(hidden)]
    pub use crate::check::{
        CheckedFile as Checked, FileDiagnostic as Remark, json_summary_line as json_end,
        summary_line as last_line,
    };
}

pub(crate) mod debugger {
    #[doc(hidden)]
    pub use crate::debugger::format_response as answer;
    #[doc(hidden)]
    pub use crate::debugger::{command_error as cannot, syntax_error as mistaken};
}

pub(crate) mod events {
    #[doc(hidden)]
    pub use crate::events::lines_with_state as lines_in_full;
}

pub(crate) mod explanation {
    #[doc(hidden)]
    pub use crate::explanation::ExplainedRun as Why;
}

pub(crate) mod explore {
    #[doc(hidden)]
    pub use crate::explore::Counterexample as Shown;
}

pub(crate) mod export_chrome {
    #[doc(hidden)]
    pub use crate::export::chrome::chunks as pieces;
}

pub(crate) mod failure {
    #[doc(hidden)]
    pub use crate::failure::{
        TraceMode as Shown, all_failure_sections as all_blocks, failure_sections as blocks,
        failure_sections_with_logs as all_blocks_with_logs,
    };
}

pub(crate) mod failure_groups {
    #[doc(hidden)]
    pub use crate::failure_groups::hung_run_sections as hung;
    #[doc(hidden)]
    pub use crate::failure_groups::{
        HungRun as Hung, RetriedFailure as Earlier, RetryResult as Fate, determinism_summary as repeated,
        retried_failures as earlier, scenario_section as entry,
    };
}

pub(crate) mod figure {
    #[doc(hidden)]
    pub use crate::figure::{
        FigureCurve as Line, PublishedStatistics as Published, relative_deviation as deviation,
    };
    #[doc(hidden)]
    pub use crate::figure::{
        Samples as Values, distribution_table as distributions, median_mean_table as centres,
    };
}

pub(crate) mod format {
    #[doc(hidden)]
    pub use crate::format::{format_number as grouped, pluralize as counted, sanitize as tame};
}

pub(crate) mod history_import {
    #[doc(hidden)]
    pub use crate::history_import::{
        CheckResult as Judged, ImportedHistory as Brought, ParseError as Unreadable, Position as Place,
    };
}

pub(crate) mod html {
    #[doc(hidden)]
    pub use crate::html::RunView as Shown;
}

pub(crate) mod html_campaign {
    #[doc(hidden)]
    pub use crate::html::campaign::campaign_page_with_runs as campaign_page_with;
    #[doc(hidden)]
    pub use crate::html::campaign::{CampaignFiles as Left, EmbeddedRuns as Runs};
}

pub(crate) mod markdown {
    #[doc(hidden)]
    pub use crate::markdown::MAX_SUMMARY_BYTES as LARGEST;
}

pub(crate) mod merge {
    #[doc(hidden)]
    pub use crate::merge::{
        campaign_mismatch as of_another_campaign, merge_record_stream as merged_as_read,
        merge_records as merged, merge_reports as merged_reports, unverified_reason as doubt,
    };
}

pub(crate) mod messages {
    #[doc(hidden)]
    pub use crate::messages::{Delivery as Fate, MessageTrip as Flight, message_trips as flights};
}

pub(crate) mod replay {
    #[doc(hidden)]
    pub use crate::replay::ReplayReport as Replayed;
}

pub(crate) mod restore {
    #[doc(hidden)]
    pub use crate::restore::format_error as strange;
}

pub(crate) mod run_json {
    #[doc(hidden)]
    pub use crate::run_json::CommandSummary as End;
}

pub(crate) mod scenario {
    #[doc(hidden)]
    pub use crate::scenario::{Verbosity as Talk, scenario_section as entry};
    #[doc(hidden)]
    pub use crate::scenario::{scenario_result as result, scenario_result_with_logs as result_with_logs};
}

pub(crate) mod shrunk {
    #[doc(hidden)]
    pub use crate::shrunk::{
        describe_faults as needs, summarize as told, summary_text as smaller, summary_with_replay as page,
        to_json as json,
    };
}

pub(crate) mod slice {
    #[doc(hidden)]
    pub use crate::slice::log_overwrites as overwritten;
    #[doc(hidden)]
    pub use crate::slice::{relevant_messages as messages, relevant_steps as steps};
}

pub(crate) mod styled {
    #[doc(hidden)]
    pub use crate::styled::{StyledText as Page, Wrap as Flow};
}

pub(crate) mod subject {
    #[doc(hidden)]
    pub use crate::subject::CommandOptions as Asked;
    #[doc(hidden)]
    pub use crate::subject::{
        shell_quote as quoted, start_message as announcement, with_external_program as with_external,
    };
}

pub(crate) mod totals {
    #[doc(hidden)]
    pub use crate::totals::sum_totals as sum;
    #[doc(hidden)]
    pub use crate::totals::{determinism_summary as repeated, totals_text as seen};
}

pub(crate) mod trace {
    #[doc(hidden)]
    pub use crate::trace::TraceStyle as Form;
}

pub(crate) mod zoo {
    #[doc(hidden)]
    pub use crate::zoo::{BugResult as Hunted, CheckedBugResult as Looked};
}

#[doc(hidden)]
impl BugResult {
    pub fn is_well(&self) -> bool {
        self.is_passed()
    }
}

#[doc(hidden)]
impl CheckedFile {
    pub fn good(file: &str, display_name: &str, scenario: &Scenario, warnings: Vec<FileDiagnostic>) -> Self {
        Self::valid(file, display_name, scenario, warnings)
    }

    pub fn is_good(&self) -> bool {
        self.is_valid()
    }

    pub fn wrong(file: &str, errors: Vec<FileDiagnostic>) -> Self {
        Self::invalid(file, errors)
    }
}

#[doc(hidden)]
impl CommandSummary {
    pub fn of(report: &TestReport, twice: bool, exit: u8, env: impl Into<Option<Env>>) -> Self {
        Self::from_report(report, twice, exit, env)
    }
}

#[doc(hidden)]
impl Counterexample {
    pub fn page(&self, violation: &Finding, program: &str) -> StyledText {
        self.render(violation, program)
    }
}

#[doc(hidden)]
impl Document {
    pub fn text(&self) -> String {
        self.to_json()
    }
}

#[doc(hidden)]
impl Env {
    pub fn text(&self) -> String {
        self.to_json()
    }
}

#[doc(hidden)]
impl ExplainedRun<'_> {
    pub fn page(&self) -> StyledText {
        self.render()
    }
}

#[doc(hidden)]
impl<'a> FullReport<'a> {
    pub fn page(&self) -> StyledText {
        self.render()
    }

    pub fn waiving(self, exemptions: &'a Exemptions) -> Self {
        self.with_waivers(exemptions)
    }
}

#[doc(hidden)]
impl Identity {
    pub fn with_behaviour(self, digest: Option<u64>) -> Self {
        self.with_behaviour_digest(digest)
    }

    pub fn doubt(&self, other: &Self) -> Option<&'static str> {
        self.unverified_reason(other)
    }
}

#[doc(hidden)]
impl ImportedHistory {
    pub fn judge(&self, budget: u64) -> CheckResult {
        self.check(budget)
    }
}

#[doc(hidden)]
impl PublishedStatistics {
    pub fn centre(&self) -> [Option<u32>; 2] {
        self.median_and_mean()
    }

    pub fn read(csv: &str) -> Result<Vec<Self>, String> {
        Self::parse_csv(csv)
    }
}

#[doc(hidden)]
impl crate::record::Record {
    pub fn text(&self, exit: u8, env: Option<Env>) -> String {
        self.to_json(exit, env)
    }
}

#[doc(hidden)]
impl RecordedRun {
    pub fn with_aftermath(&self) -> RunView<'_> {
        self.view_past_violation()
    }

    pub fn shown(&self) -> RunView<'_> {
        self.view()
    }
}

#[doc(hidden)]
impl ReplayReport<'_> {
    pub fn page(&self) -> StyledText {
        self.render()
    }
}

#[doc(hidden)]
impl crate::history_import::Report<'_> {
    pub fn page(&self) -> StyledText {
        self.render()
    }
}

#[doc(hidden)]
impl<'a> Report<'a> {
    pub fn full(
        self,
        outcome: &Outcome,
        external_program: Option<&'a str>,
        is_resumed: bool,
    ) -> FullReport<'a> {
        self.with_outcome(outcome, external_program, is_resumed)
    }

    pub fn page(&self) -> StyledText {
        self.render()
    }
}

#[doc(hidden)]
impl Samples {
    pub fn numbers(&self) -> [f64; 7] {
        self.statistics()
    }
}

#[doc(hidden)]
impl StyledText {
    pub fn flowing(&mut self, style: Style, wrap: Wrap, text: impl Into<String>) -> &mut Self {
        self.add_with_wrap(style, wrap, text)
    }

    pub fn pieces(&self) -> impl Iterator<Item = (Style, Wrap, &str)> {
        self.spans_with_wrap()
    }
}

#[doc(hidden)]
impl Subject {
    pub fn again(&self, seed: u64) -> String {
        self.reproduce_command(seed)
    }

    pub fn repeat(&self, seed: u64, extra_args: &str) -> String {
        self.rerun_command(seed, extra_args)
    }

    pub fn repeat_all(&self) -> String {
        self.rerun_all_command()
    }
}

#[doc(hidden)]
impl Suite {
    pub fn omit(&mut self, feature: impl Into<String>, remedy: impl Into<String>) {
        self.add_coverage_gap(feature, remedy)
    }

    pub fn examples(groups: &[FailureGroup]) -> Vec<usize> {
        Self::example_indexes(groups)
    }
}

#[doc(hidden)]
impl ShortTraceTable {
    pub fn last(self, lines: usize) -> Self {
        self.keep_last(lines)
    }

    pub fn of(records: &[Record], range: Range<usize>, timeline: &[TimelineEntry], nodes: usize) -> Self {
        Self::from_records(records, range, timeline, nodes)
    }

    pub fn page(&self, indent: &str) -> StyledText {
        self.render(indent)
    }
}

#[doc(hidden)]
impl TestReport {
    pub fn limit_to(&mut self, started_ranges: impl IntoIterator<Item = Option<SeedRange>>) {
        self.limit_to_started_seeds(started_ranges)
    }

    pub fn page(&self, verbosity: Verbosity) -> StyledText {
        self.render(verbosity)
    }
}

#[doc(hidden)]
impl Verbosity {
    pub fn of(quiet: bool, verbose: bool, scenarios: usize) -> Self {
        Self::from_flags(quiet, verbose, scenarios)
    }
}

#[doc(hidden)]
impl Shards {
    pub fn one(shard: Shard) -> Self {
        Self::from_shard(shard)
    }
}

#[doc(hidden)]
impl crate::record::Record {
    pub fn still_violated(&self) -> impl Iterator<Item = Property> {
        self.still_violated_properties()
    }
}
