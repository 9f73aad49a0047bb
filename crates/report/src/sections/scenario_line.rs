//! Formats the one-line result of a scenario in a report: its status, its name and its seeds.

use crate::sections::unchecked::describe_partial_check;
use crate::subject::Subject;
use crate::text::format::{format_number, pad_to_width, pluralize};
use crate::text::styled::{Style, StyledText, Wrap, labeled_list};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_check::markers::Marker;
use whitewater_scenario::plan::Claim;

/// The widths of the name and seeds columns, which align the result lines of all scenarios.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Columns {
    name_width: usize,
    seeds_width: usize,
}

impl Columns {
    /// Makes the columns wide enough for all of these scenarios.
    #[must_use]
    pub fn of<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> Self {
        subjects.into_iter().fold(Self { name_width: 0, seeds_width: 0 }, |widths, subject| Self {
            name_width: widths.name_width.max(subject.name.width()),
            seeds_width: widths.seeds_width.max(subject.seeds().width()),
        })
    }

    /// Formats the one-line result of a scenario, padded to these column widths.
    #[must_use]
    pub fn line(self, subject: &Subject, summary: &Summary) -> StyledText {
        let (style, label) = status_label(summary.evaluate(&subject.scenario).status());
        let mut output = StyledText::new();
        output.add(style, label).plain(" ").plain(pad_to_width(&subject.name, self.name_width));
        if let (Some(reason), ScenarioStatus::Refused) = (&summary.refused, summary.status()) {
            output.plain("  ").add(Style::Notice, reason).end_line();
            return output;
        }
        output.plain(format!("  {}", subject.seeds()));
        if let Some((style, note)) = status_note(subject, summary) {
            let wrap = if style == Style::Good { Wrap::Spare } else { Wrap::Words };
            output.plain(" ".repeat(self.seeds_width.saturating_sub(subject.seeds().width())));
            output.add_with_wrap(style, wrap, format!("  {note}"));
        }
        output.end_line();
        output
    }
}

/// Lists the totals of a scenario's runs: nodes, steps, leaders, faults and client commands.
pub(crate) fn counters_line(summary: &Summary) -> StyledText {
    let totals = &summary.totals;
    let counts = [
        format_node_count(summary.nodes),
        pluralize(totals.steps, "step"),
        pluralize(totals.markers.count(Marker::LeaderElected), "leader"),
        pluralize(totals.faults, "fault"),
        pluralize(totals.commits, "client command"),
    ];
    labeled_list("     ", counts.into_iter().filter(|_| totals.runs > 0))
}

/// Returns the style and the label, such as `PASS`, that start a scenario's result line.
pub(crate) fn status_label(status: ScenarioStatus) -> (Style, &'static str) {
    match status {
        ScenarioStatus::Held => (Style::Good, "PASS"),
        ScenarioStatus::Unmet | ScenarioStatus::Violated | ScenarioStatus::Differs => (Style::Bad, "FAIL"),
        ScenarioStatus::Refused => (Style::Notice, "SKIP"),
        ScenarioStatus::Unfinished => (Style::Notice, "PART"),
    }
}

/// Returns true if a scenario failed.
pub(crate) fn has_failed(subject: &Subject, summary: &Summary) -> bool {
    matches!(
        summary.evaluate(&subject.scenario).status(),
        ScenarioStatus::Unmet | ScenarioStatus::Violated | ScenarioStatus::Differs
    )
}

fn format_node_count((min, max): (u8, u8)) -> String {
    match min == max {
        true => pluralize(min, "node"),
        // The range of cluster sizes is empty (min > max) until the first run finishes.
        false if min > max => pluralize(0_u8, "node"),
        false => format!("{min}-{max} nodes"),
    }
}

/// Returns the note that ends a scenario's result line, such as `failed in 3 of 100 runs`. Returns
/// `None` if the scenario was skipped, or passed with nothing more to report.
fn status_note(subject: &Subject, summary: &Summary) -> Option<(Style, String)> {
    let with_run_count = |count: u64, text: &str| match summary.wanted {
        1 => text.to_owned(),
        _ => format!("{text} in {} of {}", format_number(count), pluralize(summary.totals.runs, "run")),
    };
    match summary.evaluate(&subject.scenario).status() {
        ScenarioStatus::Violated => {
            Some((Style::Bad, with_run_count(summary.violated + summary.unmet, "failed")))
        }
        ScenarioStatus::Differs => Some((Style::Bad, with_run_count(summary.differing, "nondeterministic"))),
        ScenarioStatus::Unmet if summary.unmet > 0 => {
            Some((Style::Bad, with_run_count(summary.unmet, "failed")))
        }
        ScenarioStatus::Unmet => Some((Style::Bad, "expectation over all seeds not met".to_owned())),
        ScenarioStatus::Unfinished => {
            let (finished_runs, planned_runs) =
                (format_number(summary.totals.runs), pluralize(summary.wanted, "run"));
            Some((Style::Notice, format!("{finished_runs} of {planned_runs} finished")))
        }
        ScenarioStatus::Held if summary.totals.impossible > 0 => {
            let reason = summary
                .only
                .as_ref()
                .and_then(|verdict| verdict.liveness_skip_reason())
                .unwrap_or("a fault or bad timing prevents recovery");
            Some((Style::Notice, with_run_count(summary.totals.impossible, reason)))
        }
        ScenarioStatus::Held if summary.omitted_probes() > 0 => {
            let liveness_skip_reason = summary.only.as_ref().and_then(|verdict| verdict.omitted_probe());
            let text = liveness_skip_reason.map_or("recovery partly checked".to_owned(), |reason| {
                format!("recovery partly checked: {}", describe_partial_check(reason))
            });
            Some((Style::Notice, with_run_count(summary.omitted_probes(), &text)))
        }
        ScenarioStatus::Held if summary.wanted < subject.seeds.count() => {
            Some((Style::Notice, format!("{} of these seeds ran", format_number(summary.totals.runs))))
        }
        ScenarioStatus::Held => expected_violation_note(subject).map(|text| (Style::Good, text)),
        ScenarioStatus::Refused => None,
    }
}

pub(crate) fn expected_violation_note(subject: &Subject) -> Option<String> {
    let plan = subject.scenario.plan(subject.seeds.first());
    let expected_property = |expectation: &Claim| {
        if let Claim::Violates(property) = expectation { Some(*property) } else { None }
    };
    let property = plan.expect.iter().find_map(expected_property)?;
    Some(format!("violates {}, as expected", property.name()))
}
