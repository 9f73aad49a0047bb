//! Formats counters summed over all runs, and the number of scenarios with each result.
//!
//! A run that exercises nothing passes trivially, so the totals also list the coverage markers
//! (notable events, such as a split vote) that no run reached.

use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::summary::{ScenarioStatus, Summary, Totals};
use whitewater_check::markers::{Marker, all_markers};
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Action, AdminRequest, Interference, LinkEffect};

/// The notable events (coverage markers) that the `Total:` line counts, each with its printed noun.
const TOTAL_LINE_EVENTS: [(Marker, &str); 4] = [
    (Marker::LeaderElected, "leader"),
    (Marker::Crashes, "crash"),
    (Marker::Restarts, "restart"),
    (Marker::Truncated, "truncation"),
];

/// The number of scenarios with each result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The total number of scenarios.
    pub scenarios: usize,
    /// The number of scenarios that passed.
    pub held: usize,
    /// The number of scenarios in which a run unexpectedly violated a property.
    pub violated: usize,
    /// The number of scenarios that did not meet one of their `expect` assertions.
    pub unmet: usize,
    /// The number of nondeterministic scenarios, in which two runs of the same seed differed.
    pub differing: usize,
    /// The number of scenarios that were skipped because the system under test does not support them.
    pub skipped: usize,
    /// The number of scenarios that were interrupted without having failed.
    pub unfinished: usize,
}

impl Tally {
    /// Counts the results of these summaries.
    #[must_use]
    pub fn of<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Self {
        Self::from_statuses(summaries.into_iter().map(Summary::status))
    }

    /// Like [`Self::of`], but an expectation over all seeds counts as unmet only once its scenario has
    /// finished `min_runs` runs.
    pub(crate) fn from_scenario_results(results: &[(&Subject, &Summary)]) -> Self {
        Self::from_statuses(
            results.iter().map(|(subject, summary)| summary.evaluate(&subject.scenario).status()),
        )
    }

