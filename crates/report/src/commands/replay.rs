//! Compares the replay of a capsule (saved failing run) with the recorded run, as text and as JSON.

use crate::documents::run_json::{ScenarioResultJson, scenario_result_json};
use crate::encoding::big_numbers::Digest;
use crate::encoding::tagged::{TaggedDocument, TaggedLine, json_document, json_line};
use crate::sections::failure::TraceMode;
use crate::sections::headline::system_line;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use crate::timeline::trace::{TRACE_COLUMN_HEADINGS, trace_line_at};
use serde::Serialize;
use std::borrow::Cow;
use whitewater_campaign::finding::matching_finding;
use whitewater_campaign::replay::Replay;
use whitewater_campaign::summary::Summary;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::ladder::{Divergence, LIMITED_STEPS};
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// The value of the `format` field in the JSON output of `whitewater replay`.
const FORMAT_NAME: &str = "whitewater/replay";

/// The value of the `version` field in the JSON output of `whitewater replay`.
const FORMAT_VERSION: u32 = 1;

/// The maximum number of trace lines to show from the step range in which the replay first diverges
/// from the recorded run.
const MAX_TRACE_LINES: usize = 20;

/// A capsule (saved failing run) together with the result of replaying the capsule.
#[derive(Clone, Copy, Debug)]
pub struct ReplayReport<'a> {
    /// The scenario, seed and options of the saved failing run.
    pub subject: &'a Subject,
    /// The original failure, as stored in the saved failure file.
    pub found: &'a RecordedFailure,
    /// The result of the replay.
    pub replay: &'a Replay,
    /// The version of Whitewater that ran the replay.
    pub version: &'static str,
}

/// The JSON form of the comparison between a saved failing run and its replay.
#[derive(Serialize)]
struct ReplayJson {
    same: bool,
    capsule: RunResultJson,
    /// The result of the replay.
    now: RunResultJson,
    /// Whether the saved failure includes per-step state hashes, which show the step at which a replay
    /// diverges.
    ladder: bool,
    /// The first divergence between the recorded run and the replay.
    parting: Option<DivergenceJson>,
    scenario: ScenarioResultJson,
    exit: u8,
}

/// The result of either the recorded run or the replay.
#[derive(Serialize)]
struct RunResultJson {
    property: Option<&'static str>,
    step: Option<u64>,
    digest: Digest,
    whitewater: Option<String>,
    system: Option<String>,
}

#[derive(Serialize)]
struct DivergenceJson {
    first: Option<u32>,
    last: Option<u32>,
    ends_after: Option<usize>,
    trace: Vec<String>,
}

