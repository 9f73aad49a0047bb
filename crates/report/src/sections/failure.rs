//! Formats the failures of a scenario. Each failure ends with the command that reproduces it.

use crate::sections::exemptions::{expected_violation_hint, hint_line, waiver_hint};
use crate::sections::explanation;
use crate::sections::headline::{
    Severity, UNMET_EXPECTATION_HEADING, detail_line, fail_line, heading_for_details, join_by_severity,
    named_violation, replay_line, short_property_heading, suite_requirement, unmet_expectation_lines,
    unmet_run_heading, violation_detail_lines, violation_fail_lines,
};
use crate::sections::shrunk::scenario_seed_caption;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, Wrap, labeled_list};
use crate::timeline::excerpt::{TraceExcerpt, last_log_lines};
use crate::timeline::trace::{LogSource, TRACE_COLUMN_HEADINGS, TraceStyle, lines, styled_trace};
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::why::Explanation;
use whitewater_check::finding::InvariantViolation;
use whitewater_check::property::Property;
use whitewater_scenario::measure::MeasureBound;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Verdict};

/// How much of a failing run's trace the text report prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceMode {
    /// No trace.
    Nothing,
    /// Only the failure's explanation. If there is no explanation, the last lines of the trace.
    Story,
    /// The trace lines of the steps involved in the violation, and the last lines before it, without
    /// routine events such as heartbeats.
    LastLines,
    /// Every trace record that the run kept, in short or full form.
    All(TraceStyle),
}

/// Formats one section of text for each failure of a scenario. Empty if the scenario passed.
#[must_use]
pub fn failure_sections(subject: &Subject, summary: &Summary, trace_mode: TraceMode) -> StyledText {
    all_failure_sections(&[(subject, summary)], trace_mode)
}

/// Formats one section of text for each failure of the given scenarios, with the most severe last.
#[must_use]
pub fn all_failure_sections(results: &[(&Subject, &Summary)], trace_mode: TraceMode) -> StyledText {
    failure_sections_with_logs(results, trace_mode, &|_, _| NodeLog::default())
}

/// Like [`all_failure_sections`], with the nodes' log lines in the traces.
#[must_use]
pub fn failure_sections_with_logs(
    results: &[(&Subject, &Summary)],
    trace_mode: TraceMode,
    log_source: LogSource<'_>,
) -> StyledText {
    let mut failures = Vec::new();
    for &(subject, summary) in results {
        let scenario = ScenarioFailures { subject, summary, shows_scenario_name: results.len() > 1 };
        failures.extend(scenario.cross_run_failures());
        failures.extend(
            summary
                .missed
                .iter()
                .map(|verdict| scenario.unmet_expectations_section(verdict, trace_mode, log_source)),
        );
        failures.extend(
            summary
                .violation
                .iter()
                .filter_map(|verdict| scenario.violation_section(verdict, trace_mode, log_source)),
        );
    }
    join_by_severity(failures)
}

/// The failures of one scenario.
pub(crate) struct ScenarioFailures<'a> {
    pub(crate) subject: &'a Subject,
    pub(crate) summary: &'a Summary,
    /// Whether failure headings include the scenario's name.
    pub(crate) shows_scenario_name: bool,
}

