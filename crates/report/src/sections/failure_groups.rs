//! The failures of a campaign as text: groups of failing runs, saved failures and hangs.
//!
//! By default, each violated property has one heading, and only the worst failure is explained.

use crate::sections::exemptions::{group_hint, hint_line};
use crate::sections::explanation::explanation_table;
use crate::sections::failure::{ScenarioFailures, TraceMode};
use crate::sections::headline::{
    Severity, UNMET_HEADING, adds_information, detail, fail_line, group_facts, heading, replay_line,
    short_heading, worst_last,
};
use crate::sections::scenario::{Verbosity, result};
use crate::sections::scenario_line::Columns;
use crate::sections::shrunk::{origin, summary_text};
use crate::sections::totals::determinism_line;
use crate::subject::{Subject, quoted};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::verdict::ExpectationResult;

#[doc(hidden)]
pub use crate::compat::failure_groups::*;

/// A failure saved by an earlier campaign, and the result of replaying it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetriedFailure {
    /// The file name of the capsule.
    pub capsule: String,
    /// The path of the capsule.
    pub path: String,
    /// The property that it violated.
    pub property: Property,
    /// The result of the replay.
    pub fate: RetryResult,
}

/// The result of replaying a saved failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RetryResult {
    /// It still fails.
    Fails,
    /// The failure no longer reproduces.
    Fixed,
    /// The system does not support the run, for the given reason.
    Refused(String),
}

impl RetryResult {
    /// The name of this result.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Fails => "fails",
            Self::Fixed => "fixed",
            Self::Refused(_) => "refused",
        }
    }
}

/// A run with a step that did not return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HungRun {
    /// The path of the scenario file.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The path of a scenario file for this run alone, if it could be written.
    pub file: Option<String>,
}

/// The part of the report about one scenario.
#[must_use]
pub fn scenario_section(
    subject: &Subject,
    summary: &Summary,
    groups: &[FailureGroup],
    columns: Columns,
    quiet: bool,
) -> StyledText {
    let verbosity = if quiet { Verbosity::Quiet } else { Verbosity::Normal };
    let mut output = result(subject, summary, columns, TraceMode::Nothing, verbosity);
    output.append(worst_last(failure_sections(&[(subject, summary)], groups, &[], &BTreeMap::new(), !quiet)));
    output
}

/// The failures of these scenarios. With `verbose`, every group is explained.
pub(crate) fn failure_sections(
    results: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    saved: &[RetriedFailure],
    capsule_seeds: &BTreeMap<String, u64>,
    verbose: bool,
) -> Vec<(Severity, StyledText)> {
    let (mut failures, mut candidates, shows_name) = (Vec::new(), Vec::new(), results.len() > 1);
    for &(subject, summary) in results {
        let scenario_groups: Vec<&FailureGroup> =
            groups.iter().filter(|group| group.scenario == subject.file).collect();
        let scenario = ScenarioFailures { subject, summary, shows_name };
        failures.extend(scenario.cross_run_failures().chain(ungrouped_failures(&scenario, &scenario_groups)));
        candidates.extend(scenario_groups.into_iter().map(|group| RepresentativeGroup {
            subject,
            group,
            capsule_seed: group.capsule.as_ref().and_then(|path| capsule_seeds.get(path)).copied(),
            shows_name,
            similar: Vec::new(),
            also_violated: BTreeSet::new(),
        }));
    }
    candidates.sort_by_key(|example| {
        (Reverse(example.severity()), example.group.story.lines.is_empty(), example.steps())
    });
    let mut examples: Vec<RepresentativeGroup<'_>> = Vec::new();
    for example in candidates {
        match examples.iter_mut().find(|existing| !verbose && existing.represents(example.group)) {
            Some(existing) => existing.similar.push(example.group),
            None => examples.push(example),
        }
    }
    if let Some(worst) = examples.first_mut() {
        let failed = results.iter().filter(|(_, summary)| summary.violated > 0);
        worst.also_violated = failed.flat_map(|(_, summary)| summary.found.keys().copied()).collect();
    }
    for (rank, example) in examples.iter().enumerate().rev() {
        let is_brief = rank > 0 && !verbose && !example.group.is_unmet_expectation();
        failures.push((
            example.severity(),
            if is_brief { example.summary_text() } else { example.full_text(saved, verbose) },
        ));
    }
    failures
}

