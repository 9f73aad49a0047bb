//! The line of a scenario in a report: its result, its name and its seeds.

use crate::subject::Subject;
use crate::text::format::{counted, grouped, padded};
use crate::text::styled::{Flow, Page, Style, listed};
use unicode_width::UnicodeWidthStr;
use whitewater_campaign::summary::{Standing, Summary};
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
    pub fn line(self, subject: &Subject, summary: &Summary) -> Page {
        let (style, sign) = sign(summary.judged(&subject.scenario).standing());
        let mut page = Page::new();
        page.add(style, sign).plain(" ").plain(padded(&subject.name, self.name));
        if let (Some(why), Standing::Refused) = (&summary.refused, summary.standing()) {
            page.plain("  ").add(Style::Notice, why).end_line();
            return page;
        }
        page.plain(format!("  {}", subject.seeds()));
        if let Some((style, remark)) = remark(subject, summary) {
            let flow = if style == Style::Good { Flow::Spare } else { Flow::Words };
            page.plain(" ".repeat(self.seeds.saturating_sub(subject.seeds().width())));
            page.flowing(style, flow, format!("  {remark}"));
        }
        page.end_line();
        page
    }
}

/// The size of a scenario's runs.
pub(crate) fn counters(summary: &Summary) -> Page {
    let totals = &summary.totals;
    let counts = [
        nodes(summary.nodes),
        counted(totals.steps, "step"),
        counted(totals.markers.count(Marker::LeaderElected), "leader"),
        counted(totals.faults, "fault"),
        counted(totals.commits, "client command"),
    ];
    listed("     ", counts.into_iter().filter(|_| totals.runs > 0))
}

/// The label at the start of the line.
pub(crate) fn sign(standing: Standing) -> (Style, &'static str) {
    match standing {
        Standing::Held => (Style::Good, "PASS"),
        Standing::Unmet | Standing::Violated | Standing::Differs => (Style::Bad, "FAIL"),
        Standing::Refused => (Style::Notice, "SKIP"),
        Standing::Unfinished => (Style::Notice, "PART"),
    }
}

/// Returns true if a scenario failed.
pub(crate) fn has_failed(subject: &Subject, summary: &Summary) -> bool {
    matches!(
        summary.judged(&subject.scenario).standing(),
        Standing::Unmet | Standing::Violated | Standing::Differs
    )
}

fn nodes((fewest, most): (u8, u8)) -> String {
    match fewest == most {
        true => counted(fewest, "node"),
        // No run is done.
        false if fewest > most => counted(0_u8, "node"),
        false => format!("{fewest}-{most} nodes"),
    }
}

/// A remark about a scenario that did not simply pass.
fn remark(subject: &Subject, summary: &Summary) -> Option<(Style, String)> {
    let of_runs = |count: u64, what: &str| match summary.wanted {
        1 => what.to_owned(),
        _ => format!("{what} in {} of {}", grouped(count), counted(summary.totals.runs, "run")),
    };
    match summary.judged(&subject.scenario).standing() {
        Standing::Violated => Some((Style::Bad, of_runs(summary.violated + summary.unmet, "failed"))),
        Standing::Differs => Some((Style::Bad, of_runs(summary.differing, "nondeterministic"))),
        Standing::Unmet if summary.unmet > 0 => Some((Style::Bad, of_runs(summary.unmet, "failed"))),
        Standing::Unmet => Some((Style::Bad, "expectation over all seeds not met".to_owned())),
        Standing::Unfinished => {
            let (done, wanted) = (grouped(summary.totals.runs), counted(summary.wanted, "run"));
            Some((Style::Notice, format!("{done} of {wanted} finished")))
        }
        Standing::Held if summary.totals.impossible > 0 => {
            let excuse = summary
                .only
                .as_ref()
                .and_then(|verdict| verdict.excuse())
                .unwrap_or("liveness check skipped");
            Some((Style::Notice, of_runs(summary.totals.impossible, excuse)))
        }
        Standing::Held if summary.omitted_probes() > 0 => {
            let unfinished = summary.only.as_ref().and_then(|verdict| verdict.omitted_probe());
            let what =
                unfinished.map_or("liveness probe omitted".to_owned(), |what| format!("not probed: {what}"));
            Some((Style::Notice, of_runs(summary.omitted_probes(), &what)))
        }
        Standing::Held if summary.wanted < subject.seeds.count() => {
            Some((Style::Notice, format!("{} of these seeds ran", grouped(summary.totals.runs))))
        }
        Standing::Held => expected_violation(subject).map(|text| (Style::Good, text)),
        Standing::Refused => None,
    }
}

pub(crate) fn expected_violation(subject: &Subject) -> Option<String> {
    let plan = subject.scenario.plan(subject.seeds.first());
    let violated =
        |expect: &Expect| if let Expect::Violates(property) = expect { Some(*property) } else { None };
    let property = plan.expect.iter().find_map(violated)?;
    Some(format!("violates {}, as expected", property.name()))
}
