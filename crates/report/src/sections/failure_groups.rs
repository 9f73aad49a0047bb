//! Formats the failures of a campaign as text: groups of similar failing runs, failures saved by
//! earlier campaigns, and hung runs.
//!
//! By default, each violated property gets one heading, and only the most severe failure is explained.

use crate::sections::exemptions::{expected_violation_hint, hint_line, waiver_hint};
use crate::sections::explanation::explanation_table;
use crate::sections::failure::{ScenarioFailures, TraceMode};
use crate::sections::headline::{
    FailureSection, Severity, UNMET_EXPECTATION_HEADING, detail_line, fail_line, failure_group_details,
    failure_name, heading_for_details, is_invariant, join_by_severity, property_heading, replay_line,
    should_print_detail, suite_requirement, unmet_heading,
};
use crate::sections::scenario::{Verbosity, scenario_result};
use crate::sections::scenario_line::Columns;
use crate::sections::shrunk::{seed_caption, summary_text};
use crate::sections::totals::determinism_line;
use crate::subject::{Subject, shell_quote};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::capacity_heading;
use whitewater_sim::verdict::ExpectationKind;

/// A failure saved by an earlier campaign, and the result of replaying it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetriedFailure {
    /// The file name of the capsule (saved failing run).
    pub capsule: String,
    /// The path of the capsule file that holds the saved failing run.
    pub path: String,
    /// The property that the saved run violated.
    pub property: Property,
    /// The result of replaying the saved failure.
    pub fate: RetryResult,
}

/// The result of replaying a saved failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RetryResult {
    /// The saved failure still reproduces.
    Fails,
    /// The failure no longer reproduces.
    Fixed,
    /// The system under test cannot replay the saved run. The string gives the reason.
    Refused(String),
}

impl RetryResult {
    /// Returns the lowercase name of the variant: `fails`, `fixed` or `refused`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Fails => "fails",
            Self::Fixed => "fixed",
            Self::Refused(_) => "refused",
        }
    }
}

/// A run that hung: a call into the system under test never returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HungRun {
    /// The path of the scenario file.
    pub scenario: String,
    /// The seed of the hung run.
    pub seed: u64,
    /// The path of a scenario file that reproduces only the hung run. `None` if the file could not be
    /// written.
    pub file: Option<String>,
}

/// Formats the report section of one scenario: its result line, followed by its failures.
#[must_use]
pub fn scenario_section(
    subject: &Subject,
    summary: &Summary,
    groups: &[FailureGroup],
    columns: Columns,
    quiet: bool,
) -> StyledText {
    let verbosity = if quiet { Verbosity::Quiet } else { Verbosity::Normal };
    let mut output = scenario_result(subject, summary, columns, TraceMode::Nothing, verbosity);
    output.append(join_by_severity(failure_sections(
        &[(subject, summary)],
        groups,
        &[],
        &BTreeMap::new(),
        !quiet,
    )));
    output
}

/// Formats the failures of the given scenarios. With `verbose`, every failure group is explained,
/// not only the most severe one.
pub(crate) fn failure_sections(
    results: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    retried_failures: &[RetriedFailure],
    capsule_seeds: &BTreeMap<String, u64>,
    verbose: bool,
) -> Vec<FailureSection> {
    let (mut failures, mut candidates, shows_scenario_name) = (Vec::new(), Vec::new(), results.len() > 1);
    for &(subject, summary) in results {
        let scenario_groups: Vec<&FailureGroup> =
            groups.iter().filter(|group| group.scenario == subject.id()).collect();
        let scenario = ScenarioFailures { subject, summary, shows_scenario_name };
        let ungrouped = scenario.cross_run_failures().chain(ungrouped_failures(&scenario, &scenario_groups));
        failures.extend(ungrouped.map(FailureSection::from));
        candidates.extend(scenario_groups.into_iter().map(|group| RepresentativeGroup {
            subject,
            group,
            capsule_seed: group.capsule.as_ref().and_then(|path| capsule_seeds.get(path)).copied(),
            shows_scenario_name,
            similar_groups: Vec::new(),
            violated_properties: BTreeSet::new(),
        }));
    }
    candidates.sort_by_key(|representative| {
        (
            Reverse(representative.severity()),
            representative.group.explanation.lines.is_empty(),
            representative.step_count(),
        )
    });
    let mut representatives: Vec<RepresentativeGroup<'_>> = Vec::new();
    for representative in candidates {
        match representatives
            .iter_mut()
            .find(|existing| !verbose && existing.is_same_failure_as(representative.group))
        {
            Some(existing) => existing.similar_groups.push(representative.group),
            None => representatives.push(representative),
        }
    }
    if let Some(most_severe) = representatives.first_mut() {
        let failed_scenarios = results.iter().filter(|(_, summary)| summary.violated > 0);
        most_severe.violated_properties =
            failed_scenarios.flat_map(|(_, summary)| summary.found.keys().copied()).collect();
    }
    for (rank, representative) in representatives.iter().enumerate().rev() {
        let is_brief = rank > 0 && !verbose && !representative.group.is_unmet_expectation();
        let text = if is_brief {
            representative.text_without_explanation()
        } else {
            representative.text_with_explanation(retried_failures, verbose)
        };
        let capsule = representative.group.capsule.clone();
        failures.push(FailureSection { severity: representative.severity(), text, capsule });
    }
    failures
}