/// Formats the failures that belong to no group, each with its lowest seed.
fn ungrouped_failures(
    scenario: &ScenarioFailures<'_>,
    groups: &[&FailureGroup],
) -> Vec<(Severity, StyledText)> {
    let mut failures = Vec::new();
    for (expectation, count) in scenario
        .summary
        .missed_by
        .iter()
        .filter(|(expectation, _)| !groups.iter().any(|group| group.covers(expectation)))
    {
        let mut output = fail_line(UNMET_HEADING, &scenario.scope(count.runs));
        output.append(detail(format!("expected: {}", ExpectationResult::title_of(expectation))));
        output.append(replay_line(&scenario.subject.rerun_command(count.seed, "")));
        failures.push((Severity::Expectation, output));
    }
    // A violation has no group if its rerun, which writes the capsule, was interrupted or passed.
    if scenario.summary.violated > 0 && groups.iter().all(|group| group.property == Property::Progress) {
        for (property, count) in &scenario.summary.found {
            let mut output = fail_line(&heading(*property), &scenario.scope(count.runs));
            output.append(replay_line(&scenario.subject.rerun_command(count.seed, "")));
            failures.push((Severity::from_property(*property), output));
        }
    }
    failures
}

/// The seeds that failed, and how many more there are.
pub(crate) fn failing_seeds(summary: &Summary) -> StyledText {
    let omitted = (summary.violated + summary.unmet).saturating_sub(summary.failing.len() as u64);
    let omitted = (omitted > 0).then(|| format!("and {} more (see --keep-going)", format_number(omitted)));
    labeled_list("     failing seeds: ", summary.failing.iter().map(u64::to_string).chain(omitted))
}

/// A failure group that is displayed on behalf of the larger groups with the same heading.
struct RepresentativeGroup<'a> {
    subject: &'a Subject,
    group: &'a FailureGroup,
    /// The seed that found the failure in the group's capsule, if that is known.
    capsule_seed: Option<u64>,
    similar: Vec<&'a FailureGroup>,
    /// For the worst failure, every violated property, so that one suggested waiver covers them all.
    also_violated: BTreeSet<Property>,
    /// Whether the heading names the scenario.
    shows_name: bool,
}

