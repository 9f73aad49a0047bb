//! Formats the failures of a scenario. Each ends with a command that reproduces it.

use crate::sections::exemptions::{SLOW_HINT, hint_line, waiver_hint};
use crate::sections::explanation;
use crate::sections::headline::{
    Severity, UNMET_HEADING, detail, fact_lines, fail_line, heading, replay_line, short_heading, unmet_lines,
    worst_last,
};
use crate::sections::shrunk::origin_of;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use crate::timeline::excerpt::{Excerpt, last_log_lines};
use crate::timeline::trace::{HEADINGS, LogSource, TraceStyle, lines, styled_trace};
use whitewater_campaign::determinism::Difference;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::why::Explanation;
use whitewater_check::finding::InvariantViolation;
use whitewater_check::property::Property;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::failure::*;

/// How much of the trace is shown for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceMode {
    /// No trace.
    Nothing,
    /// No trace if there is an explanation, otherwise the last lines.
    Story,
    /// The violating steps and the last lines of the condensed trace.
    LastLines,
    /// The whole retained trace, in the given format.
    All(TraceStyle),
}

/// A block of text for each failure of a scenario. Empty if there is none.
#[must_use]
pub fn failure_sections(subject: &Subject, summary: &Summary, trace_mode: TraceMode) -> StyledText {
    all_failure_sections(&[(subject, summary)], trace_mode)
}

/// A block of text for each failure of these scenarios, with the worst last.
#[must_use]
pub fn all_failure_sections(results: &[(&Subject, &Summary)], trace_mode: TraceMode) -> StyledText {
    failure_sections_with_logs(results, trace_mode, &|_, _| NodeLog::default())
}

/// Like [`all_failure_sections`], with the nodes' log lines in the traces.
#[must_use]
pub fn failure_sections_with_logs(
    results: &[(&Subject, &Summary)],
    trace_mode: TraceMode,
    logs: LogSource<'_>,
) -> StyledText {
    let mut failures = Vec::new();
    for &(subject, summary) in results {
        let scenario = ScenarioFailures { subject, summary, shows_name: results.len() > 1 };
        failures.extend(scenario.cross_run_failures());
        failures
            .extend(summary.missed.iter().map(|verdict| scenario.unmet_section(verdict, trace_mode, logs)));
        failures.extend(
            summary
                .violation
                .iter()
                .filter_map(|verdict| scenario.violation_section(verdict, trace_mode, logs)),
        );
    }
    worst_last(failures)
}

/// The failures of one scenario.
pub(crate) struct ScenarioFailures<'a> {
    pub(crate) subject: &'a Subject,
    pub(crate) summary: &'a Summary,
    /// Whether headings name the scenario.
    pub(crate) shows_name: bool,
}