/// Formats the failures that belong to no failure group. Each is shown with the lowest seed that
/// reproduces it.
fn ungrouped_failures(
    scenario: &ScenarioFailures<'_>,
    groups: &[&FailureGroup],
) -> Vec<(Severity, StyledText)> {
    let mut failures = Vec::new();
    for (expectation, count) in
        scenario.summary.missed_by.iter().filter(|(expectation, _)| {
            !groups.iter().any(|group| group.reports_unmet_expectation(expectation))
        })
    {
        let mut output = fail_line(UNMET_EXPECTATION_HEADING, &scenario.run_count_suffix(count.runs));
        output.append(detail_line(format!("expected: {}", expectation.title())));
        // A campaign saves a storm or a livelock, so that has a group.
        if expectation.kind() == ExpectationKind::Termination {
            output.append(detail_line(
                "a run that is out of memory is not saved; shorten `run_for` or reduce the load",
            ));
        }
        output.append(replay_line(&scenario.subject.rerun_command(count.seed, "")));
        failures.push((Severity::Expectation, output));
    }
    // A campaign creates a failure group when it reruns a failing seed to save it to a file. If that
    // rerun was interrupted or passed, the violation has no group.
    if scenario.summary.violated > 0 && groups.iter().all(|group| group.property == Property::Progress) {
        for (property, count) in &scenario.summary.found {
            let mut output = fail_line(&property_heading(*property), &scenario.run_count_suffix(count.runs));
            output.append(replay_line(&scenario.subject.rerun_command(count.seed, "")));
            failures.push((Severity::from_property(*property), output));
        }
    }
    failures
}

/// Lists the failing seeds that the summary kept, followed by the number of further failing seeds.
pub(crate) fn failing_seeds(summary: &Summary) -> StyledText {
    let omitted_count = (summary.violated + summary.unmet).saturating_sub(summary.failing.len() as u64);
    let omitted_seeds_note =
        (omitted_count > 0).then(|| format!("and {} more (see --keep-going)", format_number(omitted_count)));
    labeled_list("     failing seeds: ", summary.failing.iter().map(u64::to_string).chain(omitted_seeds_note))
}

/// The failure group that is printed to represent all groups with the same property, system and
/// planted bug. Groups with an explanation and fewer steps are preferred.
struct RepresentativeGroup<'a> {
    subject: &'a Subject,
    group: &'a FailureGroup,
    /// The seed that originally produced the group's capsule (saved failing run), if known.
    capsule_seed: Option<u64>,
    similar_groups: Vec<&'a FailureGroup>,
    /// Every property that any run violated, so that one suggested `--waive` flag can cover them all.
    /// Set only for the most severe failure.
    violated_properties: BTreeSet<Property>,
    /// Whether the failure heading includes the scenario's name.
    shows_scenario_name: bool,
}

