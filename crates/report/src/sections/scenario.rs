//! Everything that is shown about one scenario: its trace if requested, its line, the measured values, and the
//! failures.

use crate::sections::failure::{Shown, blocks, drawn_as};
use crate::sections::measures;
use crate::sections::scenario_line::Columns;
use crate::sections::totals::faults;
use crate::subject::Subject;
use crate::text::format::grouped;
use crate::text::styled::{Page, Style, listed};
use crate::timeline::text::page;
use std::collections::BTreeMap;
use whitewater_campaign::summary::{Standing, Summary};
use whitewater_sim::verdict::{Measured, Verdict};

/// How much is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Talk {
    /// Only failures.
    Quiet,
    /// Also a line for each scenario.
    #[default]
    Normal,
    /// Also what was drawn for the run and the faults in it. Used if only one run was requested.
    Alone,
    /// Also the expectations, the properties that could not be observed or are waived, and the digest.
    Verbose,
}

/// Everything about a scenario, as far as `shown` and `talk` allow.
#[must_use]
pub fn entry(subject: &Subject, summary: &Summary, columns: Columns, shown: Shown, talk: Talk) -> Page {
    let mut page = Page::new();
    let held = summary.standing() == Standing::Held;
    if let (true, Some(verdict)) = (held, &summary.only) {
        page.append(trace(subject, verdict, shown));
    }
    if talk > Talk::Quiet || !held {
        page.append(columns.line(subject, summary));
    }
    if talk > Talk::Quiet {
        page.append(measures::lines(&summary.measures));
    }
    if talk >= Talk::Alone {
        page.append(faults("         faults  ", &summary.totals));
        // The text about a failed run already contains the drawn values.
        let failed = summary.violation.is_some() || summary.missed.is_some();
        let only = summary.only.iter().filter(|_| !failed);
        only.for_each(|verdict| _ = page.append(drawn_as("         drawn  ", verdict)));
    }
    if talk == Talk::Verbose && summary.totals.runs > 0 {
        page.append(expected(summary));
    }
    page.append(blocks(subject, summary, shown));
    page
}

/// The trace of a run that held.
fn trace(subject: &Subject, verdict: &Verdict, shown: Shown) -> Page {
    match shown {
        Shown::All(form) => page(&verdict.trace, &subject.timeline(verdict.seed), form, "").1,
        Shown::LastLines | Shown::Story | Shown::Nothing => Page::new(),
    }
}

/// The expectations with their results, the properties that could not be observed or are waived, and the digest.
fn expected(summary: &Summary) -> Page {
    let mut page = Page::new();
    let mut line = |text: String| _ = page.plain(format!("         {text}")).end_line();
    let bounds: BTreeMap<usize, Measured> = summary.bounded().collect();
    match &summary.only {
        Some(verdict) => verdict.expected.iter().enumerate().for_each(|(place, expected)| {
            let alone = !expected.over_seeds || bounds.contains_key(&place);
            let remark = if alone { "" } else { "   (judged over many seeds)" };
            line(format!("{}   measured {}{remark}", expected.what, expected.measured));
        }),
        None => summary.expectations.iter().for_each(|((place, what), fared)| match bounds.get(place) {
            Some(bound) => line(format!("{what}   measured {}", bound.measured)),
            None => {
                let (met, all) = (grouped(fared.met), grouped(fared.met + fared.unmet));
                line(format!("{what}   met in {met} of {all}"));
            }
        }),
    }
    for (label, properties) in [("not observed", &summary.not_observed), ("waived", &summary.waived)] {
        let titles = properties.iter().map(|property| property.title().to_owned());
        page.append(listed(&format!("         {label}: "), titles));
    }
    page.add(Style::Dim, format!("         digest {:#018x}", summary.digest)).end_line();
    page
}