impl ScenarioFailures<'_> {
    /// Formats the end of a failure heading, such as `3 runs of basic`. The run count is omitted if
    /// only one run was requested, and the scenario name if only one scenario was tested.
    pub(crate) fn run_count_suffix(&self, runs: u64) -> String {
        match (self.summary.wanted > 1, self.shows_scenario_name) {
            (true, true) => format!("{} of {}", pluralize(runs, "run"), self.subject.name),
            (true, false) => pluralize(runs, "run"),
            (false, true) => format!("in {}", self.subject.name),
            (false, false) => String::new(),
        }
    }

    fn violation_section(
        &self,
        verdict: &Verdict,
        trace_mode: TraceMode,
        log_source: LogSource<'_>,
    ) -> Option<(Severity, StyledText)> {
        let (first_violation, empty_explanation) = (verdict.violations().next()?, Explanation::default());
        let explanation = self.summary.explanations.get(&verdict.seed).unwrap_or(&empty_explanation);
        let runs = self.summary.found.get(&first_violation.property).map_or(1, |count| count.runs);
        let named = named_violation(self.subject, verdict)?;
        let mut output = violation_fail_lines(named, first_violation, &self.run_count_suffix(runs));
        output.append(violation_detail_lines(
            first_violation,
            if trace_mode == TraceMode::LastLines { &empty_explanation } else { explanation },
        ));
        // Omit unmet expectations in two cases. A safety violation ends the run before the expectations
        // can be met. A capsule (saved failing run) replays one seed, but inherits expectations that
        // were written for many seeds.
        if verdict.violation.is_none() && self.subject.scenario.recorded_failure().is_none()
            || verdict.expects_violation()
        {
            output.append(unmet_expectations(verdict));
        }
        for result in verdict.expected.iter().filter(|result| result.held) {
            if let ExpectationKind::Violation(expected) = result.kind()
                && expected != first_violation.property
            {
                let expected = expected.name();
                let unexpected = first_violation.property.name();
                output.append(detail_line(format!(
                    "{expected} is violated as expected, but the scenario does not expect a violation of {unexpected}"
                )));
            }
        }
        output
            .append(scenario_seed_caption(&self.subject.scenario, verdict.seed, explanation))
            .append(explanation::explanation_table(explanation));
        output
            .append(self.other_violations(verdict, trace_mode))
            .append(explanation::required_faults(explanation, first_violation.property));
        if trace_mode != TraceMode::Story || explanation.lines.is_empty() {
            output.append(random_parameters(verdict)).append(trace_text(
                self.subject,
                verdict,
                trace_mode,
                log_source,
            ));
        } else if first_violation.property == Property::Panicked {
            let lines = last_log_lines(&verdict.trace, &log_source(self.subject, verdict), first_violation);
            output.append(titled_trace_lines(
                &format!("Last log lines of {}", first_violation.at.node),
                &lines,
            ));
        }
        let violated = verdict.violations().map(|violation| violation.property);
        output.append(hint_line(expected_violation_hint(self.subject, first_violation.property, violated)));
        output.append(hint_line(waiver_hint(first_violation.property, self.summary.found.keys().copied())));
        output.append(replay_line(&self.subject.reproduce_command(verdict.seed)));
        Some((Severity::from_property(first_violation.property), output))
    }

    /// Lists the violated properties other than the first. If the scenario has several runs, the list
    /// covers all runs. Otherwise it gives the step of each further violation in `verdict`.
    fn other_violations(&self, verdict: &Verdict, trace_mode: TraceMode) -> StyledText {
        let (mut output, first_property) =
            (StyledText::new(), verdict.violations().next().map(|violation| violation.property));
        if self.summary.wanted > 1 {
            for (property, count) in
                self.summary.found.iter().filter(|(property, _)| Some(**property) != first_property)
            {
                let (runs, title) = (pluralize(count.runs, "run"), short_property_heading(*property));
                output.append(detail_line(format!("Also in {runs} (first seed {}): {title}", count.seed)));
            }
            return output;
        }
        let shown =
            [first_property, named_violation(self.subject, verdict).map(|violation| violation.property)];
        for InvariantViolation { finding: violation, count } in verdict
            .invariant_violations
            .iter()
            .filter(|invariant| !shown.contains(&Some(invariant.finding.property)))
        {
            let step = format_number(violation.at.step);
            let title =
                heading_for_details(violation.property, violation.facts.iter().map(|fact| &fact.text))
                    .unwrap_or_else(|| short_property_heading(violation.property));
            let repeat_count_suffix =
                if *count > 1 { format!(", {} times", format_number(*count)) } else { String::new() };
            output.append(detail_line(format!("Also at step {step}: {title}{repeat_count_suffix}")));
            let details = violation.facts.iter().filter(|_| trace_mode == TraceMode::LastLines);
            details.for_each(|violation_detail| {
                _ = output.append(detail_line(format!("  {}", violation_detail.text)))
            });
        }
        output
    }

    fn unmet_expectations_section(
        &self,
        verdict: &Verdict,
        trace_mode: TraceMode,
        log_source: LogSource<'_>,
    ) -> (Severity, StyledText) {
        let empty_explanation = Explanation::default();
        let explanation = self.summary.explanations.get(&verdict.seed).unwrap_or(&empty_explanation);
        let stall = verdict.unexpected_stall();
        let severity = if stall.is_some() { Severity::Liveness } else { Severity::Expectation };
        let title = unmet_run_heading(verdict);
        let stalled_runs = self.summary.missed_by.get(&ExpectationKey::from(ExpectationKind::Recovery));
        let stalled_runs =
            stalled_runs.map_or(self.summary.totals.stalled.min(self.summary.unmet), |count| count.runs);
        let runs = if stall.is_some() { stalled_runs } else { self.summary.unmet };
        let mut output = fail_line(&title, &self.run_count_suffix(runs));
        output.append(suite_requirement(self.subject, verdict.unmet()).map(detail_line).unwrap_or_default());
        output.append(unmet_expectation_lines(verdict));
        output
            .append(scenario_seed_caption(&self.subject.scenario, verdict.seed, explanation))
            .append(explanation::explanation_table(explanation));
        // The example need not have missed what the other runs have. If it has stalled, the heading counts only stalls.
        let is_shown = |key: &ExpectationKey| match stall {
            Some(_) => self.summary.wanted == 1 || key.kind() == ExpectationKind::Recovery,
            None => {
                verdict.unmet().any(|result| result.what == *key) && self.summary.missed_by[key].runs == runs
            }
        };
        for (key, count) in self.summary.missed_by.iter().filter(|(key, _)| !is_shown(key)) {
            let (runs, title) = (pluralize(count.runs, "run"), key.title());
            output.append(detail_line(format!("Not met in {runs} (first seed {}): {title}", count.seed)));
        }
        if trace_mode != TraceMode::Story {
            output.append(random_parameters(verdict));
        }
        if matches!(trace_mode, TraceMode::All(_)) {
            output.append(trace_text(self.subject, verdict, trace_mode, log_source));
        }
        output.append(replay_line(&self.subject.reproduce_command(verdict.seed)));
        (severity, output)
    }

    /// Formats the failures that only show across runs: unmet expectations over all seeds, and
    /// nondeterminism.
    pub(crate) fn cross_run_failures(&self) -> impl Iterator<Item = (Severity, StyledText)> {
        let divergence_sections =
            self.summary.difference.iter().map(|divergence| self.nondeterminism_section(divergence));
        self.unmet_cross_seed_section().into_iter().chain(divergence_sections)
    }

    fn unmet_cross_seed_section(&self) -> Option<(Severity, StyledText)> {
        let misses = describe_overall_misses(self.subject, self.summary);
        if misses.is_empty() {
            return None;
        }
        let title = if self.summary.wanted > 1 {
            "expectation over all seeds not met"
        } else {
            UNMET_EXPECTATION_HEADING
        };
        let mut output = fail_line(title, &self.run_count_suffix(self.summary.totals.runs));
        for OverallMiss { sentence, worst_run, .. } in misses {
            output.append(detail_line(sentence));
            if let Some((text, command)) = worst_run {
                output
                    .plain(format!("    {text}: "))
                    .add_with_wrap(Style::Plain, Wrap::Whole, command)
                    .end_line();
            }
        }
        output.append(replay_line(&self.subject.rerun_all_command()));
        Some((Severity::Expectation, output))
    }

    fn nondeterminism_section(&self, divergence: &Difference) -> (Severity, StyledText) {
        let (first_digest, second_digest) = divergence.digests;
        let mut output =
            fail_line("system is nondeterministic", &self.run_count_suffix(self.summary.differing));
        output.append(detail_line(describe_divergence(divergence)));
        output.append(detail_line(format!("Digests: {first_digest:#018x} and {second_digest:#018x}")));
        output.append(detail_line(
            "Common causes: hash map iteration, the wall clock, unseeded random numbers.",
        ));
        output.append(replay_line(&self.subject.rerun_command(divergence.seed, "--twice")));
        if divergence.step.is_none() && self.summary.wanted > 1 && self.subject.tested_system().is_external {
            output.append(detail_line(
                "If that passes, the program shares state between runs or between `slots`.",
            ));
        }
        (Severity::Nondeterminism, output)
    }
}