impl ScenarioFailures<'_> {
    /// Formats the number of failing runs and the scenario name for a heading. Each is omitted if there
    /// is only one.
    pub(crate) fn scope(&self, runs: u64) -> String {
        match (self.summary.wanted > 1, self.shows_name) {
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
        logs: LogSource<'_>,
    ) -> Option<(Severity, StyledText)> {
        let (first, empty) = (verdict.violations().next()?, Explanation::default());
        let explanation = self.summary.stories.get(&verdict.seed).unwrap_or(&empty);
        let runs = self.summary.found.get(&first.property).map_or(1, |count| count.runs);
        let mut output = fail_line(&heading(first.property), &self.scope(runs));
        output
            .append(fact_lines(first, if trace_mode == TraceMode::LastLines { &empty } else { explanation }));
        // Omit unmet expectations after a safety violation, which ends the run before they can be met,
        // and in a capsule, whose expectations were written for many seeds.
        if verdict.violation.is_none() && self.subject.scenario.recorded_failure().is_none()
            || verdict.expects_violation()
        {
            output.append(unmet_expectations(verdict));
        }
        output
            .append(origin_of(&self.subject.scenario, verdict.seed, explanation))
            .append(explanation::explanation_table(explanation));
        output
            .append(self.other_violations(verdict, trace_mode))
            .append(explanation::required_faults(explanation, first.property));
        if trace_mode != TraceMode::Story || explanation.lines.is_empty() {
            output.append(drawn_values(verdict)).append(trace(self.subject, verdict, trace_mode, logs));
        } else if first.property == Property::Panicked {
            let lines = last_log_lines(&verdict.trace, &logs(self.subject, verdict), first);
            output.append(titled_lines(&format!("Last log lines of {}", first.at.node), &lines));
        }
        output.append(hint_line(waiver_hint(first.property, self.summary.found.keys().copied())));
        output.append(replay_line(&self.subject.reproduce_command(verdict.seed)));
        Some((Severity::from_property(first.property), output))
    }

    /// The other properties that were violated: in any run, or in this one if it is the only one.
    fn other_violations(&self, verdict: &Verdict, trace_mode: TraceMode) -> StyledText {
        let (mut output, first) =
            (StyledText::new(), verdict.violations().next().map(|first| first.property));
        if self.summary.wanted > 1 {
            for (property, count) in
                self.summary.found.iter().filter(|(property, _)| Some(**property) != first)
            {
                let (runs, title) = (pluralize(count.runs, "run"), short_heading(*property));
                output.append(detail(format!("Also in {runs} (first seed {}): {title}", count.seed)));
            }
            return output;
        }
        for InvariantViolation { finding: violation, count } in
            verdict.early.iter().filter(|invariant| Some(invariant.finding.property) != first)
        {
            let (step, title) = (format_number(violation.at.step), short_heading(violation.property));
            let times = if *count > 1 { format!(", {} times", format_number(*count)) } else { String::new() };
            output.append(detail(format!("Also at step {step}: {title}{times}")));
            let facts = violation.facts.iter().filter(|_| trace_mode == TraceMode::LastLines);
            facts.for_each(|fact| _ = output.append(detail(format!("  {}", fact.text))));
        }
        output
    }

    fn unmet_section(
        &self,
        verdict: &Verdict,
        trace_mode: TraceMode,
        logs: LogSource<'_>,
    ) -> (Severity, StyledText) {
        let empty = Explanation::default();
        let explanation = self.summary.stories.get(&verdict.seed).unwrap_or(&empty);
        let (severity, title) = match &verdict.stalled {
            Some(stall) => (Severity::Liveness, heading(stall.property)),
            None => (Severity::Expectation, UNMET_HEADING.to_owned()),
        };
        let stalled = self.summary.totals.stalled.min(self.summary.unmet);
        let runs = if verdict.stalled.is_some() { stalled } else { self.summary.unmet };
        let mut output = fail_line(&title, &self.scope(runs));
        output.append(unmet_lines(verdict));
        output
            .append(origin_of(&self.subject.scenario, verdict.seed, explanation))
            .append(explanation::explanation_table(explanation));
        if trace_mode != TraceMode::Story {
            output.append(drawn_values(verdict));
        }
        if matches!(trace_mode, TraceMode::All(_)) {
            output.append(trace(self.subject, verdict, trace_mode, logs));
        }
        output.append(hint_line(verdict.stalled.as_ref().map(|_| SLOW_HINT.to_owned())));
        output.append(replay_line(&self.subject.reproduce_command(verdict.seed)));
        (severity, output)
    }

    /// Formats the failures that only show across runs: unmet expectations over all seeds, and
    /// nondeterminism.
    pub(crate) fn cross_run_failures(&self) -> impl Iterator<Item = (Severity, StyledText)> {
        let divergences =
            self.summary.difference.iter().map(|difference| self.nondeterminism_section(difference));
        self.unmet_over_seeds().into_iter().chain(divergences)
    }

    fn unmet_over_seeds(&self) -> Option<(Severity, StyledText)> {
        let results = self.summary.evaluate(&self.subject.scenario);
        let never_met = results
            .never_met()
            .map(|goal| format!("no run met `{goal}`; this coverage goal may need more seeds"));
        let bounds = results.bound_results().filter(|(_, bound)| !bound.held);
        let mut sentences = never_met.chain(bounds.map(|(_, bound)| bound.sentence())).peekable();
        sentences.peek()?;
        let title =
            if self.summary.wanted > 1 { "expectation over all seeds not met" } else { UNMET_HEADING };
        let mut output = fail_line(title, &self.scope(self.summary.totals.runs));
        sentences.for_each(|sentence| _ = output.append(detail(sentence)));
        output.append(replay_line(&self.subject.rerun_all_command()));
        Some((Severity::Expectation, output))
    }

    fn nondeterminism_section(&self, difference: &Difference) -> (Severity, StyledText) {
        let (first, second) = difference.digests;
        let mut output = fail_line("system is nondeterministic", &self.scope(self.summary.differing));
        output.append(detail(describe_divergence(difference)));
        output.append(detail(format!("Digests: {first:#018x} and {second:#018x}")));
        output.append(detail("Common causes: hash map iteration, the wall clock, unseeded random numbers."));
        output.append(replay_line(&self.subject.rerun_command(difference.seed, "--twice")));
        if difference.step.is_none() && self.summary.wanted > 1 && self.subject.tested_system().is_external {
            output
                .append(detail("If that passes, the program shares state between runs or between `slots`."));
        }
        (Severity::Nondeterminism, output)
    }
}