impl RepresentativeGroup<'_> {
    fn severity(&self) -> Severity {
        if self.group.is_unmet_expectation() {
            Severity::Expectation
        } else {
            Severity::from_property(self.group.property)
        }
    }

    fn steps(&self) -> u32 {
        self.group.shrunk.as_ref().map_or(self.group.step, |shrunk| shrunk.to.steps)
    }

    fn represents(&self, other: &FailureGroup) -> bool {
        let group = self.group;
        (group.property, &group.system, &group.bug) == (other.property, &other.system, &other.bug)
            && !group.is_unmet_expectation()
            && !other.is_unmet_expectation()
    }

    fn scope(&self) -> String {
        let groups = || self.similar.iter().chain([&self.group]);
        let runs = pluralize(groups().map(|group| u128::from(group.runs)).sum::<u128>(), "run");
        match groups().map(|group| &group.scenario).collect::<BTreeSet<_>>().len() {
            _ if !self.shows_name => runs,
            1 => format!("{runs} of {}", self.subject.name),
            scenarios => format!("{runs} of {scenarios} scenarios"),
        }
    }

    /// Formats the command that opens the capsule with `subcommand` or, without a capsule, reruns the
    /// seed.
    fn command_lines(&self, subcommand: &str) -> StyledText {
        let capsule_command =
            |capsule: &String| format!("{} {subcommand} {}", self.subject.asked.program, quoted(capsule));
        let mut output = StyledText::new();
        if !self.similar.is_empty() {
            let count = pluralize(self.similar.len() as u64, "more variant");
            output.add(Style::Dim, format!("  ({count} of this failure: see -v)")).end_line();
        }
        let command = self
            .group
            .capsule
            .as_ref()
            .map_or_else(|| self.subject.rerun_command(self.group.seed, ""), capsule_command);
        output.append(hint_line(group_hint(self.group, self.also_violated.iter().copied())));
        output.append(replay_line(&command));
        output
    }

    fn summary_text(&self) -> StyledText {
        let mut output = fail_line(&short_heading(self.group.property), &self.scope());
        output.append(self.command_lines("why"));
        output
    }

    fn full_text(&self, saved: &[RetriedFailure], verbose: bool) -> StyledText {
        let FailureGroup { property, trail, seed, capsule, shrunk, story: explanation, .. } = self.group;
        let is_violation = !self.group.is_unmet_expectation();
        let title = if is_violation { heading(*property) } else { UNMET_HEADING.to_owned() };
        let mut output = fail_line(&title, &self.scope());
        let facts = group_facts(self.group)
            .into_iter()
            .filter(|fact| verbose || adds_information(explanation, *property, fact));
        facts.for_each(|fact| _ = output.append(detail(fact)));
        // A smaller capsule from an earlier campaign may have replaced this run.
        let is_saved = saved
            .iter()
            .any(|failure| failure.fate == RetryResult::Fails && Some(&failure.path) == capsule.as_ref());
        let other_seed = self.capsule_seed.filter(|other| other != seed);
        output.append(
            match shrunk.as_ref().map(|shrunk| (shrunk.from.steps.into(), shrunk.to.steps.into())) {
                None if (is_saved || other_seed.is_some()) && !explanation.lines.is_empty() => {
                    let origin = match (self.capsule_seed, other_seed) {
                        (_, Some(other)) => format!("Seed {other}, saved earlier, fails like seed {seed}. "),
                        (Some(_), None) => format!("Seed {seed}. "),
                        (None, None) => String::new(),
                    };
                    detail(format!("{origin}Steps of the saved capsule:"))
                }
                None if explanation.lines.is_empty() => {
                    detail(format!("Seed {seed}. Failed at step {}.", format_number(self.group.step)))
                }
                steps => origin(*seed, steps, explanation),
            },
        );
        output.append(explanation_table(explanation));
        if verbose && is_violation {
            shrunk.iter().for_each(|shrunk| _ = output.append(summary_text(shrunk, *property)));
            output.append(labeled_list(
                "  Causal trail, latest first: ",
                trail.iter().map(|event| (*event).to_owned()),
            ));
        }
        output.append(self.command_lines("replay"));
        output
    }
}

/// Formats the results of replaying saved failures.
#[must_use]
pub fn retried_failures(program: &str, retried_failures: &[RetriedFailure]) -> StyledText {
    saved_failures(program, retried_failures, &BTreeMap::new())
}

/// Formats the results of replaying saved failures, with the `evidence` for each, keyed by capsule
/// file name.
#[must_use]
pub fn saved_failures(
    program: &str,
    retried: &[RetriedFailure],
    evidence: &BTreeMap<String, String>,
) -> StyledText {
    let mut output = StyledText::new();
    for RetriedFailure { capsule, path, fate, .. } in retried {
        let (style, label, result) = match fate {
            RetryResult::Fails => (Style::Bad, "FAIL", "still reproduces"),
            RetryResult::Fixed => (Style::Good, "PASS", "no longer reproduces"),
            RetryResult::Refused(reason) => (Style::Notice, "SKIP", reason.as_str()),
        };
        let result = evidence.get(capsule).map_or(result, String::as_str);
        output.add(style, label).plain(format!(" saved failure {capsule}: {result}")).end_line();
        if *fate == RetryResult::Fails {
            output.append(replay_line(&format!("{program} replay {}", quoted(path))));
        }
    }
    output
}

/// The runs with a step that did not return.
#[must_use]
pub fn hung(program: &str, hung: &[HungRun]) -> StyledText {
    let mut output = StyledText::new();
    for HungRun { scenario, seed, file } in hung {
        output.append(fail_line("system hung", &format!("seed {seed} of {scenario}: a step did not return")));
        let seed = format!(" --seed {seed}");
        let args = file.as_ref().map_or((scenario, seed.as_str()), |file| (file, ""));
        output.append(replay_line(&format!("{program} run {}{}", quoted(args.0), args.1)));
    }
    output
}

/// The result of the determinism check on a sample of the runs.
#[must_use]
pub fn determinism_summary<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> StyledText {
    let count = |(runs, differing): (u64, u64), summary: &Summary| {
        (runs + summary.repeated, differing + summary.differing)
    };
    let (runs, differing) = summaries.into_iter().fold((0, 0), count);
    determinism_line(runs, differing)
}