impl ReplayReport<'_> {
    /// Formats the line that names the system under test.
    #[must_use]
    pub fn system(&self) -> StyledText {
        system_line(self.subject)
    }

    /// Formats whether the replay reproduced the recorded run and, if not, where the two runs diverge.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let mut text = StyledText::new();
        let RecordedFailure { property, step, digest: recorded_digest, version, .. } = self.found;
        let failure_name =
            if self.found.is_unmet_expectation() { "unmet expectation" } else { property.name() };
        // A stall has no failing step. Its step is the one at which the faults ended.
        let is_stall = *property == Property::Progress && !self.found.is_unmet_expectation();
        let failure =
            format!("{failure_name} {} step {}", if is_stall { "after" } else { "at" }, format_number(*step));
        let version_label = version
            .as_deref()
            .map_or("another version".to_owned(), |version| format!("whitewater {version}"));
        if self.replay.is_identical() {
            text.add(Style::Good, "Reproduced");
            text.plain(format!(": {failure} (recorded by {})", printable(&version_label))).end_line();
            return text;
        }
        text.add(Style::Bad, "Not reproduced").plain(": this run differs from the recorded one").end_line();
        text.append(result_row("recorded", &failure, *recorded_digest, &version_label));
        let current_version = format!("whitewater {}", self.version);
        text.append(result_row(
            "now",
            &self.describe_replay_result(),
            self.replay.verdict.digest,
            &current_version,
        ));
        text.append(self.describe_divergence());
        text
    }

    /// Formats the comparison of the recorded run with the replay as one JSON document, which includes
    /// the process exit code.
    #[must_use]
    pub fn document(&self, summary: &Summary, trace_mode: TraceMode, exit_code: u8) -> String {
        let json_fields = self.json_fields(summary, trace_mode, exit_code);
        json_document(&TaggedDocument { format: FORMAT_NAME, version: FORMAT_VERSION, rest: json_fields })
    }

    /// Formats the comparison of the recorded run with the replay as one line of JSON.
    #[must_use]
    pub fn line(&self, summary: &Summary, trace_mode: TraceMode, exit_code: u8) -> String {
        let json_fields = self.json_fields(summary, trace_mode, exit_code);
        json_line(&TaggedLine {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            line: "replay",
            rest: json_fields,
        })
    }

    /// Returns the replay's violation of the property that the recorded run violated. Falls back to the
    /// replay's first violation of any property.
    fn matching_or_first_violation(&self) -> Option<Cow<'_, Finding>> {
        let verdict = &self.replay.verdict;
        matching_finding(verdict, self.found).or_else(|| verdict.failures().next().map(Cow::Borrowed))
    }

    fn describe_replay_result(&self) -> String {
        let describe_no_violation =
            || format!("no violation in {}", pluralize(self.replay.verdict.steps, "step"));
        let describe_violation = |violation: &Finding| {
            let is_unmet = self.found.is_unmet_expectation()
                && matching_finding(&self.replay.verdict, self.found).is_some();
            let name = if is_unmet { "unmet expectation" } else { violation.property.name() };
            format!("{name} at step {}", format_number(violation.at.step))
        };
        self.matching_or_first_violation().as_deref().map_or_else(describe_no_violation, describe_violation)
    }

    /// Describes the steps at which the replay diverges from the recorded run, followed by the replay's
    /// trace of those steps.
    fn describe_divergence(&self) -> StyledText {
        let mut text = StyledText::new();
        let message = match (self.replay.parting, self.replay.same_digest) {
            (Some(Divergence::Among { first: first_step, last: last_step }), _)
                if first_step == last_step =>
            {
                format!("The runs diverge at step {}. In this run:", format_number(first_step))
            }
            (Some(Divergence::Among { first: first_step, last: last_step }), _) => {
                let (first_step, last_step) = (format_number(first_step), format_number(last_step));
                format!("The runs diverge between steps {first_step} and {last_step}. In this run:")
            }
            (Some(Divergence::Ends { after: matching_steps, of: recorded_steps }), _) => {
                let (matching_steps, recorded_steps) =
                    (format_number(matching_steps as u64), pluralize(recorded_steps as u64, "step"));
                format!(
                    "This run ends after {matching_steps} of {recorded_steps}, and is identical until then."
                )
            }
            (None, true) => "The events are identical, but the checks give a different result.".to_owned(),
            (None, false) if self.found.ladder.is_none() => {
                "The digests differ. The capsule has no per-step digests to locate the difference.".to_owned()
            }
            (None, false) if self.replay.verdict.ladder.len() == LIMITED_STEPS => {
                format!(
                    "The first {} steps are identical, but the final digests differ.",
                    format_number(LIMITED_STEPS as u64)
                )
            }
            (None, false) => "Every step is identical, but the final digests differ.".to_owned(),
        };
        text.plain("  ").plain(message).end_line();
        let lines = self.divergence_trace();
        if !lines.is_empty() {
            text.add(Style::Dim, format!("  {TRACE_COLUMN_HEADINGS}")).end_line();
        }
        lines.iter().take(MAX_TRACE_LINES).for_each(|line| _ = text.plain(format!("  {line}")).end_line());
        if let Some(omitted_count) =
            lines.len().checked_sub(MAX_TRACE_LINES).filter(|omitted_count| *omitted_count > 0)
        {
            text.plain(format!("  and {}", pluralize(omitted_count as u64, "more line"))).end_line();
        }
        text
    }

    /// Returns the replay's trace lines for the step range that contains the first divergence.
    fn divergence_trace(&self) -> Vec<String> {
        let Some(Divergence::Among { first: first_step, last: last_step }) = self.replay.parting else {
            return Vec::new();
        };
        let records = &self.replay.verdict.trace;
        let timeline = self.subject.timeline(self.replay.verdict.seed);
        let record_indexes = (0..records.len())
            .filter(|record_index| (first_step..=last_step).contains(&records[*record_index].step));
        record_indexes.map(|record_index| trace_line_at(records, record_index, &timeline)).collect()
    }

    fn json_fields(&self, summary: &Summary, trace_mode: TraceMode, exit_code: u8) -> ReplayJson {
        let (recorded_failure, verdict, replayed_violation) =
            (self.found, &self.replay.verdict, self.matching_or_first_violation());
        let divergence_json = |divergence| match divergence {
            Divergence::Among { first: first_step, last: last_step } => DivergenceJson {
                first: Some(first_step),
                last: Some(last_step),
                ends_after: None,
                trace: self.divergence_trace(),
            },
            Divergence::Ends { after: matching_steps, .. } => DivergenceJson {
                first: None,
                last: None,
                ends_after: Some(matching_steps),
                trace: Vec::new(),
            },
        };
        ReplayJson {
            same: self.replay.is_identical(),
            capsule: RunResultJson {
                property: Some(recorded_failure.property.name()),
                step: Some(recorded_failure.step),
                digest: Digest(recorded_failure.digest),
                whitewater: recorded_failure.version.clone(),
                system: recorded_failure.system.clone(),
            },
            now: RunResultJson {
                property: replayed_violation.as_ref().map(|violation| violation.property.name()),
                step: replayed_violation.map(|violation| u64::from(violation.at.step)),
                digest: Digest(verdict.digest),
                whitewater: Some(self.version.to_owned()),
                system: Some(verdict.system.clone()),
            },
            ladder: recorded_failure.ladder.is_some(),
            parting: self.replay.parting.map(divergence_json),
            scenario: scenario_result_json(self.subject, summary, trace_mode),
            exit: exit_code,
        }
    }
}

/// Formats the result of either the recorded run or the replay.
fn result_row(label: &str, failure: &str, digest: u64, version_label: &str) -> StyledText {
    let mut text = StyledText::new();
    text.add(Style::Dim, format!("  {label:<10}")).plain(printable(failure));
    text.plain(format!("   digest {}   {}", Digest(digest), printable(version_label))).end_line();
    text
}