/// Says where two runs of one seed diverge.
pub(crate) fn describe_divergence(difference: &Difference) -> String {
    let outcome = match difference.step {
        Some(step) => format!("diverge at step {}", format_number(step)),
        None => "end with different digests".to_owned(),
    };
    format!("two runs of seed {} {outcome}", difference.seed)
}

/// The expectations that a run did not meet.
fn unmet_expectations(verdict: &Verdict) -> StyledText {
    let mut output = StyledText::new();
    verdict.unmet().for_each(|expected| _ = output.append(detail(expected.sentence())));
    output
}

fn drawn_values(verdict: &Verdict) -> StyledText {
    drawn_values_with_label("  Drawn values: ", verdict)
}

/// Lists the randomly drawn parameter values of a run after `label`.
pub(crate) fn drawn_values_with_label(label: &str, verdict: &Verdict) -> StyledText {
    let item = |(path, value): &(String, String)| match value.strip_suffix(" off") {
        Some(faults) if path.ends_with(".swarm") => format!("{path} disabled ({faults})"),
        Some(_) | None => format!("{path} = {value}"),
    };
    labeled_list(label, verdict.drawn.iter().map(item))
}

/// Formats the whole trace, or the excerpt around the first violation.
fn trace(subject: &Subject, verdict: &Verdict, trace_mode: TraceMode, logs: LogSource<'_>) -> StyledText {
    if trace_mode == TraceMode::Nothing {
        return StyledText::new();
    }
    let log = logs(subject, verdict);
    if let TraceMode::All(style) = trace_mode {
        let (count, lines) = styled_trace(&verdict.trace, &subject.timeline(verdict.seed), &log, style, "  ");
        let mut output = StyledText::new();
        if count > 0 {
            output.add(Style::Dim, format!("  Trace ({}):", pluralize(count as u64, "line"))).end_line();
        }
        output.append(lines);
        return output;
    }
    let Excerpt { steps, last, node_names: nodes } = excerpt(subject, verdict, &log);
    let count = pluralize(last.len() as u64, "line");
    let scope = if nodes.is_empty() { String::new() } else { format!(" for {nodes} and the cluster") };
    let mut output = titled_lines("Trace of the violating steps", &steps);
    let title = format!("Last {count}{scope}, without routine messages");
    output.append(titled_lines(&title, &last));
    output
}

/// Lines below a heading. Empty if there are no lines.
fn titled_lines(title: &str, lines: &[String]) -> StyledText {
    let mut output = StyledText::new();
    if !lines.is_empty() {
        output.add(Style::Dim, format!("  {title}:\n  {HEADINGS}")).end_line();
    }
    lines.iter().for_each(|line| _ = output.append(detail(line)));
    output
}

fn excerpt(subject: &Subject, verdict: &Verdict, log: &NodeLog) -> Excerpt {
    Excerpt::new(&verdict.trace, &subject.timeline(verdict.seed), log, verdict.violations().next())
}

/// The lines of the trace to show.
pub(crate) fn trace_lines(subject: &Subject, verdict: &Verdict, trace_mode: TraceMode) -> Vec<String> {
    match trace_mode {
        TraceMode::Nothing => Vec::new(),
        TraceMode::All(style) => lines(&verdict.trace, &subject.timeline(verdict.seed), style),
        TraceMode::LastLines | TraceMode::Story => {
            let Excerpt { steps, last, .. } = excerpt(subject, verdict, &NodeLog::default());
            [steps, last].concat()
        }
    }
}