impl RepresentativeGroup<'_> {
    fn severity(&self) -> Severity {
        if self.group.is_unmet_expectation() {
            Severity::Expectation
        } else {
            Severity::from_property(self.group.property)
        }
    }

    fn step_count(&self) -> u32 {
        self.group.shrunk.as_ref().map_or(self.group.step, |shrink_summary| shrink_summary.to.steps)
    }

    /// Returns true if `other` violates the same property with the same system and planted bug.
    /// Groups of unmet expectations never match.
    fn is_same_failure_as(&self, other: &FailureGroup) -> bool {
        let group = self.group;
        let capacity_failure = |group: &FailureGroup| capacity_heading(group.facts.first()?);
        (group.property, &group.system, &group.bug) == (other.property, &other.system, &other.bug)
            && capacity_failure(group) == capacity_failure(other)
            && !group.is_unmet_expectation()
            && !other.is_unmet_expectation()
    }

    fn heading_suffix(&self) -> String {
        let groups = || self.similar_groups.iter().chain([&self.group]);
        let runs = pluralize(groups().map(|group| u128::from(group.runs)).sum::<u128>(), "run");
        match groups().map(|group| &group.scenario).collect::<BTreeSet<_>>().len() {
            _ if !self.shows_scenario_name => runs,
            1 => format!("{runs} of {}", self.subject.name),
            scenario_count => format!("{runs} of {scenario_count} scenarios"),
        }
    }

    /// Formats any hints, then the command that reproduces the failure. The command runs `subcommand` on
    /// the group's capsule (saved failing run), or reruns the seed if the group has no capsule.
    fn hints_and_replay_command(&self, subcommand: &str) -> StyledText {
        let capsule_command = |capsule_path: &String| {
            format!("{} {subcommand} {}", self.subject.asked.program, shell_quote(capsule_path))
        };
        let mut output = StyledText::new();
        if !self.similar_groups.is_empty() {
            let count = pluralize(self.similar_groups.len() as u64, "more variant");
            output.add(Style::Dim, format!("  ({count} of this failure: see -v)")).end_line();
        }
        let command = self
            .group
            .capsule
            .as_ref()
            .map_or_else(|| self.subject.rerun_command(self.group.seed, ""), capsule_command);
        let violated = self.violated_properties.iter().copied();
        output.append(hint_line(expected_violation_hint(self.subject, self.group.property, violated)));
        output.append(hint_line(waiver_hint(self.group.property, self.violated_properties.iter().copied())));
        output.append(replay_line(&command));
        output
    }

    fn text_without_explanation(&self) -> StyledText {
        let heading = failure_name(self.group.property, &self.group.facts);
        let mut output = fail_line(&heading, &self.heading_suffix());
        output.append(self.hints_and_replay_command("why"));
        output
    }

    fn text_with_explanation(&self, retried_failures: &[RetriedFailure], verbose: bool) -> StyledText {
        let FailureGroup { property, trail: causal_trail, shrunk: shrink_summary, explanation, .. } =
            self.group;
        let is_violation = !self.group.is_unmet_expectation();
        let title = if is_violation {
            heading_for_details(*property, &self.group.facts).unwrap_or_else(|| property_heading(*property))
        } else {
            unmet_heading(&self.group.unmet)
        };
        let mut output = fail_line(&title, &self.heading_suffix());
        let missed = || self.group.unmet.iter();
        let requirement = suite_requirement(self.subject, missed()).filter(|_| !is_violation);
        let replaced = missed().filter(|result| requirement.is_some() && !verbose && is_invariant(result));
        let replaced = Vec::from_iter(replaced.map(|result| result.sentence()));
        output.append(requirement.map(detail_line).unwrap_or_default());
        let details = failure_group_details(self.group)
            .into_iter()
            .filter(|detail_text| !replaced.contains(detail_text))
            .filter(|detail_text| verbose || should_print_detail(explanation, *property, detail_text));
        for text in details {
            let without_heading =
                capacity_heading(&text).and_then(|heading| text[heading.len()..].strip_prefix(": "));
            output.append(detail_line(without_heading.unwrap_or(&text)));
        }
        output.append(explanation_caption(self.group, self.capsule_seed, retried_failures));
        output.append(explanation_table(explanation));
        if verbose && is_violation {
            shrink_summary.iter().for_each(|summary| _ = output.append(summary_text(summary, *property)));
            output.append(labeled_list(
                "  Causal trail, latest first: ",
                causal_trail.iter().map(|event| (*event).to_owned()),
            ));
        }
        output.append(self.hints_and_replay_command("replay"));
        output
    }
}

