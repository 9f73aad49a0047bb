//! Counters over all runs, and the number of scenarios with each result.
//!
//! A run in which nothing happened proves nothing. So the report also names the markers that were never reached.

use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use whitewater_campaign::summary::{ScenarioStatus, Summary, Totals};
use whitewater_check::markers::Marker;

#[doc(hidden)]
pub use crate::compat::totals::*;

/// The markers that the first line of the totals counts, with their nouns.
const HEADLINE_MARKERS: [(Marker, &str); 4] = [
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
    /// The number of scenarios that passed.
    pub held: usize,
    /// Scenarios with an unexpected violation.
    pub violated: usize,
    /// Scenarios with an unmet expectation.
    pub unmet: usize,
    /// Scenarios with a seed whose two runs differ.
    pub differing: usize,
    /// Scenarios that the system cannot run.
    pub skipped: usize,
    /// The number of scenarios that were interrupted without having failed.
    pub unfinished: usize,
}

impl Tally {
    /// Counts the results of these summaries.
    #[must_use]
    pub fn of<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Self {
        Self::count(summaries.into_iter().map(Summary::status))
    }

    /// Like [`Self::of`], but takes the `min_runs` of each scenario into account.
    pub(crate) fn of_results(results: &[(&Subject, &Summary)]) -> Self {
        Self::count(results.iter().map(|(subject, summary)| summary.evaluate(&subject.scenario).status()))
    }

    fn count(standings: impl Iterator<Item = ScenarioStatus>) -> Self {
        let mut tally = Self::default();
        for standing in standings {
            tally.scenarios += 1;
            *match standing {
                ScenarioStatus::Held => &mut tally.held,
                ScenarioStatus::Violated => &mut tally.violated,
                ScenarioStatus::Unmet => &mut tally.unmet,
                ScenarioStatus::Differs => &mut tally.differing,
                ScenarioStatus::Refused => &mut tally.skipped,
                ScenarioStatus::Unfinished => &mut tally.unfinished,
            } += 1;
        }
        tally
    }

    /// The counts as one line.
    #[must_use]
    pub fn line(&self) -> StyledText {
        let mut output = StyledText::new();
        output.add(
            Style::Strong,
            format!("{}: {} passed", pluralize(self.scenarios as u64, "scenario"), self.held),
        );
        for (style, count, label) in [
            (Style::Bad, self.violated + self.unmet + self.differing, "failed"),
            (Style::Notice, self.skipped, "skipped"),
            (Style::Notice, self.unfinished, "unfinished"),
        ] {
            if count > 0 {
                output.plain(", ").add(style, format!("{count} {label}"));
            }
        }
        output.end_line();
        output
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
pub fn determinism_summary(summaries: &[Summary]) -> StyledText {
    determinism_line(sum(summaries).runs, summaries.iter().map(|summary| summary.differing).sum())
}

/// The result of repeating this many runs. Empty if there were none.
pub(crate) fn determinism_line(runs: u64, differing: u64) -> StyledText {
    let (mut output, total) = (StyledText::new(), pluralize(runs, "run"));
    match differing {
        _ if runs == 0 => return output,
        0 => output.plain(format!("Determinism check passed ({total})")),
        _ => output
            .add(Style::Bad, format!("Determinism check failed ({} of {total})", format_number(differing))),
    };
    output.end_line();
    output
}

/// Formats the totals over all runs: counters, faults, coverage markers and liveness checks.
#[must_use]
pub fn totals_text(totals: &Totals) -> StyledText {
    let mut main = vec![pluralize(totals.runs, "run"), pluralize(totals.commits, "client command")];
    main.extend(HEADLINE_MARKERS.map(|(marker, noun)| plural(totals.markers.count(marker), noun)));
    main.push(pluralize(totals.faults, "fault"));
    main.push(pluralize(totals.steps, "step"));
    let other_markers = totals
        .markers
        .iter()
        .filter(|(marker, _)| !HEADLINE_MARKERS.iter().any(|(other, _)| other == marker));
    let mut output = labeled_list("Total:   ", main);
    output.append(faults("Faults:  ", totals));
    output.append(labeled_list(
        "Markers: ",
        other_markers
            .filter(|(_, count)| *count > 0)
            .map(|(marker, count)| format!("{marker} {}", format_number(count))),
    ));
    output.append(marker_coverage(totals)).append(liveness_summary(totals));
    output
}

/// The number of faults of each kind, after a label. Empty if there were none.
pub(crate) fn faults(label: &str, totals: &Totals) -> StyledText {
    labeled_list(
        label,
        totals.faults_by_kind().map(|(family, count)| format!("{} {}", family.name(), format_number(count))),
    )
}

/// Says that every marker was reached, or lists those that were not.
fn marker_coverage(totals: &Totals) -> StyledText {
    let unreached: Vec<String> = totals
        .markers
        .iter()
        .filter(|(_, count)| *count == 0)
        .map(|(marker, _)| marker.to_string())
        .collect();
    let mut output = StyledText::new();
    match unreached.is_empty() {
        true => output.add(Style::Good, format!("All {} markers reached", Marker::COUNT)).end_line(),
        false => output.append(labeled_list("Never reached: ", unreached)),
    };
    output
}

/// Counts the runs whose cluster did not recover, if there are any.
fn liveness_summary(totals: &Totals) -> StyledText {
    let Totals { runs, stalled, impossible, .. } = *totals;
    let mut output = StyledText::new();
    if stalled > 0 || impossible > 0 {
        let (stalled, skipped, runs) =
            (format_number(stalled), format_number(impossible), pluralize(runs, "run"));
        output.plain(format!("Liveness checks: {stalled} failed and {skipped} skipped in {runs}")).end_line();
    }
    output
}

/// A number with its noun, whose plural may end in -es.
fn plural(count: u64, noun: &str) -> String {
    match noun.ends_with('h') && count != 1 {
        true => format!("{} {noun}es", format_number(count)),
        false => pluralize(count, noun),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::family::Family;

    #[test]
    fn tally_line_omits_zero_counts() {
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
    fn totals_list_counters_faults_and_unreached_markers() {
        let mut totals = Totals { runs: 2, commits: 1_000, ..Totals::default() };
        totals.markers.add(Marker::Crashes);
        totals.markers.add(Marker::SplitVote);
        totals.families[Family::Ring as usize] = 1_000;
        let text = totals_text(&totals).to_string();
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
    fn full_marker_coverage_is_reported() {
        let mut totals = Totals { runs: 1, ..Totals::default() };
        Marker::ALL.into_iter().for_each(|marker| totals.markers.add(marker));
        assert_eq!(marker_coverage(&totals).to_string(), "All 22 markers reached\n");
    }

    #[test]
    fn liveness_summary_counts_failed_and_skipped_checks() {
        let summary = |runs, impossible, stalled| {
            liveness_summary(&Totals { runs, impossible, stalled, ..Totals::default() }).to_string()
        };
        assert_eq!(summary(200, 0, 0), "");
        assert_eq!(summary(5_000, 3, 0), "Liveness checks: 0 failed and 3 skipped in 5,000 runs\n");
        assert_eq!(summary(200, 0, 2), "Liveness checks: 2 failed and 0 skipped in 200 runs\n");
    }
}
