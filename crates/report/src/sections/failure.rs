//! The text that explains a failure. It ends with a command that runs the failure again.

use crate::sections::exemptions::{SLOW_HINT, hint_line, waiver_hint};
use crate::sections::explanation;
use crate::sections::headline::{
    Severity, UNMET, detail, fact_lines, fail_line, heading, replay, short_heading, unmet_lines, worst_last,
};
use crate::sections::shrunk::origin_of;
use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use crate::timeline::excerpt::{Excerpt, last_log_lines};
use crate::timeline::text::{Form, HEADINGS, LogSource, lines, trace_page};
use whitewater_campaign::summary::Summary;
use whitewater_campaign::twice::Difference;
use whitewater_campaign::why::Story;
use whitewater_check::finding::Early;
use whitewater_check::property::Property;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;

/// How much of the trace is shown for a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shown {
    /// Nothing.
    Nothing,
    /// Nothing if there is an explanation, otherwise the last lines.
    Story,
    /// The steps that show the failure, and the last lines of the short trace.
    LastLines,
    /// The whole trace that was kept, in this form.
    All(Form),
}

/// A block of text for each failure of a scenario. Empty if there is none.
#[must_use]
pub fn blocks(subject: &Subject, summary: &Summary, shown: Shown) -> Page {
    all_blocks(&[(subject, summary)], shown)
}

/// A block of text for each failure of these scenarios, with the worst last.
#[must_use]
pub fn all_blocks(results: &[(&Subject, &Summary)], shown: Shown) -> Page {
    all_blocks_with_logs(results, shown, &|_, _| NodeLog::default())
}

/// Like [`all_blocks`], with the nodes' log lines in the traces.
#[must_use]
pub fn all_blocks_with_logs(results: &[(&Subject, &Summary)], shown: Shown, logs: LogSource<'_>) -> Page {
    let mut failures = Vec::new();
    for &(subject, summary) in results {
        let of = Failures { subject, summary, is_named: results.len() > 1 };
        failures.extend(of.without_a_run());
        failures.extend(summary.missed.iter().map(|verdict| of.unmet(verdict, shown, logs)));
        failures.extend(summary.violation.iter().filter_map(|verdict| of.violation(verdict, shown, logs)));
    }
    worst_last(failures)
}

/// The failures of one scenario.
pub(crate) struct Failures<'a> {
    pub(crate) subject: &'a Subject,
    pub(crate) summary: &'a Summary,
    /// Whether headings name the scenario.
    pub(crate) is_named: bool,
}