    fn from_statuses(statuses: impl Iterator<Item = ScenarioStatus>) -> Self {
        let mut tally = Self::default();
        for status in statuses {
            tally.scenarios += 1;
            *match status {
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

    /// Formats the counts as one line, such as `8 scenarios: 6 passed, 1 failed, 1 skipped`.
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

/// Adds up the run totals of all given summaries.
#[must_use]
pub fn sum_totals<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> Totals {
    let mut totals = Totals::default();
    summaries.into_iter().for_each(|summary| totals.merge(&summary.totals));
    totals
}

/// Formats the result of the determinism check for a campaign that ran every seed twice.
#[must_use]
pub fn determinism_summary(summaries: &[Summary]) -> StyledText {
    determinism_line(sum_totals(summaries).runs, summaries.iter().map(|summary| summary.differing).sum())
}

/// Formats the result of the determinism check: `runs` runs were repeated, and `diverged_runs` of those
/// gave a different result. Empty if no run was repeated.
pub(crate) fn determinism_line(runs: u64, diverged_runs: u64) -> StyledText {
    let (mut output, runs_text) = (StyledText::new(), pluralize(runs, "run"));
    match diverged_runs {
        _ if runs == 0 => return output,
        0 => output.plain(format!("Determinism check passed ({runs_text})")),
        _ => output.add(
            Style::Bad,
            format!("Determinism check failed ({} of {runs_text})", format_number(diverged_runs)),
        ),
    };
    output.end_line();
    output
}

/// Formats the totals over all runs: counters, faults, coverage markers and liveness checks.
#[must_use]
pub fn totals_text(totals: &Totals) -> StyledText {
    totals_of_scenarios(totals, &[])
}

/// Like [`totals_text`], with the faults named as in these scenarios.
pub(crate) fn totals_of_scenarios(totals: &Totals, subjects: &[Subject]) -> StyledText {
    let mut total_line_counts =
        vec![pluralize(totals.runs, "run"), pluralize(totals.commits, "client command")];
    total_line_counts.extend(
        TOTAL_LINE_EVENTS
            .map(|(coverage_marker, noun)| pluralize_with_es(totals.markers.count(coverage_marker), noun)),
    );
    total_line_counts.push(pluralize(totals.faults, "fault"));
    total_line_counts.push(pluralize(totals.steps, "step"));
    let other_event_counts = totals.markers.named_counts().filter(|(coverage_marker, _)| {
        !TOTAL_LINE_EVENTS.iter().any(|(total_line_event, _)| total_line_event.name() == *coverage_marker)
    });
    let mut output = labeled_list("Total:   ", total_line_counts);
    output.append(fault_counts_line("Faults:  ", totals, subjects));
    output.append(labeled_list(
        "Markers: ",
        other_event_counts
            .filter(|(_, count)| *count > 0)
            .map(|(coverage_marker, count)| format!("{coverage_marker} {}", format_number(count))),
    ));
    output.append(event_coverage_line(totals)).append(liveness_summary(totals));
    output
}

/// Formats `label` followed by the number of faults of each kind. Empty if no fault was injected.
/// A kind may cover several actions, so it gets the names of those that the scenarios have, as in `crash/kill 5`.
pub(crate) fn fault_counts_line(label: &str, totals: &Totals, subjects: &[Subject]) -> StyledText {
    let mut names_by_kind: BTreeMap<Family, BTreeSet<&str>> = BTreeMap::new();
    for subject in subjects {
        let plan = subject.scenario.plan(subject.seeds.first());
        for (kind, name) in plan.actions().filter_map(counted_as) {
            names_by_kind.entry(kind).or_default().insert(name);
        }
    }
    let describe = |(kind, count): (Family, u64)| {
        let names = names_by_kind.get(&kind).map(|names| Vec::from_iter(names.iter().copied()).join("/"));
        format!("{} {}", names.as_deref().unwrap_or(kind.name()), format_number(count))
    };
    labeled_list(label, totals.faults_by_kind().map(describe))
}

/// The kind of fault under which an action is counted, and its own name.
fn counted_as(action: &Action) -> Option<(Family, &'static str)> {
    let name = match action {
        Action::Administer(_, AdminRequest::ReplaceDisk) => return Some((Family::Wipe, "replace_disk")),
        Action::Administer(_, AdminRequest::SwapDisk) => return Some((Family::Wipe, "swap_disk")),
        Action::Restore(..) => "restore",
        Action::RestartWith(..) => "restart",
        Action::Upgrade(..) => "upgrade",
        Action::Intercept(_, interference) => match interference {
            Interference::Drop => "drop",
            Interference::Hold => "hold",
            Interference::Delay(_) => "delay",
            Interference::Duplicate(_) => "duplicate",
        },
        Action::Straggle(_) => "straggle",
        Action::DeliverCopy(_) => "deliver_copy",
        Action::CutQuorum(_) => "cut_quorum",
        Action::Throttle(_) => "throttle",
        Action::Links(fault) if matches!(fault.effect, LinkEffect::Slow(_)) => "slow_link",
        Action::SlowDisk(..) => "slow_disk",
        Action::Stop(_) => "stop",
        Action::Kill(_) => "kill",
        // These have the name of their kind.
        Action::Crash(_)
        | Action::CrashAfterEffects(..)
        | Action::Pause(_)
        | Action::Isolate(..)
        | Action::Partition(_)
        | Action::PartitionByRole(_)
        | Action::Halve
        | Action::Bridge(_)
        | Action::Ring
        | Action::Clog(..)
        | Action::Swizzle(_)
        | Action::Flap(..)
        | Action::Links(_)
        | Action::StallDisk(_)
        | Action::FailDisk(_)
        | Action::FillDisk(_)
        | Action::Damage(_)
        | Action::Wipe(..)
        | Action::Drift(..)
        | Action::Jump(..)
        | Action::Timeout(_) => action.fault_kind()?.name(),
        // These are not faults.
        Action::Restart(_)
        | Action::Resume(_)
        | Action::Heal
        | Action::Backup(_)
        | Action::Release
        | Action::Deliver(_)
        | Action::Heartbeat(_)
        | Action::Request(..)
        | Action::Ask(..)
        | Action::Administer(..)
        | Action::Quiet
        | Action::ElectAfterRareEvent
        | Action::Nothing => return None,
    };
    Some((action.fault_kind()?, name))
}

/// Formats a line that lists the notable events (coverage markers) that occurred in no run, or
/// says that all of them occurred.
fn event_coverage_line(totals: &Totals) -> StyledText {
    let unreached_events: Vec<String> = totals
        .markers
        .named_counts()
        .filter(|(_, count)| *count == 0)
        .map(|(coverage_marker, _)| coverage_marker.to_owned())
        .collect();
    let mut output = StyledText::new();
    match unreached_events.is_empty() {
        true => output.add(Style::Good, format!("All {} markers reached", all_markers().count())).end_line(),
        false => output.append(labeled_list("Never reached: ", unreached_events)),
    };
    output
}

/// Formats the numbers of failed and skipped liveness checks. Empty if both are zero.
fn liveness_summary(totals: &Totals) -> StyledText {
    let Totals { runs, stalled: stalled_runs, impossible: skipped_runs, .. } = *totals;
    let mut output = StyledText::new();
    if stalled_runs > 0 || skipped_runs > 0 {
        let (failed, skipped, runs) =
            (format_number(stalled_runs), format_number(skipped_runs), pluralize(runs, "run"));
        output.plain(format!("Recovery checks: {failed} failed and {skipped} skipped in {runs}")).end_line();
    }
    output
}

/// Formats a count with its noun. Unlike `pluralize`, adds "es" to a noun that ends in "h".
pub(crate) fn pluralize_with_es(count: u64, noun: &str) -> String {
    match noun.ends_with('h') && count != 1 {
        true => format!("{} {noun}es", format_number(count)),
        false => pluralize(count, noun),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_count_line_omits_results_with_zero_scenarios() {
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
    fn run_totals_list_counters_faults_and_unreached_coverage_markers() {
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
        assert_eq!(pluralize_with_es(2, "crash"), "2 crashes");
    }

    #[test]
    fn coverage_line_says_when_all_coverage_markers_were_reached() {
        let mut totals = Totals { runs: 1, ..Totals::default() };
        (0..all_markers().count()).for_each(|position| totals.markers.add_at(position, 1));
        assert_eq!(event_coverage_line(&totals).to_string(), "All 25 markers reached\n");
    }

    #[test]
    fn liveness_summary_counts_failed_and_skipped_checks() {
        let summary_for = |runs, skipped, stalled| {
            liveness_summary(&Totals { runs, impossible: skipped, stalled, ..Totals::default() }).to_string()
        };
        assert_eq!(summary_for(200, 0, 0), "");
        assert_eq!(summary_for(5_000, 3, 0), "Recovery checks: 0 failed and 3 skipped in 5,000 runs\n");
        assert_eq!(summary_for(200, 0, 2), "Recovery checks: 2 failed and 0 skipped in 200 runs\n");
    }
}