/// An expectation that the runs together do not meet, although none of them has failed because of it.
pub(crate) struct OverallMiss {
    pub(crate) key: ExpectationKey,
    pub(crate) sentence: String,
    /// Names the run that is furthest from a bound, if there are several, and gives the command that shows it. That run
    /// alone may pass.
    pub(crate) worst_run: Option<(String, String)>,
}

pub(crate) fn describe_overall_misses(subject: &Subject, summary: &Summary) -> Vec<OverallMiss> {
    let measurements = &summary.measures;
    let worst_run = |bound: MeasureBound| {
        let run = measurements.worst_run(bound.statistic()).filter(|_| summary.wanted > 1)?;
        let percentile =
            if bound.percent < 100 { format!("a p{} of ", bound.percent) } else { String::new() };
        let text =
            format!("worst is seed {}, with {percentile}{}", run.seed, bound.measure.format_value(run.value));
        Some((text, subject.rerun_command(run.seed, "")))
    };
    let describe = |(key, bound): (ExpectationKey, Option<(MeasureBound, ExpectationResult)>)| match bound {
        Some((bound, result)) => {
            OverallMiss { key, sentence: result.sentence(), worst_run: worst_run(bound) }
        }
        None => {
            let sentence = format!("no run met `{key}`; this coverage goal may need more seeds");
            OverallMiss { key, sentence, worst_run: None }
        }
    };
    summary.evaluate(&subject.scenario).overall_misses().map(describe).collect()
}