impl Failures<'_> {
    /// How often and where a failure happened, as far as that is not obvious.
    pub(crate) fn scope(&self, runs: u64) -> String {
        match (self.summary.wanted > 1, self.is_named) {
            (true, true) => format!("{} of {}", counted(runs, "run"), self.subject.name),
            (true, false) => counted(runs, "run"),
            (false, true) => format!("in {}", self.subject.name),
            (false, false) => String::new(),
        }
    }

    fn violation(&self, verdict: &Verdict, shown: Shown, logs: LogSource<'_>) -> Option<(Severity, Page)> {
        let (first, none) = (verdict.found().next()?, Story::default());
        let story = self.summary.stories.get(&verdict.seed).unwrap_or(&none);
        let runs = self.summary.found.get(&first.property).map_or(1, |found| found.runs);
        let mut page = fail_line(&heading(first.property), &self.scope(runs));
        page.append(fact_lines(first, if shown == Shown::LastLines { &none } else { story }));
        // A safety violation ends the run, so it may not have had time to meet other expectations.
        // Those in a capsule were written for many seeds.
        if verdict.violation.is_none() && self.subject.scenario.found().is_none()
            || verdict.expects_violation()
        {
            page.append(expectations(verdict));
        }
        page.append(origin_of(&self.subject.scenario, verdict.seed, story)).append(explanation::lines(story));
        page.append(self.other_violations(verdict, shown)).append(explanation::needs(story, first.property));
        if shown != Shown::Story || story.lines.is_empty() {
            page.append(drawn(verdict)).append(trace(self.subject, verdict, shown, logs));
        } else if first.property == Property::Panicked {
            let lines = last_log_lines(&verdict.trace, &logs(self.subject, verdict), first);
            page.append(headed(&format!("Last log lines of {}", first.at.node), &lines));
        }
        page.append(hint_line(waiver_hint(first.property, self.summary.found.keys().copied())));
        page.append(replay(&self.subject.again(verdict.seed)));
        Some((Severity::of(first.property), page))
    }

    /// The other properties that were violated: in any run, or in this one if it is the only one.
    fn other_violations(&self, verdict: &Verdict, shown: Shown) -> Page {
        let (mut page, first) = (Page::new(), verdict.found().next().map(|first| first.property));
        if self.summary.wanted > 1 {
            for (property, found) in self.summary.found.iter().filter(|(one, _)| Some(**one) != first) {
                let (runs, what) = (counted(found.runs, "run"), short_heading(*property));
                page.append(detail(format!("Also in {runs} (first seed {}): {what}", found.seed)));
            }
            return page;
        }
        for Early { finding, count } in verdict.early.iter().filter(|one| Some(one.finding.property) != first)
        {
            let (step, what) = (grouped(finding.at.step), short_heading(finding.property));
            let times = if *count > 1 { format!(", {} times", grouped(*count)) } else { String::new() };
            page.append(detail(format!("Also at step {step}: {what}{times}")));
            let facts = finding.facts.iter().filter(|_| shown == Shown::LastLines);
            facts.for_each(|fact| _ = page.append(detail(format!("  {}", fact.text))));
        }
        page
    }

    fn unmet(&self, verdict: &Verdict, shown: Shown, logs: LogSource<'_>) -> (Severity, Page) {
        let none = Story::default();
        let story = self.summary.stories.get(&verdict.seed).unwrap_or(&none);
        let (severity, title) = match &verdict.stalled {
            Some(stall) => (Severity::Liveness, heading(stall.property)),
            None => (Severity::Expectation, UNMET.to_owned()),
        };
        let stalled = self.summary.totals.stalled.min(self.summary.unmet);
        let runs = if verdict.stalled.is_some() { stalled } else { self.summary.unmet };
        let mut page = fail_line(&title, &self.scope(runs));
        page.append(unmet_lines(verdict));
        page.append(origin_of(&self.subject.scenario, verdict.seed, story)).append(explanation::lines(story));
        if shown != Shown::Story {
            page.append(drawn(verdict));
        }
        if matches!(shown, Shown::All(_)) {
            page.append(trace(self.subject, verdict, shown, logs));
        }
        page.append(hint_line(verdict.stalled.as_ref().map(|_| SLOW_HINT.to_owned())));
        page.append(replay(&self.subject.again(verdict.seed)));
        (severity, page)
    }

    /// The failures that no single run shows.
    pub(crate) fn without_a_run(&self) -> impl Iterator<Item = (Severity, Page)> {
        let differs = self.summary.difference.iter().map(|difference| self.nondeterminism(difference));
        self.unmet_over_seeds().into_iter().chain(differs)
    }

    fn unmet_over_seeds(&self) -> Option<(Severity, Page)> {
        let judged = self.summary.judged(&self.subject.scenario);
        let never = judged
            .never_met()
            .map(|what| format!("no run met `{what}`; this coverage goal may need more seeds"));
        let bounds = judged.bounded().filter(|(_, bound)| !bound.held);
        let mut sentences = never.chain(bounds.map(|(_, bound)| bound.sentence())).peekable();
        sentences.peek()?;
        let title = if self.summary.wanted > 1 { "expectation over all seeds not met" } else { UNMET };
        let mut page = fail_line(title, &self.scope(self.summary.totals.runs));
        sentences.for_each(|sentence| _ = page.append(detail(sentence)));
        page.append(replay(&self.subject.repeat_all()));
        Some((Severity::Expectation, page))
    }

    fn nondeterminism(&self, difference: &Difference) -> (Severity, Page) {
        let (first, second) = difference.digests;
        let mut page = fail_line("system is nondeterministic", &self.scope(self.summary.differing));
        page.append(detail(divergence(difference)));
        page.append(detail(format!("Digests: {first:#018x} and {second:#018x}")));
        page.append(detail("Common causes: hash map iteration, the wall clock, unseeded random numbers."));
        page.append(replay(&self.subject.repeat(difference.seed, "--twice")));
        if difference.step.is_none() && self.summary.wanted > 1 && self.subject.tested().is_external {
            page.append(detail("If that passes, the program shares state between runs or between `slots`."));
        }
        (Severity::Nondeterminism, page)
    }
}

