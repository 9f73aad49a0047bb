//! The text that explains a failure. It ends with a command that runs the failure again.

use crate::sections::explanation;
use crate::sections::headline::{fact_line, headline, replay, section};
use crate::sections::shrunk::smaller_than;
use crate::subject::Subject;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use crate::timeline::excerpt::Excerpt;
use crate::timeline::text::{Form, lines, page};
use whitewater_campaign::summary::Summary;
use whitewater_campaign::twice::Difference;
use whitewater_check::finding::Early;
use whitewater_sim::expectations::span;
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
    let mut page = Page::new();
    if let Some(difference) = &summary.difference {
        page.append(nondeterminism(subject, difference));
    }
    if let Some(verdict) = &summary.violation {
        page.append(violation(subject, summary, verdict, shown));
    }
    if let Some(verdict) = &summary.missed {
        page.append(unmet(subject, summary, verdict, shown));
    }
    page.append(unmet_over_seeds(subject, summary));
    page
}

fn violation(subject: &Subject, summary: &Summary, verdict: &Verdict, shown: Shown) -> Page {
    let mut page = Page::new();
    let Some(first) = verdict.found().next() else { return page };
    page.append(headline(first, verdict.seed));
    first.facts.iter().for_each(|fact| _ = page.append(fact_line(fact)));
    let rest = verdict.early.iter().filter(|early| early.finding != *first);
    rest.for_each(|early| _ = page.append(early_line(early)));
    // An outcome ends the run, so it may not have had time to meet other expectations.
    if verdict.violation.is_none() || verdict.expects_violation() {
        page.append(expectations(verdict));
    }
    if summary.wanted > 1 {
        let found = summary.found.iter();
        let found = found
            .map(|(property, found)| format!("{property} {} (first {})", grouped(found.runs), found.seed));
        page.append(listed("    seeds  ", found));
    }
    let told = summary.stories.get(&verdict.seed).filter(|story| !story.lines.is_empty());
    told.into_iter().for_each(|story| {
        page.append(explanation::lines(story)).append(explanation::needs(story, first.property));
    });
    page.append(smaller_than(&subject.scenario, verdict.seed));
    page.append(drawn(verdict));
    if shown != Shown::Story || told.is_none() {
        page.append(trace(subject, verdict, shown));
    }
    page.append(replay(&subject.again(verdict.seed)));
    page
}

fn early_line(early: &Early) -> Page {
    let Early { finding, count } = early;
    let facts: Vec<&str> = finding.facts.iter().map(|fact| fact.text.as_str()).collect();
    let mut page = Page::new();
    page.add(Style::Dim, "    early  ").add(Style::Notice, finding.property.title());
    page.plain(format!(", step {}: {}", grouped(finding.at.step), facts.join("; ")));
    if *count > 1 {
        page.plain(format!(" ({} times)", grouped(*count)));
    }
    page.append(section(finding.property)).end_line();
    page
}

fn unmet(subject: &Subject, summary: &Summary, verdict: &Verdict, shown: Shown) -> Page {
    let mut page = Page::new();
    page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, "not as expected");
    page.plain(format!(
        "   t={}  {}  seed {}",
        span(verdict.time),
        counted(verdict.steps, "step"),
        verdict.seed
    ));
    page.end_line();
    page.append(expectations(verdict));
    let told = summary.stories.get(&verdict.seed);
    told.into_iter().for_each(|story| _ = page.append(explanation::lines(story)));
    page.append(drawn(verdict));
    if !matches!(shown, Shown::LastLines | Shown::Story) {
        page.append(trace(subject, verdict, shown));
    }
    page.append(replay(&subject.again(verdict.seed)));
    page
}

/// The expectations that a run did not meet, with the measured values.
fn expectations(verdict: &Verdict) -> Page {
    let mut page = Page::new();
    for expected in verdict.unmet() {
        page.plain(format!("      expected {}", expected.what)).plain("   measured ");
        page.add(Style::Strong, &expected.measured).end_line();
    }
    page
}

