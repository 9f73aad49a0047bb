//! Everything that is shown about one scenario: its trace if requested, its line, the measured values, and the
//! failures.

use crate::sections::failure::{Shown, blocks, drawn_as};
use crate::sections::measures;
use crate::sections::scenario_line::{Columns, counters, has_failed};
use crate::sections::totals::faults;
use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use crate::timeline::text::{LogSource, trace_page};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{Standing, Summary};
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::{Measured, Verdict};

/// How much is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Talk {
    /// Only failures.
    Quiet,
    /// Also a line for each scenario.
    #[default]
    Normal,
    /// Like `Normal`, for a single scenario: its failure needs no line of its own.
    Alone,
    /// Also counters, measurements, drawn values, expectations, unchecked properties and the digest.
    Verbose,
}

impl Talk {
    /// The level for the flags `--quiet` and `--verbose`, and this number of scenarios.
    #[must_use]
    pub fn of(quiet: bool, verbose: bool, scenarios: usize) -> Self {
        match (quiet, verbose, scenarios) {
            (true, _, _) => Self::Quiet,
            (false, true, _) => Self::Verbose,
            (false, false, 1) => Self::Alone,
            (false, false, _) => Self::Normal,
        }
    }
}

/// Everything about a scenario, as far as `shown` and `talk` allow.
#[must_use]
pub fn entry(subject: &Subject, summary: &Summary, columns: Columns, shown: Shown, talk: Talk) -> Page {
    let mut page = result(subject, summary, columns, shown, talk);
    page.append(blocks(subject, summary, shown));
    page
}

/// Like [`entry`], without the failures.
#[must_use]
pub fn result(subject: &Subject, summary: &Summary, columns: Columns, shown: Shown, talk: Talk) -> Page {
    result_with_logs(subject, summary, columns, shown, talk, &|_, _| NodeLog::default())
}

/// Like [`result`], with the nodes' log lines in the trace.
#[must_use]
pub fn result_with_logs(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    shown: Shown,
    talk: Talk,
    logs: LogSource<'_>,
) -> Page {
    let mut page = Page::new();
    if let (Standing::Held, Some(verdict)) = (summary.judged(&subject.scenario).standing(), &summary.only) {
        page.append(trace(subject, verdict, shown, logs));
    }
    let has_line = match talk {
        Talk::Quiet => summary.standing() == Standing::Refused,
        Talk::Alone => !has_failed(subject, summary),
        Talk::Normal | Talk::Verbose => true,
    };
    if has_line {
        page.append(columns.line(subject, summary));
    }
    if talk == Talk::Verbose && summary.totals.runs > 0 {
        page.append(counters(summary)).append(faults("     faults: ", &summary.totals));
        page.append(measures::lines(&summary.measures));
        // A failure shows its own drawn values.
        let only = summary.only.iter().filter(|_| summary.violation.is_none() && summary.missed.is_none());
        only.for_each(|verdict| _ = page.append(drawn_as("     drawn values: ", verdict)));
        page.append(expected(subject, summary));
    }
    page
}

/// The trace of a run that passed.
fn trace(subject: &Subject, verdict: &Verdict, shown: Shown, logs: LogSource<'_>) -> Page {
    match shown {
        Shown::All(form) => {
            trace_page(&verdict.trace, &subject.timeline(verdict.seed), &logs(subject, verdict), form, "").1
        }
        Shown::LastLines | Shown::Story | Shown::Nothing => Page::new(),
    }
}

fn label(what: &str) -> String {
    // A verdict lists an omitted probe among its expectations, although no scenario expects one.
    let verb = if ExpectationKind::of(what) == ExpectationKind::ProbeOmitted { "" } else { "expect " };
    format!("{verb}{}", Measured::title_of(what))
}

/// The expectations with their results, the properties that could not be observed or are waived, and the digest.
fn expected(subject: &Subject, summary: &Summary) -> Page {
    let mut page = Page::new();
    let mut line = |text: String| _ = page.plain(format!("     {text}")).end_line();
    let bounds: BTreeMap<usize, Measured> = summary.bounded().collect();
    match &summary.only {
        Some(verdict) => verdict.expected.iter().enumerate().for_each(|(place, expected)| {
            let alone =
                !expected.over_seeds || bounds.contains_key(&place) || subject.scenario.judges_single_run();
            let remark = if alone { "" } else { " (needs more seeds)" };
            line(format!("{}: {}{remark}", label(&expected.what), expected.measured));
        }),
        None => summary.expectations.iter().for_each(|((place, what), fared)| match bounds.get(place) {
            Some(bound) => line(format!("expect {what}: {}", bound.measured)),
            None if ExpectationKind::of(what) == ExpectationKind::ProbeOmitted => {
                line(format!("{} in {}", label(what), counted(fared.met, "run")));
            }
            None => {
                let (met, all) = (grouped(fared.met), grouped(fared.met + fared.unmet));
                line(format!("{}: met in {met} of {all}", label(what)));
            }
        }),
    }
    for (label, properties) in [("not observed", &summary.not_observed), ("waived", &summary.waived)] {
        let titles = properties.iter().map(|property| property.name().to_owned());
        page.append(listed(&format!("     {label}: "), titles));
    }
    page.add(Style::Dim, format!("     digest {:#018x}", summary.digest)).end_line();
    page
}