/// Says where two runs of one seed diverge.
pub(crate) fn divergence(difference: &Difference) -> String {
    let how = match difference.step {
        Some(step) => format!("diverge at step {}", grouped(step)),
        None => "end with different digests".to_owned(),
    };
    format!("two runs of seed {} {how}", difference.seed)
}

/// The expectations that a run did not meet.
fn expectations(verdict: &Verdict) -> Page {
    let mut page = Page::new();
    verdict.unmet().for_each(|expected| _ = page.append(detail(expected.sentence())));
    page
}

fn drawn(verdict: &Verdict) -> Page {
    drawn_as("  Drawn values: ", verdict)
}

/// The values that were drawn for a run, after a label.
pub(crate) fn drawn_as(label: &str, verdict: &Verdict) -> Page {
    let item = |(path, value): &(String, String)| match value.strip_suffix(" off") {
        Some(faults) if path.ends_with(".swarm") => format!("{path} disabled ({faults})"),
        Some(_) | None => format!("{path} = {value}"),
    };
    listed(label, verdict.drawn.iter().map(item))
}

/// The trace: all of it, or the part that explains the first finding.
fn trace(subject: &Subject, verdict: &Verdict, shown: Shown, logs: LogSource<'_>) -> Page {
    if shown == Shown::Nothing {
        return Page::new();
    }
    let log = logs(subject, verdict);
    if let Shown::All(form) = shown {
        let (count, lines) = trace_page(&verdict.trace, &subject.timeline(verdict.seed), &log, form, "  ");
        let mut page = Page::new();
        if count > 0 {
            page.add(Style::Dim, format!("  Trace ({}):", counted(count as u64, "line"))).end_line();
        }
        page.append(lines);
        return page;
    }
    let Excerpt { steps, last, of } = excerpt(subject, verdict, &log);
    let count = counted(last.len() as u64, "line");
    let whose = if of.is_empty() { String::new() } else { format!(" for {of} and the cluster") };
    let mut page = headed("Trace of the violating steps", &steps);
    let left_out = format!("Last {count}{whose}, without routine messages");
    page.append(headed(&left_out, &last));
    page
}

/// Lines below a heading. Empty if there are no lines.
fn headed(what: &str, lines: &[String]) -> Page {
    let mut page = Page::new();
    if !lines.is_empty() {
        page.add(Style::Dim, format!("  {what}:\n  {HEADINGS}")).end_line();
    }
    lines.iter().for_each(|line| _ = page.append(detail(line)));
    page
}

fn excerpt(subject: &Subject, verdict: &Verdict, log: &NodeLog) -> Excerpt {
    Excerpt::new(&verdict.trace, &subject.timeline(verdict.seed), log, verdict.found().next())
}

/// The lines of the trace to show.
pub(crate) fn shown_lines(subject: &Subject, verdict: &Verdict, shown: Shown) -> Vec<String> {
    match shown {
        Shown::Nothing => Vec::new(),
        Shown::All(form) => lines(&verdict.trace, &subject.timeline(verdict.seed), form),
        Shown::LastLines | Shown::Story => {
            let Excerpt { steps, last, .. } = excerpt(subject, verdict, &NodeLog::default());
            [steps, last].concat()
        }
    }
}