/// The expectations on all runs together that were not met.
pub(crate) fn unmet_over_seeds(subject: &Subject, summary: &Summary) -> Page {
    let mut page = Page::new();
    let runs = counted(summary.totals.runs, "run");
    for what in summary.never_met() {
        page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, what);
        page.plain(format!("   never in {runs}")).end_line();
    }
    for (_, bound) in summary.bounded().filter(|(_, bound)| !bound.held) {
        page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, bound.what).plain("   measured ");
        page.add(Style::Strong, bound.measured).plain(format!(" in {runs}")).end_line();
    }
    if !page.is_empty() {
        page.append(replay(&subject.repeat_all()));
    }
    page
}

/// Says that two runs of one seed differ.
pub(crate) fn nondeterminism(subject: &Subject, difference: &Difference) -> Page {
    let Difference { seed, step, digests } = difference;
    let mut page = Page::new();
    page.plain("  ")
        .add(Style::Bad, "x ")
        .add(Style::Strong, "nondeterministic")
        .plain(format!("   seed {seed}"));
    page.end_line();
    let since = step.map_or("only at the end".to_owned(), |step| format!("from step {} on", grouped(step)));
    page.plain(format!(
        "      two runs differ {since}   digests {:#018x} and {:#018x}",
        digests.0, digests.1
    ));
    page.end_line();
    page.plain(
        "      usual causes: the order of a hash map, the clock of the machine, random numbers of its own",
    )
    .end_line();
    page.append(replay(&subject.repeat(*seed, "--twice")));
    page
}

fn drawn(verdict: &Verdict) -> Page {
    drawn_as("    drawn  ", verdict)
}

/// The values that were drawn for a run, after a label.
pub(crate) fn drawn_as(label: &str, verdict: &Verdict) -> Page {
    listed(label, verdict.drawn.iter().map(|(path, value)| format!("{path} = {value}")))
}

/// The trace: all of it, or the part that explains the first finding.
fn trace(subject: &Subject, verdict: &Verdict, shown: Shown) -> Page {
    if shown == Shown::Nothing {
        return Page::new();
    }
    if let Shown::All(form) = shown {
        let (count, lines) = page(&verdict.trace, &subject.timeline(verdict.seed), form, "    ");
        let mut page = Page::new();
        if count > 0 {
            page.add(Style::Dim, format!("    trace  all {}", counted(count as u64, "line"))).end_line();
        }
        page.append(lines);
        return page;
    }
    let Excerpt { steps, last, of } = excerpt(subject, verdict);
    let count = counted(last.len() as u64, "line");
    let whose = if of.is_empty() { String::new() } else { format!(" of {of} and of the cluster as a whole") };
    let mut page = headed("    trace  ", "the steps of these facts, with all that happened in them", &steps);
    let left_out = format!("the last {count}{whose} up to then; ordinary traffic and requests left out");
    page.append(headed("    before ", &left_out, &last));
    page
}

/// Lines below a heading. Empty if there are no lines.
fn headed(label: &str, what: &str, lines: &[String]) -> Page {
    let mut page = Page::new();
    if !lines.is_empty() {
        page.add(Style::Dim, format!("{label}{what}")).end_line();
    }
    lines.iter().for_each(|line| _ = page.plain(format!("    {line}")).end_line());
    page
}

fn excerpt(subject: &Subject, verdict: &Verdict) -> Excerpt {
    Excerpt::of(&verdict.trace, &subject.timeline(verdict.seed), verdict.found().next())
}

/// The lines of the trace to show.
pub(crate) fn shown_lines(subject: &Subject, verdict: &Verdict, shown: Shown) -> Vec<String> {
    match shown {
        Shown::Nothing => Vec::new(),
        Shown::All(form) => lines(&verdict.trace, &subject.timeline(verdict.seed), form),
        Shown::LastLines | Shown::Story => {
            let Excerpt { steps, last, .. } = excerpt(subject, verdict);
            [steps, last].concat()
        }
    }
}
