//! Counters over all runs, and the number of scenarios with each result.
//!
//! A run in which nothing happened proves nothing. So the report also names the markers that were never reached.

use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use whitewater_campaign::summary::{Standing, Summary, Totals};
use whitewater_check::markers::Marker;

/// The markers that the first line of the totals counts, with their nouns.
const COUNTED: [(Marker, &str); 4] = [
    (Marker::LeaderElected, "leader"),
    (Marker::Crashes, "crash"),
    (Marker::Restarts, "restart"),
    (Marker::Truncated, "truncation"),
];

/// The number of scenarios with each result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// All scenarios.
    pub scenarios: usize,
    /// Scenarios in which everything held.
    pub held: usize,
    /// Scenarios with an unexpected violation.
    pub violated: usize,
    /// Scenarios with an unmet expectation.
    pub unmet: usize,
    /// Scenarios with a seed whose two runs differ.
    pub differing: usize,
    /// Scenarios that the system cannot run.
    pub skipped: usize,
    /// Scenarios that were interrupted and held so far.
    pub unfinished: usize,
}

impl Tally {
    /// Counts the results of these summaries.
    #[must_use]
    pub fn of<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Self {
        Self::count(summaries.into_iter().map(Summary::standing))
    }

    /// The same, with the `min_runs` of each scenario.
    pub(crate) fn of_results(results: &[(&Subject, &Summary)]) -> Self {
        Self::count(results.iter().map(|(subject, summary)| summary.judged(&subject.scenario).standing()))
    }

    fn count(standings: impl Iterator<Item = Standing>) -> Self {
        let mut tally = Self::default();
        for standing in standings {
            tally.scenarios += 1;
            *match standing {
                Standing::Held => &mut tally.held,
                Standing::Violated => &mut tally.violated,
                Standing::Unmet => &mut tally.unmet,
                Standing::Differs => &mut tally.differing,
                Standing::Refused => &mut tally.skipped,
                Standing::Unfinished => &mut tally.unfinished,
            } += 1;
        }
        tally
    }

    /// The counts as one line.
    #[must_use]
    pub fn line(&self) -> Page {
        let mut page = Page::new();
        page.add(
            Style::Strong,
            format!("{}: {} passed", counted(self.scenarios as u64, "scenario"), self.held),
        );
        for (style, count, what) in [
            (Style::Bad, self.violated + self.unmet + self.differing, "failed"),
            (Style::Notice, self.skipped, "skipped"),
            (Style::Notice, self.unfinished, "unfinished"),
        ] {
            if count > 0 {
                page.plain(", ").add(style, format!("{count} {what}"));
            }
        }
        page.end_line();
        page
    }
}

/// Adds up all totals.
#[must_use]
pub fn sum<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Totals {
    let mut totals = Totals::default();
    summaries.into_iter().for_each(|summary| totals.merge(&summary.totals));
    totals
}

/// The result of the determinism check, if every run was repeated.
#[must_use]
pub fn repeated(summaries: &[Summary]) -> Page {
    determinism(sum(summaries).runs, summaries.iter().map(|summary| summary.differing).sum())
}

/// The result of repeating this many runs. Empty if there were none.
pub(crate) fn determinism(runs: u64, differing: u64) -> Page {
    let (mut page, all) = (Page::new(), counted(runs, "run"));
    match differing {
        _ if runs == 0 => return page,
        0 => page.plain(format!("Determinism check passed ({all})")),
        _ => page.add(Style::Bad, format!("Determinism check failed ({} of {all})", grouped(differing))),
    };
    page.end_line();
    page
}

/// What happened over all runs, on one or a few lines.
#[must_use]
pub fn seen(totals: &Totals) -> Page {
    let mut main = vec![counted(totals.runs, "run"), counted(totals.commits, "client command")];
    main.extend(COUNTED.map(|(marker, noun)| plural(totals.markers.count(marker), noun)));
    main.push(counted(totals.faults, "fault"));
    main.push(counted(totals.steps, "step"));
    let rest = totals.markers.iter().filter(|(marker, _)| !COUNTED.iter().any(|(other, _)| other == marker));
    let mut page = listed("Total:   ", main);
    page.append(faults("Faults:  ", totals));
    page.append(listed(
        "Markers: ",
        rest.filter(|(_, count)| *count > 0).map(|(marker, count)| format!("{marker} {}", grouped(count))),
    ));
    page.append(reached(totals)).append(no_progress(totals));
    page
}

