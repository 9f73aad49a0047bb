//! The line of a scenario in a report: its result, its name and its seeds.

use crate::subject::Subject;
use crate::text::format::{format_number, pad_to_width, pluralize};
use crate::text::styled::{Style, StyledText, Wrap, labeled_list};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_check::markers::Marker;
use whitewater_scenario::plan::Expect;

/// The widths of the columns that depend on the requested scenarios.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Columns {
    name: usize,
    seeds: usize,
}

impl Columns {
    /// Makes the columns wide enough for all of these scenarios.
    #[must_use]
    pub fn of<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> Self {
        subjects.into_iter().fold(Self { name: 0, seeds: 0 }, |widest, subject| Self {
            name: widest.name.max(subject.name.width()),
            seeds: widest.seeds.max(subject.seeds().width()),
        })
    }

    /// The line of a scenario.
    #[must_use]
    pub fn line(self, subject: &Subject, summary: &Summary) -> StyledText {
        let (style, label) = status_label(summary.evaluate(&subject.scenario).status());
        let mut output = StyledText::new();
        output.add(style, label).plain(" ").plain(pad_to_width(&subject.name, self.name));
        if let (Some(reason), ScenarioStatus::Refused) = (&summary.refused, summary.status()) {
            output.plain("  ").add(Style::Notice, reason).end_line();
            return output;
        }
        output.plain(format!("  {}", subject.seeds()));
        if let Some((style, note)) = status_note(subject, summary) {
            let flow = if style == Style::Good { Wrap::Spare } else { Wrap::Words };
            output.plain(" ".repeat(self.seeds.saturating_sub(subject.seeds().width())));
            output.add_with_wrap(style, flow, format!("  {note}"));
        }
        output.end_line();
        output
    }
}

/// Lists the totals of a scenario's runs: nodes, steps, leaders, faults and client commands.
pub(crate) fn counters(summary: &Summary) -> StyledText {
    let totals = &summary.totals;
    let counts = [
        node_count(summary.nodes),
        pluralize(totals.steps, "step"),
        pluralize(totals.markers.count(Marker::LeaderElected), "leader"),
        pluralize(totals.faults, "fault"),
        pluralize(totals.commits, "client command"),
    ];
    labeled_list("     ", counts.into_iter().filter(|_| totals.runs > 0))
}

/// The label at the start of the line.
pub(crate) fn status_label(standing: ScenarioStatus) -> (Style, &'static str) {
    match standing {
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

fn node_count((min, max): (u8, u8)) -> String {
    match min == max {
        true => pluralize(min, "node"),
        // No run has finished, so the range is empty.
        false if min > max => pluralize(0_u8, "node"),
        false => format!("{min}-{max} nodes"),
    }
}

/// Returns a note for the result line, unless the scenario passed without qualification.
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
            let (done, planned) = (format_number(summary.totals.runs), pluralize(summary.wanted, "run"));
            Some((Style::Notice, format!("{done} of {planned} finished")))
        }
        ScenarioStatus::Held if summary.totals.impossible > 0 => {
            let reason = summary
                .only
                .as_ref()
                .and_then(|verdict| verdict.liveness_skip_reason())
                .unwrap_or("liveness check skipped");
            Some((Style::Notice, with_run_count(summary.totals.impossible, reason)))
        }
        ScenarioStatus::Held if summary.omitted_probes() > 0 => {
            let unfinished = summary.only.as_ref().and_then(|verdict| verdict.omitted_probe());
            let text = unfinished
                .map_or("liveness probe omitted".to_owned(), |reason| format!("not probed: {reason}"));
            Some((Style::Notice, with_run_count(summary.omitted_probes(), &text)))
        }
        ScenarioStatus::Held if summary.wanted < subject.seeds.count() => {
            Some((Style::Notice, format!("{} of these seeds ran", format_number(summary.totals.runs))))
        }
        ScenarioStatus::Held => expected_violation(subject).map(|text| (Style::Good, text)),
        ScenarioStatus::Refused => None,
    }
}

pub(crate) fn expected_violation(subject: &Subject) -> Option<String> {
    let plan = subject.scenario.plan(subject.seeds.first());
    let violated =
        |expect: &Expect| if let Expect::Violates(property) = expect { Some(*property) } else { None };
    let property = plan.expect.iter().find_map(violated)?;
    Some(format!("violates {}, as expected", property.name()))
}