/// Describes where two runs with the same seed diverge.
pub(crate) fn describe_divergence(divergence: &Difference) -> String {
    let outcome = match divergence.step {
        Some(step) => format!("diverge at step {}", format_number(step)),
        None => "end with different digests".to_owned(),
    };
    format!("two runs of seed {} {outcome}", divergence.seed)
}

/// Formats one line for each expectation that the run did not meet.
fn unmet_expectations(verdict: &Verdict) -> StyledText {
    let mut output = StyledText::new();
    verdict.unmet().for_each(|expectation| _ = output.append(detail_line(expectation.sentence())));
    output
}

fn random_parameters(verdict: &Verdict) -> StyledText {
    random_parameters_with_label("  Drawn values: ", verdict)
}

/// Lists the randomly drawn parameter values of a run after `label`.
pub(crate) fn random_parameters_with_label(label: &str, verdict: &Verdict) -> StyledText {
    let format_parameter = |(path, value): &(String, String)| match value.strip_suffix(" off") {
        Some(faults) if path.ends_with(".swarm") => format!("{path} disabled ({faults})"),
        Some(_) | None => format!("{path} = {value}"),
    };
    labeled_list(label, verdict.drawn.iter().map(format_parameter))
}

/// Formats the whole trace, or the excerpt around the first violation.
fn trace_text(
    subject: &Subject,
    verdict: &Verdict,
    trace_mode: TraceMode,
    log_source: LogSource<'_>,
) -> StyledText {
    if trace_mode == TraceMode::Nothing {
        return StyledText::new();
    }
    let log = log_source(subject, verdict);
    if let TraceMode::All(style) = trace_mode {
        let (line_count, lines) =
            styled_trace(&verdict.trace, &subject.timeline(verdict.seed), &log, style, "  ");
        let mut output = StyledText::new();
        if line_count > 0 {
            output.add(Style::Dim, format!("  Trace ({}):", pluralize(line_count as u64, "line"))).end_line();
        }
        output.append(lines);
        return output;
    }
    let TraceExcerpt { violating_step_lines: violating_steps, preceding_lines: last_lines, node_names } =
        violation_excerpt(subject, verdict, &log);
    let count_text = pluralize(last_lines.len() as u64, "line");
    let nodes_suffix =
        if node_names.is_empty() { String::new() } else { format!(" for {node_names} and the cluster") };
    let mut output = titled_trace_lines("Trace of the violating steps", &violating_steps);
    let title = format!("Last {count_text}{nodes_suffix}, without routine messages");
    output.append(titled_trace_lines(&title, &last_lines));
    output
}

/// Formats trace lines below a title and the column headings. Empty if there are no lines.
fn titled_trace_lines(title: &str, lines: &[String]) -> StyledText {
    let mut output = StyledText::new();
    if !lines.is_empty() {
        output.add(Style::Dim, format!("  {title}:\n  {TRACE_COLUMN_HEADINGS}")).end_line();
    }
    lines.iter().for_each(|line| _ = output.append(detail_line(line)));
    output
}

fn violation_excerpt(subject: &Subject, verdict: &Verdict, log: &NodeLog) -> TraceExcerpt {
    TraceExcerpt::new(&verdict.trace, &subject.timeline(verdict.seed), log, verdict.violations().next())
}

/// Returns the trace lines that `trace_mode` selects, as plain text.
pub(crate) fn trace_lines(subject: &Subject, verdict: &Verdict, trace_mode: TraceMode) -> Vec<String> {
    match trace_mode {
        TraceMode::Nothing => Vec::new(),
        TraceMode::All(style) => lines(&verdict.trace, &subject.timeline(verdict.seed), style),
        TraceMode::LastLines | TraceMode::Story => {
            let TraceExcerpt { violating_step_lines: violating_steps, preceding_lines: last_lines, .. } =
                violation_excerpt(subject, verdict, &NodeLog::default());
            [violating_steps, last_lines].concat()
        }
    }
}
