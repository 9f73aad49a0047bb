//! HTML pages for a run and for a campaign. Each page is a single file that needs no network.
//!
//! | part | file |
//! |---|---|
//! | the data of a run | `run` |
//! | recording it | [`recorded`] |
//! | the log entry and client operations involved in its violation | `highlights` |
//! | its numbers, in compact columns | `columns` |
//! | a campaign | [`campaign`] |
//! | filling in the template | `template` |
//! | style and scripts | `page/run.html`, `page/run.css`, `page/run/*.js`; `page/campaign.*` |
//!
//! Text from a scenario or a system is only inserted as compressed data or with its markup escaped.

pub mod campaign;
mod columns;
mod highlights;
pub mod recorded;
mod records;
mod run;
mod template;

use crate::html::template::{fill_template, gzip_base64};
use crate::sections::headline::heading;
use crate::sections::shrunk::{describe_faults, required_faults_text};
use crate::subject::Subject;
use crate::text::format::{escape_xml, format_number};
use crate::timeline::trace::{HEADINGS, line_at, short_trace_indexes};
use whitewater_campaign::recording::Recording;
use whitewater_campaign::why::Explanation;
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::html::*;

/// The maximum number of trace lines in the page's text version.
const MAX_TRACE_LINES: usize = 1000;

const STYLE: &str = concat!(include_str!("../../page/base.css"), include_str!("../../page/run.css"));

const SCRIPT: &str = concat!(
    include_str!("../../page/run/data.js"),
    include_str!("../../page/run/words.js"),
    include_str!("../../page/run/model.js"),
    include_str!("../../page/run/axis.js"),
    include_str!("../../page/run/draw.js"),
    include_str!("../../page/run/spacing.js"),
    include_str!("../../page/run/features.js"),
    include_str!("../../page/run/clients.js"),
    include_str!("../../page/run/labels.js"),
    include_str!("../../page/run/panels.js"),
    include_str!("../../page/run/main.js"),
);

/// A recorded run with everything needed to render its page or diagrams.
#[derive(Clone, Copy, Debug)]
pub struct RunView<'a> {
    /// The scenario or capsule.
    pub subject: &'a Subject,
    /// The verdict on the run.
    pub verdict: &'a Verdict,
    /// The recording of the run.
    pub film: &'a Recording,
    /// The explanation, if the run failed.
    pub story: &'a Explanation,
    /// The timeline indexes of the faults that are required for the failure. Empty if this was not
    /// tested.
    pub needs: &'a [usize],
}

/// The HTML page of a run.
#[must_use]
pub fn run_page(run: &RunView<'_>) -> String {
    let [title, text, data] = page_parts(run);
    render_page([&title, &text, &data])
}

/// The placeholders for the parts of a page that depend on the run.
const PLACEHOLDERS: [&str; 3] = ["@@TITLE@@", "@@TEXT@@", "@@DATA@@"];

/// The title, the text version and the data, ready to be inserted.
fn page_parts(run: &RunView<'_>) -> [String; 3] {
    let title = format!("{}, seed {}", run.subject.name, run.verdict.seed);
    let (header, columns) = run::encode_run(run);
    [escape_xml(&title), escape_xml(&text_version(run)), gzip_base64(&[header.as_bytes(), b"\n", &columns])]
}

fn render_page(parts: [&str; 3]) -> String {
    let [title, text, data] = std::array::from_fn(|part| (PLACEHOLDERS[part], parts[part]));
    let replacements = [title, ("@@STYLE@@", STYLE), text, data, ("@@SCRIPT@@", SCRIPT)];
    fill_template(include_str!("../../page/run.html"), &replacements)
}

/// Formats a text alternative to the diagram: the explanation and the end of the condensed trace.
fn text_version(run: &RunView<'_>) -> String {
    let mut text = String::new();
    for violation in run.verdict.violations() {
        text += &format!("{} at step {}\n", heading(violation.property), violation.at.step);
        violation
            .facts
            .iter()
            .for_each(|fact| text += &format!("    {}, step {}\n", fact.text, fact.at.step));
    }
    for line in &run.story.lines {
        let breaks = if line.broken && !line.section.is_empty() { "breaks " } else { "" };
        text += &format!("  step {:>6}  {}  {breaks}{}\n", line.at.step, line.text, line.section);
    }
    if let Some(violation) = run.verdict.violations().next() {
        let required = describe_faults(&run.subject.scenario.plan(run.verdict.seed), run.needs);
        text += &required_faults_text(&required, violation.property).to_string();
    }
    let timeline = run.subject.timeline(run.verdict.seed);
    let records = run.film.trace().records();
    let indexes: Vec<usize> = short_trace_indexes(records).collect();
    let skipped = indexes.len().saturating_sub(MAX_TRACE_LINES);
    if skipped > 0 {
        text += &format!(
            "{} earlier lines omitted; reproduce the run with `{}`\n",
            format_number(skipped as u64),
            run.subject.reproduce_command(run.verdict.seed)
        );
    }
    text += &format!("{HEADINGS}\n");
    for index in &indexes[skipped..] {
        text += &line_at(records, *index, &timeline);
        text.push('\n');
    }
    text
}