/// Says which run a group's explanation describes. `capsule_seed` is the seed that first found its capsule's failure.
pub(crate) fn explanation_caption(
    group: &FailureGroup,
    capsule_seed: Option<u64>,
    retried_failures: &[RetriedFailure],
) -> StyledText {
    let FailureGroup { seed, capsule: capsule_path, shrunk: shrink_summary, explanation, .. } = group;
    // The explanation may describe a different run: if an earlier campaign saved a shorter run with
    // the same failure, that capsule was kept instead of this group's run.
    let saved_by_earlier_campaign = retried_failures
        .iter()
        .any(|failure| failure.fate == RetryResult::Fails && Some(&failure.path) == capsule_path.as_ref());
    let differing_saved_seed = capsule_seed.filter(|capsule_seed| capsule_seed != seed);
    match shrink_summary.as_ref().map(|summary| (summary.from.steps.into(), summary.to.steps.into())) {
        None if (saved_by_earlier_campaign || differing_saved_seed.is_some())
            && !explanation.lines.is_empty() =>
        {
            let seed_prefix = match (capsule_seed, differing_saved_seed) {
                (_, Some(saved_seed)) => {
                    format!("Seed {saved_seed}, saved earlier, fails like seed {seed}. ")
                }
                (Some(_), None) => format!("Seed {seed}. "),
                (None, None) => String::new(),
            };
            detail_line(format!("{seed_prefix}Steps of the saved capsule:"))
        }
        // A stall or an unmet expectation has no step that failed.
        None if explanation.lines.is_empty() && group.property == Property::Progress => {
            detail_line(format!("Seed {seed}."))
        }
        None if explanation.lines.is_empty() => {
            detail_line(format!("Seed {seed}. Failed at step {}.", format_number(group.step)))
        }
        step_counts => seed_caption(*seed, step_counts, explanation),
    }
}

/// Formats the results of replaying saved failures.
#[must_use]
pub fn retried_failures(program: &str, failures: &[RetriedFailure]) -> StyledText {
    saved_failures(program, failures, &BTreeMap::new())
}

/// Formats the results of replaying saved failures. `descriptions` maps a saved failure's file name to
/// a description of its replay, which replaces the default text.
#[must_use]
pub fn saved_failures(
    program: &str,
    failures: &[RetriedFailure],
    descriptions: &BTreeMap<String, String>,
) -> StyledText {
    let mut output = StyledText::new();
    for RetriedFailure { capsule: file_name, path, fate: retry_result, .. } in failures {
        let (style, label, default_description) = match retry_result {
            RetryResult::Fails => (Style::Bad, "FAIL", "still reproduces"),
            RetryResult::Fixed => (Style::Good, "PASS", "no longer reproduces"),
            RetryResult::Refused(reason) => (Style::Notice, "SKIP", reason.as_str()),
        };
        let description = descriptions.get(file_name).map_or(default_description, String::as_str);
        output.add(style, label).plain(format!(" saved failure {file_name}: {description}")).end_line();
        if *retry_result == RetryResult::Fails {
            output.append(replay_line(&format!("{program} replay {}", shell_quote(path))));
        }
    }
    output
}

/// Formats a failure for each hung run, with the command that reproduces the hang.
#[must_use]
pub fn hung_run_sections(program: &str, hung_runs: &[HungRun]) -> StyledText {
    let mut output = StyledText::new();
    for HungRun { scenario, seed, file } in hung_runs {
        output.append(fail_line("system hung", &format!("seed {seed} of {scenario}: a step did not return")));
        let seed_flag = format!(" --seed {seed}");
        let args = file.as_ref().map_or((scenario, seed_flag.as_str()), |file| (file, ""));
        output.append(replay_line(&format!("{program} run {}{}", shell_quote(args.0), args.1)));
    }
    output
}

/// Formats the result of the determinism check, which repeats a sample of the runs and compares them.
#[must_use]
pub fn determinism_summary<'a>(summaries: impl IntoIterator<Item = &'a Summary>) -> StyledText {
    let add_counts = |(runs, diverged): (u64, u64), summary: &Summary| {
        (runs + summary.repeated, diverged + summary.differing)
    };
    let (repeated_runs, diverged_runs) = summaries.into_iter().fold((0, 0), add_counts);
    determinism_line(repeated_runs, diverged_runs)
}