/// The number of faults of each kind, after a label. Empty if there were none.
pub(crate) fn faults(label: &str, totals: &Totals) -> Page {
    listed(
        label,
        totals.faults_by_kind().map(|(family, count)| format!("{} {}", family.name(), grouped(count))),
    )
}

/// Says that every marker was reached, or lists those that were not.
fn reached(totals: &Totals) -> Page {
    let never: Vec<String> = totals
        .markers
        .iter()
        .filter(|(_, count)| *count == 0)
        .map(|(marker, _)| marker.to_string())
        .collect();
    let mut page = Page::new();
    match never.is_empty() {
        true => page.add(Style::Good, format!("All {} markers reached", Marker::COUNT)).end_line(),
        false => page.append(listed("Never reached: ", never)),
    };
    page
}

/// Counts the runs whose cluster did not recover, if there are any.
fn no_progress(totals: &Totals) -> Page {
    let Totals { runs, stalled, impossible, .. } = *totals;
    let mut page = Page::new();
    if stalled > 0 || impossible > 0 {
        let (stalled, excused, runs) = (grouped(stalled), grouped(impossible), counted(runs, "run"));
        page.plain(format!("Liveness checks: {stalled} failed and {excused} skipped in {runs}")).end_line();
    }
    page
}

/// A number with its noun, whose plural may end in -es.
fn plural(count: u64, noun: &str) -> String {
    match noun.ends_with('h') && count != 1 {
        true => format!("{} {noun}es", grouped(count)),
        false => counted(count, noun),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::family::Family;

    #[test]
    fn the_last_line_names_only_what_there_is() {
        let tally = Tally { scenarios: 12, held: 12, ..Tally::default() };
        assert_eq!(tally.line().to_string(), "12 scenarios: 12 passed\n");
        let tally = Tally { scenarios: 8, held: 6, violated: 1, skipped: 1, ..Tally::default() };
        assert_eq!(tally.line().to_string(), "8 scenarios: 6 passed, 1 failed, 1 skipped\n");
        assert_eq!(
            Tally { scenarios: 1, held: 1, ..Tally::default() }.line().to_string(),
            "1 scenario: 1 passed\n"
        );
    }

    #[test]
    fn totals_hide_nothing() {
        let mut totals = Totals { runs: 2, commits: 1_000, ..Totals::default() };
        totals.markers.add(Marker::Crashes);
        totals.markers.add(Marker::SplitVote);
        totals.families[Family::Ring as usize] = 1_000;
        let text = seen(&totals).to_string();
        assert!(
            text.starts_with(
                "Total:   2 runs, 1,000 client commands, 0 leaders, 1 crash, 0 restarts, 0 truncations,"
            ),
            "{text}"
        );
        assert!(text.contains("\nFaults:  ring 1,000\n"), "{text}");
        assert!(text.contains("Markers: split_vote 1\n") && text.contains("write_torn,"), "{text}");
        assert!(text.contains("\nNever reached: leader_elected, two_leaders, stale_candidate,"), "{text}");
        assert_eq!(plural(2, "crash"), "2 crashes");
    }

    #[test]
    fn it_is_said_when_every_marker_was_reached() {
        let mut totals = Totals { runs: 1, ..Totals::default() };
        Marker::ALL.into_iter().for_each(|marker| totals.markers.add(marker));
        assert_eq!(reached(&totals).to_string(), "All 22 markers reached\n");
    }

    #[test]
    fn runs_without_progress_are_counted() {
        let said = |runs, impossible, stalled| {
            no_progress(&Totals { runs, impossible, stalled, ..Totals::default() }).to_string()
        };
        assert_eq!(said(200, 0, 0), "");
        assert_eq!(said(5_000, 3, 0), "Liveness checks: 0 failed and 3 skipped in 5,000 runs\n");
        assert_eq!(said(200, 0, 2), "Liveness checks: 2 failed and 0 skipped in 200 runs\n");
    }
}
