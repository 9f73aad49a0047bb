//! Shows how the replay of a capsule compares with the recorded run, as text and as JSON.

use crate::documents::run_json::{ScenarioResultJson, scenario_result_json};
use crate::encoding::big_numbers::Digest;
use crate::encoding::tagged::{TaggedDocument, TaggedLine, document, json_line};
use crate::sections::failure::TraceMode;
use crate::sections::headline::system_line;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::{Style, StyledText};
use crate::timeline::trace::{HEADINGS, line_at};
use serde::Serialize;
use std::borrow::Cow;
use whitewater_campaign::finding::matching_finding;
use whitewater_campaign::replay::Replay;
use whitewater_campaign::summary::Summary;
use whitewater_check::finding::Finding;
use whitewater_scenario::ladder::Divergence;
use whitewater_scenario::scenario::capsule::RecordedFailure;

#[doc(hidden)]
pub use crate::compat::replay::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/replay";

/// The version of this format.
const VERSION: u32 = 1;

/// The maximum number of trace lines shown for the steps where the runs may diverge.
const MAX_LINES: usize = 20;

/// A capsule and its replay.
#[derive(Clone, Copy, Debug)]
pub struct ReplayReport<'a> {
    /// The capsule.
    pub subject: &'a Subject,
    /// The recorded result.
    pub found: &'a RecordedFailure,
    /// The result of the replay.
    pub replay: &'a Replay,
    /// The version of Whitewater.
    pub version: &'static str,
}

/// The JSON form of the comparison between a capsule and its replay.
#[derive(Serialize)]
struct ReplayJson {
    same: bool,
    capsule: RunResultJson,
    now: RunResultJson,
    ladder: bool,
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

    /// Formats whether the replay reproduced the recorded run and, if not, where they diverge.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let mut text = StyledText::new();
        let RecordedFailure { property, step, digest: recorded, version, .. } = self.found;
        let failure_name =
            if self.found.is_unmet_expectation() { "unmet expectation" } else { property.name() };
        let failure = format!("{failure_name} at step {}", format_number(*step));
        let recorded_by = version
            .as_deref()
            .map_or("another version".to_owned(), |version| format!("whitewater {version}"));
        if self.replay.is_identical() {
            text.add(Style::Good, "Reproduced");
            text.plain(format!(": {failure} (recorded by {})", printable(&recorded_by))).end_line();
            return text;
        }
        text.add(Style::Bad, "Not reproduced").plain(": this run differs from the recorded one").end_line();
        text.append(result_row("recorded", &failure, *recorded, &recorded_by));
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

    /// The comparison as one JSON document, with the exit code of the command.
    #[must_use]
    pub fn document(&self, summary: &Summary, trace_mode: TraceMode, exit: u8) -> String {
        let rest = self.json_document(summary, trace_mode, exit);
        document(&TaggedDocument { format: FORMAT, version: VERSION, rest })
    }

    /// The comparison as one line of JSON.
    #[must_use]
    pub fn line(&self, summary: &Summary, trace_mode: TraceMode, exit: u8) -> String {
        let rest = self.json_document(summary, trace_mode, exit);
        json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "replay", rest })
    }

    /// Returns the replay's violation of the recorded property, or else its first violation.
    fn comparable_violation(&self) -> Option<Cow<'_, Finding>> {
        let verdict = &self.replay.verdict;
        matching_finding(verdict, self.found).or_else(|| verdict.failures().next().map(Cow::Borrowed))
    }

    fn describe_replay_result(&self) -> String {
        let no_violation = || format!("no violation in {}", pluralize(self.replay.verdict.steps, "step"));
        let describe = |violation: &Finding| {
            format!("{} at step {}", violation.property.name(), format_number(violation.at.step))
        };
        self.comparable_violation().as_deref().map_or_else(no_violation, describe)
    }

    /// Describes where the runs diverge and what the replay does there.
    fn describe_divergence(&self) -> StyledText {
        let mut text = StyledText::new();
        let message = match (self.replay.parting, self.replay.same_digest) {
            (Some(Divergence::Among { first, last }), _) if first == last => {
                format!("The runs diverge at step {}. In this run:", format_number(first))
            }
            (Some(Divergence::Among { first, last }), _) => {
                let (first, last) = (format_number(first), format_number(last));
                format!("The runs diverge between steps {first} and {last}. In this run:")
            }
            (Some(Divergence::Ends { after, of: total }), _) => {
                let (after, total) = (format_number(after as u64), pluralize(total as u64, "step"));
                format!("This run ends after {after} of {total}, and is identical until then.")
            }
            (None, true) => "The events are identical, but the checks give a different result.".to_owned(),
            (None, false) if self.found.ladder.is_none() => {
                "The digests differ. The capsule has no per-step digests to locate the difference.".to_owned()
            }
            (None, false) => "Every step is identical, but the final digests differ.".to_owned(),
        };
        text.plain("  ").plain(message).end_line();
        let lines = self.divergence_trace();
        if !lines.is_empty() {
            text.add(Style::Dim, format!("  {HEADINGS}")).end_line();
        }
        lines.iter().take(MAX_LINES).for_each(|line| _ = text.plain(format!("  {line}")).end_line());
        if let Some(omitted) = lines.len().checked_sub(MAX_LINES).filter(|omitted| *omitted > 0) {
            text.plain(format!("  and {}", pluralize(omitted as u64, "more line"))).end_line();
        }
        text
    }

    /// Returns the replay's trace lines for the step range that contains the first divergence.
    fn divergence_trace(&self) -> Vec<String> {
        let Some(Divergence::Among { first, last }) = self.replay.parting else { return Vec::new() };
        let records = &self.replay.verdict.trace;
        let timeline = self.subject.timeline(self.replay.verdict.seed);
        let indexes = (0..records.len()).filter(|index| (first..=last).contains(&records[*index].step));
        indexes.map(|index| line_at(records, index, &timeline)).collect()
    }

    fn json_document(&self, summary: &Summary, trace_mode: TraceMode, exit: u8) -> ReplayJson {
        let (recorded, verdict, replayed) = (self.found, &self.replay.verdict, self.comparable_violation());
        let divergence = |divergence| match divergence {
            Divergence::Among { first, last } => DivergenceJson {
                first: Some(first),
                last: Some(last),
                ends_after: None,
                trace: self.divergence_trace(),
            },
            Divergence::Ends { after, .. } => {
                DivergenceJson { first: None, last: None, ends_after: Some(after), trace: Vec::new() }
            }
        };
        ReplayJson {
            same: self.replay.is_identical(),
            capsule: RunResultJson {
                property: Some(recorded.property.name()),
                step: Some(recorded.step),
                digest: Digest(recorded.digest),
                whitewater: recorded.version.clone(),
                system: recorded.system.clone(),
            },
            now: RunResultJson {
                property: replayed.as_ref().map(|violation| violation.property.name()),
                step: replayed.map(|violation| u64::from(violation.at.step)),
                digest: Digest(verdict.digest),
                whitewater: Some(self.version.to_owned()),
                system: Some(verdict.system.clone()),
            },
            ladder: recorded.ladder.is_some(),
            parting: self.replay.parting.map(divergence),
            scenario: scenario_result_json(self.subject, summary, trace_mode),
            exit,
        }
    }
}

/// Formats the result of either the recorded run or the replay.
fn result_row(label: &str, failure: &str, digest: u64, recorded_by: &str) -> StyledText {
    let mut text = StyledText::new();
    text.add(Style::Dim, format!("  {label:<10}")).plain(printable(failure));
    text.plain(format!("   digest {}   {}", Digest(digest), printable(recorded_by))).end_line();
    text
}
